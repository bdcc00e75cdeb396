# Somebody reaches every port, but has no secret of the cluster. Then a member sends records with a wrong seal.
name: intruder
hypothesis: 'tries both lungs without the cluster key, then a member forges records: all is refused'
steps:
  - { intrude: all, after: 0ms, for: 0ms }
  - { liar: all, lies: [forges-path, miscounts], eachMs: 1500, at: 100ms, for: 1s }
claims: { members-only: true, no-forgery: true }
