# Every node reaches a majority, but no two nodes reach the same one.
name: majorities-ring
steps:
  - { partition: ring, how: drop, for: 6s }
claims: { mode-honesty: true, recovery: budget }
