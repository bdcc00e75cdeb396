name: Aethel chaos lab
description: Breaks a compose project, proves that each fault took effect, and judges its claims (docs/how-to/ci.md)
inputs:
  mode:
    description: gate, sweep, or merge to combine the shards of either that earlier jobs have uploaded
    default: gate
  target:
    description: the file that describes the project; only the merge of a sweep needs none
    default: ''
  scenario:
    description: a scenario of the target's gate, or a file; without it, the whole gate runs
    default: ''
  seed:
    description: decides which nodes are hit; default random, and for a sweep the number of the workflow's run
    default: ''
  allow-skip:
    description: scenarios of the gate that may be unsupported on this runner, separated by blanks
    default: ''
  shard:
    description: the part of the gate or the sweep that this job runs, such as 2/3
    default: ''
  baseline:
    description: for a sweep, the file with the accepted findings
    default: ''
  duration:
    description: for a sweep, a time such as 10m, after which the job passes if it has found nothing new
    default: ''
  changed:
    description: >-
      for a sweep, true to begin with what has changed, for the duration or else for 5m; by default true for a pull
      request, once an earlier sweep is remembered
    default: ''
  memory:
    description: for a sweep, a committed file that lists the fault points that have passed; by default one in the cache
    default: ''
  only:
    description: for a sweep, the kinds of fault point, separated by blanks; default all
    default: ''
  artifact:
    description: name of the artifact with the reports; a shard appends its number, as in chaos-results-shard-2
    default: chaos-results
  upload-private:
    description: true to upload the local reports too, whose logs and responses may contain secrets and customers' data
    default: 'false'
outputs:
  verdict:
    description: pass, fail, inconclusive or error
    value: ${{ steps.lab.outputs.verdict }}
  report:
    description: the directory that is uploaded, with the reports and junit.xml
    value: ${{ steps.lab.outputs.report }}
runs:
  using: composite
  steps:
    - name: fetch the results of the shards
      if: ${{ inputs.mode == 'merge' }}
      uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
      with:
        pattern: ${{ inputs.artifact }}-shard-*
        path: ${{ runner.temp }}/chaos-shards
    - name: recall which fault points have passed
      if: ${{ inputs.mode != 'gate' && inputs.memory == '' }}
      uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ${{ runner.temp }}/chaos-memory/${{ inputs.artifact }}.json
        key: aethel-chaos/${{ inputs.artifact }}/${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: aethel-chaos/${{ inputs.artifact }}/
    - id: lab
      name: install the lab, and break the project
      shell: bash
      env:
        AETHEL_LAB_MODE: ${{ inputs.mode }}
        AETHEL_LAB_TARGET: ${{ inputs.target }}
        AETHEL_LAB_SCENARIO: ${{ inputs.scenario }}
        AETHEL_LAB_SEED: ${{ inputs.seed }}
        AETHEL_LAB_ALLOW_SKIP: ${{ inputs.allow-skip }}
        AETHEL_LAB_SHARD: ${{ inputs.shard }}
        AETHEL_LAB_BASELINE: ${{ inputs.baseline }}
        AETHEL_LAB_DURATION: ${{ inputs.duration }}
        AETHEL_LAB_ONLY: ${{ inputs.only }}
        AETHEL_LAB_CHANGED: ${{ inputs.changed }}
        AETHEL_LAB_MEMORY: ${{ inputs.memory }}
        ARTIFACT: ${{ inputs.artifact }}
        UPLOAD_PRIVATE: ${{ inputs.upload-private }}
      run: |
        export AETHEL_LAB_RESULTS=$RUNNER_TEMP/chaos-results AETHEL_LAB_SHARDS=$RUNNER_TEMP/chaos-shards
        export AETHEL_LAB_BUILD_NUMBER=$GITHUB_RUN_NUMBER AETHEL_LAB_PULL_REQUEST=${GITHUB_BASE_REF-}
        export AETHEL_LAB_MEMORY=${AETHEL_LAB_MEMORY:-$RUNNER_TEMP/chaos-memory/$ARTIFACT.json}
        code=0
        "$GITHUB_ACTION_PATH/.ci/check-target" || code=$?
        verdicts=(pass fail inconclusive)
        echo "verdict=${verdicts[$code]:-error}" >>"$GITHUB_OUTPUT"
        report=$(readlink -m "$AETHEL_LAB_RESULTS/latest")
        if [ "$UPLOAD_PRIVATE" != true ] && [ ! -f "$report/SHAREABLE.txt" ]; then report=$report/shared; fi
        echo "report=$report" >>"$GITHUB_OUTPUT"
        echo "suffix=${AETHEL_LAB_SHARD:+-shard-${AETHEL_LAB_SHARD%/*}}" >>"$GITHUB_OUTPUT"
        exit "$code"
    - name: remember which fault points have passed
      # A shard knows only its own part, so the job that merges the shards saves all parts.
      if: ${{ !cancelled() && inputs.mode != 'gate' && inputs.memory == '' && inputs.shard == '' }}
      uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ${{ runner.temp }}/chaos-memory/${{ inputs.artifact }}.json
        key: aethel-chaos/${{ inputs.artifact }}/${{ github.run_id }}-${{ github.run_attempt }}
    - name: keep the reports
      if: ${{ !cancelled() }}
      uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
      with:
        name: ${{ inputs.artifact }}${{ steps.lab.outputs.suffix }}
        # A job that is run again replaces its earlier results.
        overwrite: true
        path: ${{ steps.lab.outputs.report }}
