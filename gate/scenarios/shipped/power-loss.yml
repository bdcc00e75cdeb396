# No node can get its writes back from another one.
name: power-loss
hypothesis: 'cuts the power of all nodes while clients write: every acknowledged write survives'
setup: bank
limits: small
steps:
  # A backup flushes the node's files, as the kernel would in time. A node that never flushes would otherwise lose its
  # whole store and refuse all reads, and no client would see which writes are missing.
  - { backup: first, after: 0ms, for: 100ms }
  - { power-loss: all, after: 1s, for: 100ms }
