# An operator changes the key of the cluster.
name: new-key
clients:
  bank: { everyMs: 500 }
steps:
  - { new-key: all, for: 3s }
claims: { no-failed-writes: true, recovery: budget }
