# Nodes come back with an old disk, or with an empty one. A client writes to a node just before its disk is wiped.
name: lost-disk
hypothesis: >-
  restores a node from an old copy, and wipes two: confirmed writes survive, and newcomers wait for the data
setup: bank
limits: small
steps:
  - { backup: first, after: 0ms, for: 100ms }
  # The restored node cannot learn what it has forgotten.
  - { isolate: first, after: 0ms, for: 1s }
  - { restore: first, at: 500ms, for: 100ms }
  - { wipe: second, after: 0ms, for: 100ms }
  # This node cannot have reached a majority, and then joins as a newcomer that has to wait for its data.
  # After a silent cut, TCP could deliver its lost writes much later, during the final reads.
  - { isolate: third, how: reset, after: 0ms, for: 2500ms }
  - { wipe: third, at: 2s, for: 100ms }
claims: { restored-copy: true, newcomer-waits: true }
