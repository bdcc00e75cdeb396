name: kill
hypothesis: The claims hold when the leader is killed and starts again.
steps:
  - { kill: leader, for: 8s }
