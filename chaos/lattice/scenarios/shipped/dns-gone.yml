# One node cannot resolve names.
name: dns-gone
steps:
  - { dns: first, for: 6s }
