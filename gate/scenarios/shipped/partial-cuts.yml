# Some nodes reach each other only through others, or only over HTTP.
name: partial-cuts
hypothesis: >-
  joins two halves by one node, forms a ring, then cuts P2P between halves: writes reach all nodes during the
  cuts
steps:
  - { bridge: first, after: 0ms, for: 2s }
  # Every node reaches a majority, but no two nodes reach the same one.
  - { ring: all, after: 0ms, for: 2s }
  # Every node stays in the mode P2P.
  - { halves: all, ports: [p2p], after: 0ms, for: 1500ms }
claims: { recovery: budget }
