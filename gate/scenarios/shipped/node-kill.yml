# The promise of the disk: a node is killed while it writes, and starts again with what it had.
name: node-kill
hypothesis: 'kills a node, then one that is cut off: the others continue, and no write is lost'
# The budget for noticing the kill is 300 ms.
status-every: 80ms
steps:
  - { kill: first, after: 200ms, for: 1500ms }
  # This node has writes that no other node has. The driver writes once more just before the kill.
  - { isolate: second, after: 0ms, for: 2s }
  - { kill: second, at: 1500ms, for: 100ms }
claims: { budgets: true }
