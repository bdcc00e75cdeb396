# Both halves of the cluster write the same keys.
name: halves
steps:
  - { halves: all, at: 500ms, for: 6s }
claims: { mode-honesty: true, recovery: budget }
