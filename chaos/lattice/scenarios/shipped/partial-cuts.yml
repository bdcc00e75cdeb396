# Some nodes reach each other only through others.
name: partial-cuts
steps:
  - { bridge: first, after: 0ms, for: 2s }
  # Every node reaches a majority, but no two nodes reach the same one.
  - { ring: all, after: 0ms, for: 2s }
claims: { recovery: budget }
