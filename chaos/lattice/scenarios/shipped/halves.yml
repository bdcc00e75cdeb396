# Both sides of a cut write the same keys.
name: halves
hypothesis: 'splits the cluster, then isolates a node: it reports NONE, all take writes, conflicts are kept'
steps:
  - { halves: all, after: 500ms, for: 3s }
  # The driver awaits no write of a node that is alone, so this cut must outlast the 8 s that `availability` accepts.
  - { isolate: third, after: 0ms, for: 12s }
claims: { recovery: budget }
