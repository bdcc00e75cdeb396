# Every node reaches a majority, but no two nodes reach the same one.
name: majorities-ring
steps:
  - { ring: all, at: 500ms, for: 6s }
claims: { mode-honesty: true, recovery: budget }
