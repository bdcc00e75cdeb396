# One node is alone, and writes the same keys as the others.
name: both-cut
steps:
  - { isolate: first, at: 500ms, for: 6s }
claims: { mode-honesty: true, recovery: budget }
