# Every node is at a site of its own. Each end adds 40 ms, so a packet takes 80 ms. One site is then cut off.
name: far-sites
hypothesis: 'puts 80 ms and 1 % loss between all nodes, and cuts one off: no write fails or is lost'
steps:
  - { latency: all, by: 40ms, at: 500ms, for: 30s }
  - { loss: all, percent: 1, at: 500ms, for: 30s }
  - { isolate: first, at: 12s, for: 6s }
claims: { no-failed-writes: true }
