name: Aethel chaos lab
description: Breaks a compose project, proves that each fault took effect, and judges its claims (docs/how-to/ci.md)
inputs:
  target:
    description: the file that describes the project
    required: true
  experiment:
    description: an experiment of the target's gate, or a file; without it, the whole gate runs
    default: ''
  seed:
    description: decides which nodes are hit; default random
    default: ''
  allow-skip:
    description: experiments of the gate that may be unsupported on this runner, separated by blanks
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
    - name: install the lab, with its own Node
      shell: bash
      working-directory: ${{ github.action_path }}
      run: npm ci
    - id: lab
      name: break the project
      shell: bash
      env:
        TARGET: ${{ inputs.target }}
        EXPERIMENT: ${{ inputs.experiment }}
        SEED: ${{ inputs.seed }}
        ALLOW_SKIP: ${{ inputs.allow-skip }}
      run: |
        results=$RUNNER_TEMP/chaos-results
        read -ra skips <<<"${ALLOW_SKIP:+--allow-skip $ALLOW_SKIP}"
        code=0
        PATH=$GITHUB_ACTION_PATH/node_modules/.bin:$PATH node "$GITHUB_ACTION_PATH/chaos/lattice/main.ts" \
          ${EXPERIMENT:+run "$EXPERIMENT"} --target "$TARGET" --results "$results" ${SEED:+--seed "$SEED"} \
          "${skips[@]}" || code=$?
        verdicts=(pass fail inconclusive)
        echo "verdict=${verdicts[$code]:-error}" >>"$GITHUB_OUTPUT"
        echo "report=$(readlink -m "$results/latest")" >>"$GITHUB_OUTPUT"
        exit "$code"
    - name: keep the reports
      if: ${{ !cancelled() }}
      uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.lab.outputs.report }}
