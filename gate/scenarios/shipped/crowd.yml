# All nodes start at the same moment.
name: crowd
hypothesis: 'kills all nodes and restarts them at once: they reconnect without overloading each other'
steps:
  - { kill: all, at: 500ms, for: 1s }
claims: { recovery: 60s }
