# A frozen node keeps its connections open, but does not answer.
name: freeze-thaw
steps:
  - { freeze: first, how: sigstop, for: 6s }
