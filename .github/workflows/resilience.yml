# The steps of .ci/steps.sh that run the lab on our node and sign the evidence: the whole gate on each backend, and at
# night a long random schedule. An inconclusive run is red. On real nodes, the gate runs as four shards, and a last job
# merges them into one verdict and one pack.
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
  simulated:
    name: ${{ matrix.step }}
    environment: &environment ${{ github.event_name == 'pull_request' && 'pull-request' || 'evidence' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      matrix:
        step: [gate-simulated]
    steps:
      - &checkout
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - &node
        uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          cache: npm
      - &step
        run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
          SEED: &seed ${{ inputs.seed || github.run_number }}
          # Without a key of the project's own, the step signs with a temporary key.
          EVIDENCE_KEY: &key ${{ github.event_name != 'pull_request' && secrets.EVIDENCE_KEY || '' }}
      - &report
        name: keep the reports and the evidence pack
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.step }}
          path: chaos-results/
          if-no-files-found: error

  shard:
    name: ${{ matrix.step }} ${{ matrix.shard }}/4
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        step: &sharded-steps [gate-containers, gate-processes]
        shard: [1, 2, 3, 4]
    steps:
      - *checkout
      - *node
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
          SEED: *seed
          SHARD: ${{ matrix.shard }}/4
      - name: keep the results for the merge
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.step }}-shard-${{ matrix.shard }}
          path: chaos-results/
          overwrite: true

  gate:
    name: ${{ matrix.step }}
    needs: shard
    # GitHub would skip this job after a failed shard, and a skipped job satisfies a required check.
    if: ${{ !cancelled() }}
    environment: *environment
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        step: *sharded-steps
    steps:
      - *checkout
      - *node
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: ${{ matrix.step }}-shard-*
          path: ${{ runner.temp }}/shards
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
          SHARD_RESULTS: ${{ runner.temp }}/shards
          EVIDENCE_KEY: *key
      - *report

  night:
    name: ${{ matrix.step }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    environment: evidence
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        step: [random-containers, random-processes]
    steps:
      - *checkout
      - *node
      - *step
      - *report
