# Two halves reach each other only through one node.
name: bridge
steps:
  - { partition: bridge, how: drop, for: 6s }
claims: { mode-honesty: true, recovery: budget }
