/** The how-to guides of the node, in the order in which `how-to.system.ts` follows them on one cluster. */
export const GUIDES = ['run', 'secure', 'members', 'backup', 'monitor', 'recover'] as const;

/** Guides that have commands of the node, but need other machines. Each names the test that covers its set-up. */
export const TESTED_ELSEWHERE = {
  swarm: 'test/swarm',
  kubernetes: 'test/kubernetes',
  pitch: 'demo/test',
  'pitch.pt-BR': 'demo/test',
} as const;

export const REPLICAS = 5;
const VALUES = 300;

/** What happens to the reader before a section, as a script for the same shell. */
export const BEFORE: Readonly<Record<string, string>> = {
  Upgrades: 'echo "LABEL build=$RANDOM" >> Dockerfile',
  'Add a node': `docker compose up -d --wait --scale node=6
    (docker compose exec --index 6 node aethel health || true) | grep 'has not admitted it'`,
  'Restore after losing everything': 'docker compose down --volumes',
  'Undo wrong writes': 'docker compose exec node aethel put hello wrong -w all',
  // Warnings about the steps before end by themselves.
  'Monitor a cluster': 'until docker compose exec node aethel doctor; do sleep 1; done',
  // Each store loses another page.
  Salvage: `seq ${VALUES} | jq -c '{key: "bulk/\\(.)", value: ("value-\\(.)-" + "x" * 100)}' |
      docker compose exec -T node aethel import -
    ${untilAllHave(VALUES)}
    ${damage('`value-${50 * slot + 25}-`', 'bytes.fill(0, at - (at % 4096), at - (at % 4096) + 4096)')}`,
  // All stores lose the same record.
  'Accept a loss': damage('"value-7-"', 'bytes[at] ^= 1'),
};

/** What a section must have achieved, as a script that fails otherwise. */
export const AFTER: Readonly<Record<string, string>> = {
  Upgrades: `images=$(docker inspect -f 'LABEL build={{.Config.Labels.build}}' $(docker compose ps -q node) | uniq)
    test "$images" = "$(tail -n 1 Dockerfile)"`,
  'Who may use the API': `docker compose exec node aethel token list | grep 'no tokens'
    # The image's health check is no refused client.
    curl -sf -H "authorization: Bearer $(docker compose exec node aethel token show)" \\
      "$(docker compose port node 8000)/metrics" > ~/metrics
    [ -z "$(grep 'problem="unauthorized"} [1-9]' ~/metrics)" ]`,
  'Changing the cluster key': untilAll(
    `[ $(docker compose logs --index $i node | grep -c 'cluster keys have changed') = 3 ]`,
  ),
  'Add a node': 'docker compose exec --index 6 node aethel get hello | grep world',
  Alerts: `until curl -sf 127.0.0.1:9090/api/v1/query --data-urlencode 'query=sum(up{job="aethel"})' |
    jq -e '.data.result[0].value[1] == "${REPLICAS}"'; do sleep 1; done`,
  Salvage: untilAllHave(VALUES),
  'Accept a loss': untilAllHave(VALUES - 1),
};

function untilAll(check: string): string {
  return `for i in $(seq ${REPLICAS}); do until ${check}; do sleep 1; done; done`;
}

function untilAllHave(values: number): string {
  return untilAll(
    `[ $(docker compose exec --index $i node aethel list --prefix bulk/ | wc -l) = ${values} ]`,
  );
}

/** Changes every copy of a text in each store, and waits until the node says so. Both arguments are JavaScript. */
function damage(text: string, change: string): string {
  return `docker compose stop node
    docker compose run --rm -T --entrypoint node node -e '
      for (let slot = 0; slot < ${REPLICAS}; slot += 1) {
        const file = "/var/lib/aethel/slot-" + slot + "/store/data.mdb";
        const bytes = fs.readFileSync(file);
        assert(bytes.includes(${text}));
        for (let at; (at = bytes.indexOf(${text})) >= 0; ) ${change};
        fs.writeFileSync(file, bytes);
      }'
    docker compose start node
    until (docker compose exec node aethel doctor || true) | grep 'has lost records too'; do sleep 1; done`;
}
