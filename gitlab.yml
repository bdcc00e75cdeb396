# The chaos lab as a job of GitLab CI (docs/how-to/ci.md). Include this file, and extend .aethel-chaos with:
#
#   AETHEL_LAB_REPOSITORY   where git finds this repository
#   AETHEL_LAB_COMMIT       which commit of it
#   AETHEL_LAB_TARGET       the file that describes the project
#   AETHEL_LAB_EXPERIMENT   an experiment of the target's gate, or a file; without it, the whole gate runs
#   AETHEL_LAB_SEED         decides which nodes are hit; default random
#   AETHEL_LAB_ALLOW_SKIP   experiments of the gate that may be unsupported on this runner, separated by blanks
.aethel-chaos:
  image: node:24-bookworm
  before_script:
    - lab=$(mktemp -d)
    - git -C "$lab" init --quiet
    - git -C "$lab" fetch --quiet --depth 1 "${AETHEL_LAB_REPOSITORY:?}" "${AETHEL_LAB_COMMIT:?}"
    - git -C "$lab" checkout --quiet FETCH_HEAD
    # The lab reaches containers on 127.0.0.1, so the service docker:dind does not do. Where no engine answers, this
    # starts one inside the job, which needs a privileged runner.
    - '"$lab/scripts/bootstrap/docker-engine.sh"'
    - npm ci --prefix "$lab"
  script:
    - |
      read -ra skips <<<"${AETHEL_LAB_ALLOW_SKIP:+--allow-skip $AETHEL_LAB_ALLOW_SKIP}"
      code=0
      PATH=$lab/node_modules/.bin:$PATH node "$lab/chaos/lattice/main.ts" \
        ${AETHEL_LAB_EXPERIMENT:+run "$AETHEL_LAB_EXPERIMENT"} --target "${AETHEL_LAB_TARGET:?}" \
        --results chaos-results ${AETHEL_LAB_SEED:+--seed "$AETHEL_LAB_SEED"} "${skips[@]}" || code=$?
      # GitLab does not follow the link `latest`.
      if [ -f chaos-results/latest/junit.xml ]; then cp chaos-results/latest/junit.xml chaos-results/; fi
      exit "$code"
  artifacts:
    when: always
    paths: [chaos-results/]
    reports:
      junit: chaos-results/junit.xml
