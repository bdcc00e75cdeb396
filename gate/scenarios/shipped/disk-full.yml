# The disk of one node is full.
name: disk-full
hypothesis: 'fills the disk of one node: it keeps every write that it acknowledged, and recovers'
setup: bank
limits: small
steps:
  - { disk-full: first, at: 500ms, for: 6s }
claims: { refuses-when-full: true }
