# As `docker compose up --scale node=N`. The newcomer takes a free slot.
name: scaling
hypothesis: 'adds a node and removes it again: the newcomer gets the data, and nothing is lost'
steps:
  - { scale: all, to: 6, after: 0ms, for: 1s }
