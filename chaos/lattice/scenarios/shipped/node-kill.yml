# The promise of the disk: a node is killed while it writes, and starts again with what it had.
name: node-kill
# The budget for noticing the kill is 300 ms.
status-every: 40ms
steps:
  - { kill: first, at: 500ms, for: 3s }
claims:
  budgets: true
