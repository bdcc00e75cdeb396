# The revoked member is an extra node. It keeps the cluster key, and tries both lungs for the rest of the run.
name: revocation
hypothesis: 'the operator revokes a member and a token: neither gets or spreads a new record'
setup: bank
limits: small
steps:
  - { revocation: all, after: 0ms, for: 100ms }
  - { revoke-token: first, at: 0ms, for: 0ms }
