# An operator chooses the lung of three nodes.
name: forced-modes
steps:
  - { force: first, mode: HTTP, at: 500ms, for: 6s }
  - { force: second, mode: HTTP, at: 700ms, for: 5s }
  - { force: third, mode: P2P, at: 900ms, for: 4s }
claims: { mode-honesty: true }
