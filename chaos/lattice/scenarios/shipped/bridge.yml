# Two halves reach each other only through one node.
name: bridge
steps:
  - { bridge: first, at: 500ms, for: 6s }
claims: { mode-honesty: true, recovery: budget }
