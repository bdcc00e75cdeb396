# Runs the gate on a hosted runner: every deciding scenario, on containers and on processes. An inconclusive run is red.
# At night it uses new seeds and adds a long random schedule and the sabotaged nodes that the lab must catch.
#
# EVIDENCE_KEY is a secret of the environment `evidence`, which must admit the branch main only. So no pull request can
# read it, whatever it changes here. The step that uses it also asks for the event, in case somebody has made it a
# secret of the whole repository.
name: resilience

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
    inputs:
      seed:
        description: seed of the gate (empty, another one every time)
        required: false
        default: ''

permissions:
  contents: read

concurrency:
  group: resilience-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    name: gate on ${{ matrix.cluster }}
    environment: ${{ github.event_name == 'pull_request' && 'pull-request' || 'evidence' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        cluster: [containers, processes, simulated]
        # Only containers can run every scenario: processes have no disk faults. The simulator asserts the exact times.
        include:
          - { cluster: processes, skips: --allow-skip power-loss disk-full clock-jump }
          - cluster: simulated
            skips: >-
              --allow-skip p2p-start loss scaling intruder new-key disk-full damaged-store failpoints revocation
              rollback ledger
    steps:
      - &checkout
        uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - &node
        uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 24
          cache: npm
      - &install
        run: npm ci
      - name: what this machine can do
        if: matrix.cluster == 'containers'
        run: npm run --silent chaos -- doctor
      - name: gate
        env:
          SEED: ${{ inputs.seed }}
          CLUSTER: ${{ matrix.cluster }}
          SKIPS: ${{ matrix.skips }}
        run: |
          read -ra skips <<<"$SKIPS"
          npm run --silent chaos -- --cluster "$CLUSTER" ${SEED:+--seed "$SEED"} "${skips[@]}"
      - &pack
        name: evidence pack
        if: ${{ !cancelled() }}
        env:
          # A key of the project's own, where there is one; else one that lives as long as this job.
          EVIDENCE_KEY: ${{ github.event_name != 'pull_request' && secrets.EVIDENCE_KEY || '' }}
        run: |
          trap 'rm -f .aethel/evidence-key.pem' EXIT
          if [ -n "$EVIDENCE_KEY" ]; then
            umask 077
            mkdir -p .aethel
            printf '%s\n' "$EVIDENCE_KEY" > .aethel/evidence-key.pem
          fi
          npm run --silent chaos -- pack latest
          signer=$(openssl pkey -in .aethel/evidence-key.pem -pubout -outform DER | sha256sum | cut -d' ' -f1)
          # With --trust, 2 means that a run ended early, such as an unsupported one. This job made the runs itself,
          # and the step before has judged them.
          npm run --silent chaos -- verify chaos-results/*.evidence.tar.gz --trust "$signer" || [ $? -eq 2 ]
      - name: report
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: gate-${{ matrix.cluster }}
          path: chaos-results/
          if-no-files-found: error
      - name: nothing is left
        if: always()
        run: npm run --silent chaos -- clean

  night:
    name: random on ${{ matrix.cluster }}, 20 minutes
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    environment: evidence
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        cluster: [containers, processes]
    steps:
      - *checkout
      - *node
      - *install
      - name: random schedule, a seed of its own
        env:
          CLUSTER: ${{ matrix.cluster }}
        run: npm run --silent chaos -- run random --duration 20m --cluster "$CLUSTER"
      - *pack
      - name: report
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: random-${{ matrix.cluster }}
          path: chaos-results/
          if-no-files-found: error

  mutants:
    name: mutants
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - *checkout
      - *node
      - *install
      - name: every sabotaged node is caught
        run: npm run test:system -- lab/mutants
      - name: every adversary harms only nodes that lack their defence
        run: npm run test:system -- lab/adversaries
      - name: report
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: mutants
          path: chaos-results/
          if-no-files-found: error

  targets:
    name: known truths of ${{ matrix.target }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        target: [etcd, galera, lattice, nats, patroni, postgres, redis, zookeeper]
    steps:
      - *checkout
      - uses: ./
        with:
          target: targets/${{ matrix.target }}/target.yml
          artifact: target-${{ matrix.target }}

  image:
    name: the image starts on arm64
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 20
    steps:
      - *checkout
      # The build starts a node.
      - run: docker build .

  ci-steps:
    name: the action and the template for GitLab
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - *checkout
      - *node
      - *install
      - run: npm run test:system -- ci/steps
