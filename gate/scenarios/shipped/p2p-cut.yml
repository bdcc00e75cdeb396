# The promise of two lungs: HTTP takes over and says so, and P2P comes back.
name: p2p-cut
hypothesis: 'cuts P2P of one node: HTTP takes over in both directions, P2P comes back, and nothing is lost'
# This chapter measures the failover.
status-every: 100ms
steps:
  - { isolate: first, ports: [p2p], at: 200ms, for: 1500ms }
claims: { recovery: budget }
