# One node cannot resolve names.
name: dns-gone
steps:
  - { dns: first, at: 500ms, for: 6s }
