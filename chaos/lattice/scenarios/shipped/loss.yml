# Two nodes lose packets on both lungs.
name: loss
steps:
  - { lose: [first, second], percent: 20, at: 500ms, for: 8s }
