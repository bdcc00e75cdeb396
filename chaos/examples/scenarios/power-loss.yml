name: power-loss
hypothesis: Nothing acknowledged is lost when all nodes lose their power at once.
steps:
  - { power-loss: all, after: 4s, for: 1s }
except: { availability: no node runs }
