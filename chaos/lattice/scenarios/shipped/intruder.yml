# Somebody who reaches every port, but has no key of the cluster, tries every node.
name: intruder
steps:
  - { intrude: each, every: 100ms, at: 500ms, for: 0ms }
claims:
  members-only: true
