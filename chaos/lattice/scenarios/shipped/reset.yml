# As p2p-cut, but senders learn of the cut at once.
name: reset
steps:
  - { isolate: first, ports: [p2p], how: reset, at: 500ms, for: 6s }
claims: { mode-honesty: true, carried: true, recovery: budget }
