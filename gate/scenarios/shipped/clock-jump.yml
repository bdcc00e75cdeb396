# The clock of one node is two minutes ahead.
name: clock-jump
hypothesis: 'moves the clock of one node two minutes ahead: the node gains no priority and loses no write'
setup: bank
limits: small
steps:
  - { clock: first, jumpMs: 120000, driftPpm: 0, at: 500ms, for: 6s }
