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
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # Some steps build an earlier version.
          fetch-depth: 0
      - &node
        uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          cache: npm
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - &step
        run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
      - name: keep the reports of a failure
        if: failure()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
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
