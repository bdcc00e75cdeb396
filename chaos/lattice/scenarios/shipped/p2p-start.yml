# The reason for the second lung: libp2p fails to start. The node tries again every 5 s.
name: p2p-start
steps:
  - { p2p-port-taken: first, at: 0ms, for: 2s }
claims: { starts-without-p2p: true }
