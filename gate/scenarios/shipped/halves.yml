# Both sides of a cut write the same keys.
name: halves
hypothesis: 'splits the cluster, then isolates a node: it reports NONE, all take writes, conflicts are kept'
steps:
  - { halves: all, after: 0ms, for: 1500ms }
  - { isolate: third, after: 0ms, for: 1500ms }
claims: { recovery: budget }
