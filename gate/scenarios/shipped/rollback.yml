# `aethel backup` and `aethel restore --cluster`, on a store that has aged.
name: rollback
hypothesis: 'makes a backup and rolls the cluster back to it: every key is as it was'
setup: bank
limits: small
steps:
  - { roll-back: first, after: 0ms, for: 0ms }
claims: { rolled-back: true }
