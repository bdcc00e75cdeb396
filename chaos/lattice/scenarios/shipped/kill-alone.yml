# A node is killed while it has writes that no other node has.
name: kill-alone
steps:
  - { partition: isolate, how: drop, for: 9s }
  - { kill: first, at: 4s, for: 1500ms }
