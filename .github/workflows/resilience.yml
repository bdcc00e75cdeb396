# The steps of .ci/steps.sh that run the lab on our node and sign the evidence: the whole gate on each backend, and at
# night a long random schedule. An inconclusive run is red.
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
    name: ${{ matrix.step }}
    environment: ${{ github.event_name == 'pull_request' && 'pull-request' || 'evidence' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        step: [gate-containers, gate-processes, gate-simulated]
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
          SEED: ${{ inputs.seed || github.run_number }}
          # Without a key of the project's own, the step signs with a temporary key.
          EVIDENCE_KEY: ${{ github.event_name != 'pull_request' && secrets.EVIDENCE_KEY || '' }}
      - &report
        name: keep the reports and the evidence pack
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.step }}
          path: chaos-results/
          if-no-files-found: error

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
