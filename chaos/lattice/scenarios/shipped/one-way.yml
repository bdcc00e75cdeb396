# One node receives nothing over P2P, while its own packets arrive.
name: one-way
steps:
  - { isolate: first, direction: in, ports: [p2p], at: 500ms, for: 6s }
claims: { mode-honesty: true, carried: true, recovery: budget }
