# The reason for the second lung: libp2p fails to start. The node keeps trying, with pauses of at most 5 s.
name: p2p-start
hypothesis: 'takes the P2P port of a starting node: it logs that, serves over HTTP both ways, then gets P2P'
steps:
  - { p2p-port-taken: first, at: 0ms, for: 2s }
claims: { starts-without-p2p: true }
