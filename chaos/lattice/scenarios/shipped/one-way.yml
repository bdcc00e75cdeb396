# One node receives nothing over P2P, while its own packets arrive.
name: one-way
steps:
  - { partition: deafen, ports: [p2p], how: drop, for: 6s }
claims: { mode-honesty: true, carried: true, recovery: budget }
