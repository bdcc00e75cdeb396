name: faults
hypothesis: etcd keeps its claims under each of these faults of one follower.
steps:
  - { stop: follower, for: 1s, after: 500ms }
  - { lose: follower, percent: 30, for: 4s, after: 500ms }
  - { delay: follower, by: 50ms, for: 4s, after: 500ms }
  - { no-dns: follower, for: 1s, after: 500ms }
  - { isolate: follower, ports: [peer], how: reset, for: 2s, after: 500ms }
  - { isolate: follower, how: reset, for: 2s, after: 500ms }
