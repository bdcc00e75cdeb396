# An operator chooses the lung of three nodes. Then nodes lose their last lung.
name: forced-modes
hypothesis: 'forces lungs, then cuts the last lung of a node: each reports its mode, and writes use it'
steps:
  - { force: first, mode: HTTP, at: 0ms, for: 2s }
  - { force: second, mode: HTTP, at: 200ms, for: 1500ms }
  - { force: third, mode: P2P, at: 400ms, for: 1s }
  - { force: third, mode: P2P, after: 0ms, for: 2500ms }
  - { isolate: third, at: 100ms, for: 1500ms }
  # From P2P to HTTP to NONE, and back the same way.
  - { isolate: first, ports: [p2p], after: 0ms, for: 4s }
  - { isolate: first, ports: [http], at: 1500ms, for: 1500ms }
