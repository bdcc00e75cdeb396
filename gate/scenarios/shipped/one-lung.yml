# Further ways to lose a lung. The nodes take turns, because P2P returns later to a node that keeps losing it.
name: one-lung
hypothesis: >-
  cuts P2P everywhere, one way, by resets, across a restart and in bursts, then HTTP: the other lung carries
steps:
  - { mesh: all, ports: [p2p], after: 0ms, for: 1500ms }
  # The node receives nothing, while its own packets arrive.
  - { isolate: first, direction: in, ports: [p2p], after: 0ms, for: 1500ms }
  # Senders learn of the cut at once.
  - { isolate: second, ports: [p2p], how: reset, after: 0ms, for: 1500ms }
  - { isolate: first, ports: [http], after: 0ms, for: 3s }
  # The node starts again while it has only HTTP.
  - { isolate: third, ports: [p2p], after: 0ms, for: 1500ms }
  - { kill: third, at: 500ms, for: 100ms }
  # Each cut ends at about the time at which the nodes notice it.
  - { isolate: first, ports: [p2p], after: 0ms, for: 700ms, times: 3, every: 1500ms }
claims: { budgets: true }
