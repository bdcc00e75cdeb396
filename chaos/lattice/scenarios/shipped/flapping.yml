# Each cut ends at about the time at which the nodes notice it.
name: flapping
steps:
  - { isolate: first, ports: [p2p], at: 500ms, for: 700ms, times: 7, every: 1500ms }
