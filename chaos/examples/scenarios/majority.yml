name: majority
hypothesis: Nothing acknowledged is lost when most nodes are killed and start again.
steps:
  - { kill: majority, for: 4s }
except: { availability: a system with consensus must not write without a majority }
