# The sites of the ledger are node1 with node2, and node3 with node4. A step on the ledger names a node of its site.
name: ledger
hypothesis: 'payers overspend and repeat ids under a cut, kills, a cloned ledger and a restored node'
setup: bank
limits: small
steps:
  - { isolate: [node1, node2], after: 1s, for: 5s }
  - { clone-ledger: node1, after: 0ms, for: 5s }
  - { kill-ledger: node3, at: 2s, for: 500ms }
  - { backup: node1, after: 0ms, for: 100ms }
  # node1 forgets what only it has, and so does the ledger's process. Neither may lose a settled transfer.
  - { isolate: node1, how: reset, after: 0ms, for: 4s }
  - { restore: node1, at: 2s, for: 100ms }
  - { kill-ledger: node1, at: 2s, for: 100ms }
claims: { ledger: true }
