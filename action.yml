name: Aethel chaos lab
description: Breaks a compose project, proves that each fault took effect, and judges its claims (docs/how-to/ci.md)
inputs:
  target:
    description: the file that describes the project
    required: true
  scenario:
    description: a scenario of the target's gate, or a file; without it, the whole gate runs
    default: ''
  seed:
    description: decides which nodes are hit; default random
    default: ''
  allow-skip:
    description: scenarios of the gate that may be unsupported on this runner, separated by blanks
    default: ''
  artifact:
    description: name of the artifact with the reports
    default: chaos-results
outputs:
  verdict:
    description: pass, fail, inconclusive or error
    value: ${{ steps.lab.outputs.verdict }}
  report:
    description: the directory with the reports and junit.xml
    value: ${{ steps.lab.outputs.report }}
runs:
  using: composite
  steps:
    - id: lab
      name: install the lab, and break the project
      shell: bash
      env:
        AETHEL_LAB_TARGET: ${{ inputs.target }}
        AETHEL_LAB_SCENARIO: ${{ inputs.scenario }}
        AETHEL_LAB_SEED: ${{ inputs.seed }}
        AETHEL_LAB_ALLOW_SKIP: ${{ inputs.allow-skip }}
      run: |
        export AETHEL_LAB_RESULTS=$RUNNER_TEMP/chaos-results
        code=0
        "$GITHUB_ACTION_PATH/.ci/check-target" || code=$?
        verdicts=(pass fail inconclusive)
        echo "verdict=${verdicts[$code]:-error}" >>"$GITHUB_OUTPUT"
        echo "report=$(readlink -m "$AETHEL_LAB_RESULTS/latest")" >>"$GITHUB_OUTPUT"
        exit "$code"
    - name: keep the reports
      if: ${{ !cancelled() }}
      uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.lab.outputs.report }}
