# Both halves of the cluster write the same keys, and move money.
name: halves
clients:
  shared: { everyMs: 400 }
  bank: { everyMs: 1000 }
steps:
  - { halves: all, at: 500ms, for: 6s }
claims: { mode-honesty: true, conflicts-surfaced: true, recovery: budget }
