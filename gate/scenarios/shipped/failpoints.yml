# The fault reads the node's own list of points, so a new point needs no change here.
name: failpoints
hypothesis: 'nodes sleep and crash at each of their failpoints: nothing is lost'
setup: bank
limits: small
steps:
  - { failpoint: all, after: 0ms }
