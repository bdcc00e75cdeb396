name: all
hypothesis: The project answers while all replicas are frozen. This must fail.
claims: { availability: 1s }
steps:
  - { freeze: all, for: 4s }
