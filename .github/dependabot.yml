version: 2
updates:
  # The root's lock file covers all workspaces.
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    # A new release waits for a week, in which a malicious one is usually withdrawn.
    cooldown: { default-days: 7 }
    groups:
      # These packages share interfaces, so they must be updated together.
      libp2p:
        patterns: [libp2p, '@libp2p/*', '@chainsafe/*', '@multiformats/*', multiformats]
      opentelemetry:
        patterns: ['@opentelemetry/*']
      tools:
        dependency-type: development
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
