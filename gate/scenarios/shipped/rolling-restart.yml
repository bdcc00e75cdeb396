# An operator restarts one node after the other.
name: rolling-restart
hypothesis: 'restarts node by node while clients write: the others serve, and nothing is lost'
steps:
  # A container restarts in 3 s. Then all nodes take writes until the next restart.
  - { restart: each, how: sigterm, at: 2s, every: 6s, for: 500ms }
