# A node starts again while it has only HTTP.
name: restart-under-cut
steps:
  - { isolate: first, ports: [p2p], at: 500ms, for: 12s }
  - { kill: first, at: 3500ms, for: 1500ms }
