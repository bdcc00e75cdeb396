# Together with the gates of resilience.yml, this is `.ci/run --full`, with a job for each step of .ci/steps.sh.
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

defaults:
  run:
    shell: bash

jobs:
  linux:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        step:
          - static
          - test
          - first-start
          - demo
          - browser
          - gate-quick
          - doctor
          - test-full
          - cosign
          - simulations
          - lint-ci
          - templates
          - projects
          - protocols
          - lab-defects
          - target-etcd
          - package
          - second-day
          - adversaries
          - chart
          - ledger-compose
          - gateway
          - ledger-model
          - compose-versions
          - documents
          - browser-compose
          - node-versions
          - powershell
          - wine
          - engines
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

  desktop:
    name: ${{ matrix.step }} on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
        step: [demo, test]
    steps:
      - *checkout
      - *node
      - *step
