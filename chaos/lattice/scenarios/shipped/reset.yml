# As p2p-cut, but senders learn of the cut at once.
name: reset
steps:
  - { partition: isolate, ports: [p2p], how: reset, for: 6s }
claims: { mode-honesty: true, carried: true, recovery: budget }
