name: minority
hypothesis: The claims hold when the leader is cut off with a minority, while its clients still reach it.
steps:
  - { isolate: minority, for: 10s }
