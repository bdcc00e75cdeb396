# The last node goes on alone.
name: kill-all-but-one
steps:
  - { kill: others, at: 500ms, for: 5s }
claims: { mode-honesty: true }
