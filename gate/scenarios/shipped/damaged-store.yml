# A disk returns other bytes than it was given.
name: damaged-store
hypothesis: 'flips a bit in the store of a node: it serves nothing false, and the others keep the data'
setup: bank
limits: small
steps:
  - { corrupt: first, how: flipped, seed: 1, after: 0ms, for: 100ms }
