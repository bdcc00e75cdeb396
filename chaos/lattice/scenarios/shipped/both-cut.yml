# One node is alone, and writes the same keys as the others.
name: both-cut
clients:
  shared: { everyMs: 400 }
steps:
  - { isolate: first, at: 500ms, for: 6s }
claims: { mode-honesty: true, conflicts-surfaced: true, recovery: budget }
