# The second lung fails while the first one works.
name: http-cut
steps:
  - { isolate: first, ports: [http], at: 500ms, for: 6s }
claims: { carried: true, recovery: budget }
