# A node is killed while it has writes that no other node has.
name: kill-alone
steps:
  - { isolate: first, at: 500ms, for: 9s }
  - { kill: first, at: 4s, for: 1500ms }
