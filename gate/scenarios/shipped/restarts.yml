# Nodes go away and come back with their data.
name: restarts
hypothesis: >-
  stops all nodes, kills all but one, freezes one, then restarts two: the rest serve, and nothing is lost
steps:
  - { stop: all, after: 0ms, for: 100ms }
  - { kill: others, after: 0ms, for: 1500ms }
  # A frozen node keeps its connections open, but does not answer.
  - { freeze: second, after: 0ms, for: 2500ms }
  # The start of a rolling restart.
  - { restart: first, how: sigterm, after: 0ms, for: 100ms }
  - { restart: third, how: sigterm, at: 1s, for: 100ms }
