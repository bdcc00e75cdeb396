# An operator changes the key of the cluster.
name: new-key
steps:
  - { new-key: all, at: 500ms, for: 3s }
claims: { no-failed-writes: true, recovery: budget }
