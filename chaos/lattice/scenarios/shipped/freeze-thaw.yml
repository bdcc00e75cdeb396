# A frozen node keeps its connections open, but does not answer.
name: freeze-thaw
steps:
  - { freeze: first, at: 500ms, for: 6s }
