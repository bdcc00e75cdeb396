# The clock of one node is two minutes ahead.
name: clock-jump
steps:
  - { clock: first, jumpMs: 120000, driftPpm: 0, at: 500ms, for: 6s }
