name: follower
hypothesis: The claims hold when a follower is cut off, while its clients still reach it.
steps:
  - { isolate: follower, for: 5s }
