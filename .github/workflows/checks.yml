# The checks and tests of docs/how-to/contribute.md, and the README's first commands on each operating system.
name: checks

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: checks-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - &checkout
        uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - &node
        uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          # The oldest that the README allows. npm ci installs Node 24.
          node-version: 20
          cache: npm
      - run: npm ci
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq haproxy nginx slirp4netns squid strace
      - run: npm run check
      - run: npm run demo -- --once
      - run: npm run test:full
      - run: sudo env "PATH=$PATH" npm run test:system -- first-start -t installed

  desktop:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    defaults:
      run:
        # PowerShell drops the `--` of npm commands.
        shell: bash
    steps:
      - *checkout
      - *node
      - run: npm ci
      - run: npm run demo -- --once
      - if: ${{ !cancelled() }}
        run: npm test
