# Every night: compose/stack.yml on a Swarm of three engines (docs/how-to/swarm.md).
name: swarm

on:
  schedule:
    - cron: '47 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  swarm:
    name: the stack on three engines
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          fetch-depth: 0
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 24
          cache: npm
      - run: npm ci
      # A version from before the last change of the stack file may refuse one of its settings.
      - name: the version of a week ago, or the first with this stack file and store format
        run: |
          stack=$(git rev-list -1 HEAD -- compose/stack.yml node/storage/store-format.ts)
          old=$(git rev-list -1 --before='1 week ago' "$stack..HEAD")
          git archive "${old:-$stack}" | docker build --tag aethel/node:old -
      - name: nothing acknowledged is lost
        run: sudo env "PATH=$PATH" OLD_IMAGE=aethel/node:old npm run test:system -- swarm
      - name: a site behind an HTTPS-only proxy
        if: ${{ !cancelled() }}
        run: |
          sudo apt-get update -qq && sudo apt-get install -y -qq nginx tinyproxy-bin
          sudo env "PATH=$PATH" npm test -- test/node/firewalled
