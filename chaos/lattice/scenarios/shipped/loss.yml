# Two nodes lose packets on both lungs.
name: loss
hypothesis: 'drops a fifth of all packets of two nodes: every write still arrives'
steps:
  - { loss: [first, second], percent: 20, at: 500ms, for: 8s }
