# Together with the random faults of resilience.yml, this is `.ci/run --nightly`. The steps are in .ci/steps.sh.
name: nightly

on:
  schedule:
    - cron: '47 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  linux:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        step:
          - all-pairs
          - mutants
          - weakened-nodes
          - faults
          - sweep
          - gateway-faults
          - target-galera
          - target-lattice
          - target-nats
          - target-patroni
          - target-postgres
          - target-redis
          - target-zookeeper
          - swarm
          - kubelet
          - firewalled
    steps:
      - &checkout
        uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          # Some steps build an earlier version.
          fetch-depth: 0
      - &node
        uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 26
          cache: npm
      - uses: mamba-org/setup-micromamba@0dea6379afdaffa5d528b3d1dabc45da37f443fc # v2.0.4
        with:
          init-shell: none
      - &step
        run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
      - name: keep the reports of a failure
        if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.step }}
          path: |
            chaos-results/
            test-results/
          if-no-files-found: ignore

  arm64:
    name: ${{ matrix.step }} on arm64
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 20
    strategy:
      matrix:
        step: [image]
    steps:
      - *checkout
      - *node
      - *step

  # The step `templates` runs the action's script. Only GitHub can run the action itself.
  action:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - *checkout
      - uses: ./
        with:
          target: chaos/examples/etcd/target.yml
