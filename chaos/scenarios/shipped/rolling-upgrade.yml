# An operator upgrades one node after the other.
name: rolling-upgrade
steps:
  # A container restarts in 3 s. Then old and new nodes take writes side by side until the next one.
  - { upgrade: each, at: 2s, every: 6s, for: 500ms }
