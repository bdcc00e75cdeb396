# The second lung fails while the first one works.
name: http-cut
steps:
  - { partition: isolate, ports: [http], how: drop, for: 6s }
claims: { carried: true, recovery: budget }
