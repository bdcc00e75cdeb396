name: freeze
hypothesis: The claims hold when the leader stands still and then continues.
steps:
  - { freeze: leader, for: 8s }
