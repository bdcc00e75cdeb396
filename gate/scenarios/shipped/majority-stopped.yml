# Three of five nodes shut down cleanly, as in a reboot. The other two must not take themselves for a majority.
name: majority-stopped
hypothesis: 'stops a majority for over a minute: the others accept writes, but confirm none'
steps:
  - { stop: majority, after: 500ms, for: 70s }
