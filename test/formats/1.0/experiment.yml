name: cut
hypothesis: The claims hold without the leader and the cache.
variables: { mode: strict }
steps:
  - { isolate: minority, ports: [peer], for: 10s }
  - { kill: [cache, db-2], at: 3s }
claims: { recovery: 30s }
except: { availability: The cache is down. }
