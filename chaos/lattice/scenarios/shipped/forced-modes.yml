# An operator chooses the lung of three nodes.
name: forced-modes
steps:
  - { force: first, mode: HTTP, at: 0ms, for: 2s }
  - { force: second, mode: HTTP, at: 200ms, for: 1500ms }
  - { force: third, mode: P2P, at: 400ms, for: 1s }
