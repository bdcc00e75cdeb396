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
        uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - &node
        uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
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
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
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
