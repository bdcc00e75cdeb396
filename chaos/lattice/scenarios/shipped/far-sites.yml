# Every node is at a site of its own. Each end adds 40 ms, so a packet takes 80 ms. One site is then cut off.
name: far-sites
clients:
  shared: { everyMs: 1000 }
  bank: { everyMs: 1000 }
steps:
  - { latency: all, ms: 40, jitterMs: 0, for: 30s }
  - { loss: all, percent: 1, for: 30s }
  - { partition: isolate, how: drop, at: 12s, for: 6s }
claims: { conflicts-surfaced: true, conservation: true, no-failed-writes: true }
