# The disk of one node is full.
name: disk-full
steps:
  - { disk-full: first, at: 500ms, for: 6s }
claims: { refuses-when-full: true }
