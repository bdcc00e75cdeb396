# The revoked member is an extra node. It keeps the cluster key, and goes on trying both lungs.
name: revocation
hypothesis: 'the operator revokes a member: it gets no new record, and none of its own is accepted'
setup: bank
limits: small
steps:
  - { revocation: all, after: 0ms, for: 100ms }
claims: { revoked-stays-out: true }
