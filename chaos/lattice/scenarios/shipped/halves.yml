# Both sides of a cut write the same keys.
name: halves
steps:
  - { halves: all, after: 500ms, for: 3s }
  - { isolate: third, after: 0ms, for: 2s }
claims: { recovery: budget }
