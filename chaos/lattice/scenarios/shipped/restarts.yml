# Nodes go away and come back with their data.
name: restarts
steps:
  - { stop: all, after: 0ms, for: 100ms }
  - { kill: others, after: 0ms, for: 1500ms }
  # A frozen node keeps its connections open, but does not answer.
  - { freeze: second, after: 0ms, for: 2500ms }
  - { restart: each, how: sigterm, after: 0ms, every: 1s, for: 100ms }
