# Both sides of a cut settle payments, and then everything loses power at once.
name: ledger-power
hypothesis: 'the same payers under a cut, and a power loss of all nodes'
steps:
  - { isolate: [node3, node4], after: 2s, for: 5s }
  - { power-loss: all, after: 1s, for: 100ms }
  - { kill-ledger: [node1, node2, node3, node4], at: 1s, for: 100ms }
claims: { ledger: true }
