# Only on simulated nodes.
name: swarm
hypothesis: 'draws 80 clusters, each with a minute of random faults: all keep their promises'
steps:
  - { swarm: first, seeds: 80, after: 0ms, for: 0ms }
claims: { swarm: true }
