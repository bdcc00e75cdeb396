# shellcheck shell=bash
# shellcheck disable=SC2016 # A step's command is expanded when it runs.
# The one list of the steps of CI. .ci/run runs them, and the workflows in .github only name them.
#
#   step NAME GROUP NEEDS CLAIM COMMAND
#
#   GROUP     default: runs in `.ci/run`, in `.ci/run --full`, and on GitHub for each push and pull request
#             full:    the same, except in `.ci/run`
#             nightly: runs in `.ci/run --nightly`, and on GitHub at night
#   NEEDS     what needs.sh installs for the step, in addition to the npm packages
#   CLAIM     what a pass shows
#   COMMAND   bash, which stops at the first command that fails; it must not depend on an earlier step
#
# test/ci/definition.test.ts fails if the workflows disagree with this list, or if no step runs some system test.

# ---- default -----------------------------------------------------------------------------------------------------

step static default '' 'formatting, types, imports and documents are sound' \
  'npm run check -- --static'
step test default test-programs 'every claim holds at small volume' \
  'npm test'
step first-start default 'docker namespaces' 'the first compose command works on a new engine' \
  'run_as_root npm run test:system -- test/first-start -t "$(has_program micromamba && echo current || echo installed)"'
step demo default '' 'the tour of the demo passes' \
  'npm run demo -- --once'
step browser default browser 'the control room works in a browser' \
  'npm run test:browser'
# test/ci/allowed-skips.test.ts keeps each --allow-skip equal to what its backend does not support.
step gate-simulated default '' 'simulated nodes meet the exact time budgets' \
  'run_with_evidence gate-simulated --full --cluster simulated --seed "${SEED:-1}" --allow-skip \
    p2p-start loss scaling intruder new-key disk-full damaged-store failpoints revocation rollback ledger \
    site-loss site-return pairs'
step gate-quick default docker 'containers pass the four quick scenarios' \
  'npm run chaos -- --cluster containers ${SEED:+--seed "$SEED"}'

# ---- full --------------------------------------------------------------------------------------------------------

step doctor full docker 'this machine can inject faults' \
  'run_doctor'
step gate-containers full docker 'containers pass the whole gate' \
  'run_whole_gate containers'
step gate-processes full '' 'processes pass the whole gate, as far as they support it' \
  'run_whole_gate processes --allow-skip loss disk-full power-loss'
step test-full full test-programs 'the claims hold at full volume: fuzzers, kills, damaged stores, planted bugs' \
  'npm run test:full'
step cosign full '' 'cosign, a foreign verifier, accepts an evidence pack' \
  'use_cosign; npm test -- gate/test/lab/cosign'
step simulations full '' 'twenty simulated nodes keep the promises, and simulated malicious members harm nobody' \
  'npm run sim -- swarm --seeds 30 --nodes 20 --seconds 30
  npm run sim -- swarm --seeds 30 --nodes 20 --seconds 30 --full-mesh-max 16
  npm run sim -- liars --seeds 200'
step lint-ci full docker 'the workflows and the scripts of CI are well-formed' \
  'require_micromamba; npm run test:system -- test/ci/lint'
step templates full docker 'action.yml and gitlab.yml work in a new container' \
  'npm run test:system -- test/ci/steps'
step projects full docker 'the lab checks projects that it does not know' \
  'require_micromamba; npm run test:system -- chaos/test/targets gate/test/compose-target'
step protocols full docker "real drivers work through the proxy's parsers, and get truthful errors" \
  'require_micromamba; npm run test:system -- chaos/test/protocols'
step tls full docker 'unchanged clients trust the proxy, and a search reaches no outside host that is not allowed' \
  'require_micromamba; npm run test:system -- chaos/test/tls chaos/test/outside'
step lab-defects full docker 'the lab notices defects between itself and a target' \
  'npm run test:system -- gate/test/defects'
step target-etcd full docker 'the lab shows what is known of etcd, and that gate is one pack' \
  'run_with_evidence target-etcd --target chaos/examples/etcd/target.yml'
step package full docker "a release works, and so do the examples of the lab's package" \
  'require_micromamba; npm run test:system -- test/package'
step second-day full docker 'upgrade, scaling and restart lose nothing' \
  'npm run test:system -- test/secondday'
step adversaries full docker 'members that lie harm no honest container' \
  'npm run test:system -- gate/test/adversaries -t sound'
step chart full docker 'Kubernetes accepts the Helm chart' \
  'require_micromamba; npm run test:system -- test/kubernetes/chart'
step ledger-compose full docker 'the ledger pays under compose' \
  'npm run test:system -- ledger/test/compose'
step gateway full docker "a sweep finds the example gateway's double payment, and passes its correction" \
  'npm run test:system -- ledger/test/gateway -t "the pitch"'
step ledger-model full 'docker model-checker' "no state of the ledger's models spends money twice" \
  'npm run test:system -- ledger/test/model'
step node-model full 'docker model-checker' 'no state of the models of conditional writes has two winners' \
  'npm run test:system -- node/test/model'
step compose-versions full 'docker namespaces' 'the first compose command works on the oldest and installed Compose' \
  'require_micromamba; run_as_root npm run test:system -- test/first-start -t "oldest|installed"'
step documents full 'docker namespaces http-tools' 'the commands of the README, tutorials and guides work' \
  'run_as_root npm run test:system -- test/documents'
step browser-compose full 'docker browser' 'the control room works under compose' \
  'DEMO=compose npm run test:browser'
step node-versions full '' 'the npm scripts work with the first Node 26, and with the latest npm' \
  'npm run test:system -- test/platforms/node-versions'
step powershell full '' "PowerShell passes the README's commands on unchanged" \
  'require_micromamba; npm run test:system -- test/platforms/powershell'
step wine full debootstrap 'under Wine, the launcher works and jest finds the tests' \
  'run_as_root npm run test:system -- test/platforms/wine'
step engines full 'docker namespaces rootless-engines' \
  'the lab works on a remote engine, rootless Docker, Podman, and in a container' \
  'require_micromamba; run_as_root npm run test:system -- test/platforms/engines'

# ---- nightly -----------------------------------------------------------------------------------------------------

step random-containers nightly docker 'containers withstand 20 minutes of random faults' \
  'run_with_evidence random-containers run random --duration 20m --cluster containers'
step random-processes nightly '' 'processes withstand 20 minutes of random faults' \
  'run_with_evidence random-processes run random --duration 20m --cluster processes'
step all-pairs nightly docker 'containers withstand every pair of faults that change state' \
  'npm run chaos:pairs -- ${SEED:+--seed "$SEED"}'
step mutants nightly docker 'the lab catches every sabotaged node' \
  'npm run test:system -- gate/test/mutants'
step weakened-nodes nightly docker 'each adversary harms a node that lacks its defence' \
  'npm run test:system -- gate/test/adversaries -t weakened'
step faults nightly docker 'every fault takes effect and heals' \
  'npm run test:system -- gate/test/faults'
step sweep nightly 'docker browser' 'a sweep finds the bugs of the shop' \
  'require_micromamba; npm run test:system -- test/sweep'
step gateway-faults nightly docker 'the corrected gateway also passes the faults that the pitch leaves out' \
  'npm run test:system -- ledger/test/gateway -t "other faults"'
for target in galera nats patroni postgres redis zookeeper; do
  step "target-$target" nightly docker "the lab shows what is known of $target" \
    "npm run chaos -- --target chaos/examples/$target/target.yml"
done
step target-lattice nightly docker 'the lab shows what is known of the lattice, as a plain compose project' \
  'npm run chaos -- --target gate/targets/lattice/target.yml'
step swarm nightly 'docker namespaces' 'an update of the stack on three engines loses nothing' \
  'build_old_image aethel/node:old; run_as_root env OLD_IMAGE=aethel/node:old npm run test:system -- test/swarm'
step kubelet nightly 'docker namespaces' 'the Helm chart runs on a real kubelet' \
  'require_micromamba; run_as_root npm run test:system -- test/kubernetes/cluster'
step firewalled nightly proxies 'a site works behind an HTTPS-only proxy' \
  'run_as_root npm test -- node/test/firewalled'
step image nightly docker 'the image builds, which starts a node' \
  'build_image .'

# ---- commands of the steps above ---------------------------------------------------------------------------------

# run_whole_gate BACKEND ARGUMENT...: runs the whole gate, and signs its evidence. With SHARD, it only runs that shard.
# With SHARD_RESULTS, it takes the results of the shards in that directory instead of running the gate.
run_whole_gate() {
  local backend=$1 status=0
  shift
  set -- --full --cluster "$backend" ${SEED:+--seed "$SEED"} "$@"

  if [ -n "${SHARD-}" ]; then
    npm run chaos -- --shard "$SHARD" "$@" || status=$?
    # A shard that has skipped most of its scenarios is inconclusive (code 2). The merged verdict decides that.
    [ "$status" -eq 2 ] || return "$status"
  elif [ -n "${SHARD_RESULTS-}" ]; then
    run_with_evidence "gate-$backend" merge "$SHARD_RESULTS" --cluster "$backend"
  else
    run_with_evidence "gate-$backend" "$@"
  fi
}

# run_with_evidence NAME ARGUMENT...: runs the lab, then signs and verifies chaos-results/NAME.evidence.tar.gz.
# A failed run gets its pack too.
run_with_evidence() {
  local pack=chaos-results/$1.evidence.tar.gz lab_status=0 verify_status=0 signer
  shift
  # If the lab ends before it has results, those of an earlier run must not be signed.
  rm -f "$pack" chaos-results/latest
  npm run chaos -- "$@" || lab_status=$?

  key_directory=$(mktemp -d)
  trap 'rm -rf "$key_directory"' EXIT
  local key=$key_directory/key.pem
  # The lab creates the key if the file is missing.
  if [ -n "${EVIDENCE_KEY-}" ]; then (umask 077 && printf '%s\n' "$EVIDENCE_KEY" >"$key"); fi
  signer=$(npm run --silent chaos -- pack latest --key "$key" --out "$pack" | tail -n 1)

  npm run --silent chaos -- verify "$pack" --trust "$signer" || verify_status=$?
  # Code 2 means that a run ended early or left out unsupported faults. The lab's own code has already checked that.
  if [ "$verify_status" -ne 0 ] && [ "$verify_status" -ne 2 ]; then return "$verify_status"; fi
  return "$lab_status"
}

# Runs the lab's doctor. The doctor itself passes as long as the essential faults work, but here no fault may fail.
run_doctor() {
  local report
  report=$(npm run --silent chaos -- doctor) || { echo "$report" && return 1; }
  echo "$report"
  [[ $report != *' failed: '* ]]
}

# Puts cosign on the PATH. Debian 12 has no package of it.
use_cosign() {
  has_program cosign && return 0
  require_micromamba
  local prefix=$HOME/.cache/aethel/cosign-3.0.4
  if [ ! -x "$prefix/bin/cosign" ]; then
    micromamba create --quiet --yes --prefix "$prefix" --override-channels -c conda-forge cosign=3.0.4
  fi
  PATH=$PATH:$prefix/bin
}

# build_old_image TAG: builds the version of a week ago, or the first one with today's stack file and store format.
# A version from before the last change of the stack file may refuse one of its settings.
build_old_image() {
  local oldest_usable week_old
  oldest_usable=$(git rev-list -1 HEAD -- compose/stack.yml node/storage/store-format.ts)
  week_old=$(git rev-list -1 --before='1 week ago' "$oldest_usable..HEAD")
  git archive "${week_old:-$oldest_usable}" | build_image --tag "$1" -
}

# build_image ARGUMENT...: runs `docker build`, on the local base image if the machine has no registry.
build_image() {
  if has_local_base_image; then set -- --build-arg "BASE_IMAGE=$LOCAL_BASE_IMAGE" "$@"; fi
  docker build "$@"
}
