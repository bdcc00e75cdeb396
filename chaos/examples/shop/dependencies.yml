name: dependencies
hypothesis: No order is lost or doubled when the database or Redis is slow, silent or away.
steps:
  - { link: db, from: api, lose: response, match: insert, for: 1s }
  - { link: db, latency: 1s, for: 3s }
  - { link: redis, black-hole: true, for: 3s }
  - { kill: [db, redis], for: 2s }
