# A node starts again while it has only HTTP.
name: restart-under-cut
steps:
  - { partition: isolate, ports: [p2p], how: drop, for: 12s }
  - { kill: first, at: 3500ms, for: 1500ms }
