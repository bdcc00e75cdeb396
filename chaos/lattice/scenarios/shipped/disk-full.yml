# The disk of one node is full.
name: disk-full
steps:
  - { disk-full: first, for: 6s }
