# Each cut ends at about the time at which the nodes notice it.
name: flapping
steps:
  - { partition: isolate, ports: [p2p], how: drop, for: 700ms, times: 7, every: 1500ms }
