name: one
hypothesis: The project recovers from the loss of one replica.
steps:
  - { kill: one, for: 2s }
