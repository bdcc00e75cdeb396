# Pages and queues hold only a few records.
name: small-limits
hypothesis: 'with small limits, isolates a node, stops one, and wipes one: w= holds, and nothing is lost'
setup: bank
limits: small
steps:
  # These faults are long on purpose, because a queue needs time to overflow.
  - { isolate: first, after: 0ms, for: 6s }
  - { stop: second, after: 0ms, for: 4s }
  - { wipe: third, after: 0ms, for: 100ms }
