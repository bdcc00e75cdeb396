# One node cannot resolve names.
name: dns-gone
hypothesis: 'takes name resolution from one node: existing connections keep working'
steps:
  - { dns: first, at: 500ms, for: 6s }
