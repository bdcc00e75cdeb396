# No node can get its writes back from another one.
name: power-loss
steps:
  - { power-loss: all, after: 1s, for: 100ms }
