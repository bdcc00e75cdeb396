# Two nodes lose packets on both lungs, and a third is far away.
name: loss
hypothesis: 'drops a fifth of all packets of two nodes, and delays those of a third: every write still arrives'
steps:
  - { loss: [first, second], percent: 20, after: 0ms, for: 3s }
  - { latency: third, by: 40ms, at: 0ms, for: 3s }
