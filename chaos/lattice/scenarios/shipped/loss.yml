# Two nodes lose packets on both lungs.
name: loss
steps:
  - { loss: [first, second], percent: 20, at: 500ms, for: 8s }
