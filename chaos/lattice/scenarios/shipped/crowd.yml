# All nodes start at the same moment.
name: crowd
steps:
  - { kill: all, at: 500ms, for: 1s }
claims: { recovery: 60s }
