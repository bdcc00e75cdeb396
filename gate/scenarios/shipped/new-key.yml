# An operator changes the key of the cluster.
name: new-key
hypothesis: 'changes the cluster key while clients write: no write fails, and nothing is lost'
setup: bank
limits: small
steps:
  - { new-key: all, at: 500ms, for: 3s }
claims: { no-failed-writes: true, recovery: budget }
