# The chaos lab as a job of GitLab CI (docs/how-to/ci.md). Include this file, and extend .aethel-chaos with:
#
#   AETHEL_LAB_REPOSITORY   where git finds this repository
#   AETHEL_LAB_COMMIT       which commit of it
#   AETHEL_LAB_MODE         gate, sweep, or merge to combine the shards of either; default gate
#   AETHEL_LAB_TARGET       the file that describes the project
#   AETHEL_LAB_SCENARIO     a scenario of the target's gate, or a file; without it, the whole gate runs
#   AETHEL_LAB_SEED         decides which nodes are hit; default random, and for a sweep the number of the pipeline
#   AETHEL_LAB_ALLOW_SKIP   scenarios of the gate that may be unsupported on this runner, separated by blanks
#   AETHEL_LAB_BASELINE     for a sweep, the file with the accepted findings
#   AETHEL_LAB_DURATION     for a sweep, a time such as 10m, after which the job passes if it has found nothing new
#   AETHEL_LAB_CHANGED      for a sweep, true to begin with what has changed, for the duration or else for 5m; by
#                           default true for a merge request, once an earlier sweep is remembered
#   AETHEL_LAB_MEMORY       for a sweep, the file that lists the fault points that have passed; default one in the cache
#   AETHEL_LAB_ONLY         for a sweep, the kinds of fault point, separated by blanks; default all
#   AETHEL_LAB_SHARDS       for merge, the directory with the shards' artifacts; default chaos-results
#   UPLOAD_PRIVATE_RESULTS  true to upload the local reports too, whose logs and responses may contain private data
#   DOCKER_CLI_IMAGE        the image that supplies Compose and buildx; default docker:cli, which has the current ones
#
# With `parallel: 3`, each job runs one shard. AETHEL_LAB_SHARD, such as 2/3, selects a shard by hand.
#
# The service docker:dind needs a privileged runner. If your runner mounts its own engine's socket instead, set
# `services: []` and the variable `DOCKER_HOST: unix:///var/run/docker.sock` in your job.
.aethel-chaos:
  # Any image with Debian 12, git and Node 26 or newer will do.
  image: node:26-bookworm
  services:
    - name: docker:28-dind
      alias: docker
      # Unless the engine is told that it needs no TLS, it delays its start.
      command: [--tls=false]
  variables:
    DOCKER_HOST: tcp://docker:2375
    DOCKER_TLS_CERTDIR: ''
  before_script:
    - lab=$(mktemp -d)
    - git -C "$lab" init --quiet
    - git -C "$lab" fetch --quiet --depth 1 "${AETHEL_LAB_REPOSITORY:?}" "${AETHEL_LAB_COMMIT:?}"
    - git -C "$lab" checkout --quiet FETCH_HEAD
    # This installs the docker command, which the image lacks.
    - '"$lab/scripts/bootstrap/docker-engine.sh"'
    # Debian's Compose refuses files that work on developers' machines. Plugins in /usr/local take precedence over it.
    - |
      cli=$(docker create "${DOCKER_CLI_IMAGE:-docker:cli}")
      mkdir -p /usr/local/lib/docker/cli-plugins
      docker cp "$cli:/usr/local/libexec/docker/cli-plugins/." /usr/local/lib/docker/cli-plugins
      docker rm --volumes "$cli" >/dev/null
      docker compose version
  script:
    - |
      # The local results stay outside the project, where no artifact can include them.
      AETHEL_LAB_RESULTS=$(mktemp -d)
      export AETHEL_LAB_RESULTS AETHEL_LAB_BUILD_NUMBER=$CI_PIPELINE_IID
      export AETHEL_LAB_PULL_REQUEST=${CI_MERGE_REQUEST_IID-}
      export AETHEL_LAB_MEMORY=${AETHEL_LAB_MEMORY:-.chaos-memory/passed.json}
      if [ "${CI_NODE_TOTAL:-1}" -gt 1 ]; then
        export AETHEL_LAB_SHARD=${AETHEL_LAB_SHARD:-$CI_NODE_INDEX/$CI_NODE_TOTAL}
      fi
      code=0
      "$lab/.ci/check-target" || code=$?
      results=$(readlink -m "$AETHEL_LAB_RESULTS/latest")
      upload=$results/shared
      if [ "${UPLOAD_PRIVATE_RESULTS-}" = true ] || [ -f "$results/SHAREABLE.txt" ]; then upload=$results; fi
      if [ -d "$upload" ]; then
        mkdir -p chaos-results
        cp -r "$upload" "chaos-results/${results##*/}"
        if [ -f "$upload/junit.xml" ]; then cp "$upload/junit.xml" chaos-results/; fi
      fi
      exit "$code"
  cache:
    key: aethel-chaos-$CI_COMMIT_REF_SLUG
    fallback_keys: [aethel-chaos-$CI_DEFAULT_BRANCH]
    paths: [.chaos-memory/]
    # Merge requests read what the protected default branch has saved. The file has nothing private.
    unprotect: true
    when: always
  artifacts:
    when: always
    paths: [chaos-results/]
    reports:
      junit: chaos-results/junit.xml
