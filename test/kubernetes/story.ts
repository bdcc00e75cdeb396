/**
 * What an operator does with the chart, on a real kubelet, while a client writes through the Service.
 * cluster.system.ts starts this program with the directory that holds the images.
 */
import { randomBytes } from 'node:crypto';
import { StatusResponse } from '../../node/http/schemas.ts';
import { audit } from '../secondday/audit.ts';
import { claim, serveSteps } from '../support/sandboxed.ts';
import { Writer } from '../secondday/writer.ts';
import { talk } from '../support/talk.ts';
import { NAMESPACE } from './api-server.ts';
import { CHART, helm, MANIFESTS } from './chart.ts';
import { Daemons } from './daemons.ts';
import { startMachine, ZONE } from './machine.ts';
import { Pods, type Pod } from './pods.ts';

/** Opens a connection for each write, so that the Service chooses a pod each time. */
class ServiceWriter extends Writer {
  override get headers(): Readonly<Record<string, string>> {
    return { ...super.headers, Connection: 'close' };
  }
}

const WRITES_PER_STEP = 20;
/** The claims are about errors, not about speed: on a busy machine, a write took more than 5 s. */
const QUORUM_WAIT_MS = 30_000;

const [directory = ''] = process.argv.slice(2);
// Nothing is aborted here: on Ctrl-C, the whole sandbox is killed.
const { signal } = new AbortController();
const daemons = new Daemons(directory);
const { kubectl, kubeconfig, ctr } = await startMachine(daemons);
const pods = new Pods(kubeconfig, daemons.at('cache'));
const urls: string[] = [];
const writer = new ServiceWriter(urls, 'majority', { quorumWaitMs: QUORUM_WAIT_MS });

await install().catch(async (cause: unknown) => {
  throw new Error(await diagnose(), { cause });
});
const identities = await identitiesNow();
await serveSteps(
  { hardening, scaling, rollingUpdate, eviction, killAll, newToken, backup, plainManifests },
  diagnose,
);

async function diagnose(): Promise<string> {
  const events = await kubectl(['get', 'pods,events']).catch(String);
  const logs = await kubectl(['logs', '--selector=app.kubernetes.io/name=aethel', '--prefix']).catch(String);
  return `${events}\n${logs}`;
}

async function install(): Promise<void> {
  writer.token = randomBytes(32).toString('hex');
  const stringData = { 'cluster.key': randomBytes(32).toString('hex'), 'api.token': writer.token };
  await kubectl(['create'], [{ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'aethel' }, stringData }]);
  await helm('install', 'aethel', CHART, `--kubeconfig=${kubeconfig}`);
  await settle(3);
}

async function hardening(): Promise<void> {
  const script = `id -u; touch /app/x 2>&1 | grep -o Read-only; grep ^CapBnd /proc/1/status | cut -f2
    stat -Lc '%a %u:%g' /run/aethel/cluster.key; echo "$AETHEL_ZONE"`;
  const [user, root, capabilities, key, zone] = (await inPod(script)).split('\n');
  claim(
    'the node runs as 1000, read-only, without capabilities',
    [user, root, Number(capabilities)],
    ['1000', 'Read-only', 0],
  );
  claim('only its group reads the cluster key', key, '440 0:1000');
  claim('it gets the zone of its machine', zone, ZONE);
  claim('reads need the token', (await talk(`${pods.now[0]?.url}/api/lattice/state`)).status, 401);
  const checked = JSON.parse(await inPod('aethel config check --json')) as { readonly warnings: unknown };
  claim('its settings cause no warning', checked.warnings, []);
}

async function scaling(): Promise<void> {
  for (const replicas of [5, 3]) {
    await during(async () => {
      await helm('upgrade', 'aethel', CHART, `--kubeconfig=${kubeconfig}`, `--set=replicas=${replicas}`);
      await settle(replicas);
    }, 'no write fails');
  }
}

/** The change also lets Kubernetes inject the variables of Services. */
async function rollingUpdate(): Promise<void> {
  const from = pods.history.length;
  const old = pods.now;
  await during(async () => {
    await kubectl([
      'patch',
      'statefulset/aethel',
      '--patch={"spec":{"template":{"spec":{"enableServiceLinks":true}}}}',
    ]);
    await settle(3, old);
  }, 'no write fails');
  const history = pods.history.slice(from);
  const ended = new Map(
    history.flat().flatMap(({ name, exitCode }) => (exitCode === null ? [] : [[name, exitCode] as const])),
  );
  claim('the pods stop from the last to the first', [...ended.keys()], ['aethel-2', 'aethel-1', 'aethel-0']);
  claim('each ends on SIGTERM with exit code 0', [...ended.values()], [0, 0, 0]);
  const serving = history.map((all) => all.filter(({ isServing }) => isServing).length);
  claim('two pods serve at all times', Math.min(...serving), 2);
  const injected = await inPod('echo "$AETHEL_SERVICE_HOST $AETHEL_PORT"');
  const { hostname, host } = new URL(urls[0] ?? '');
  claim('the nodes run with AETHEL_SERVICE_HOST and AETHEL_PORT', injected, `${hostname} tcp://${host}`);
  claim(
    'the kubelet leaves identity.key closed',
    await inPod('stat -c %a $AETHEL_STATE_DIR/identity.key'),
    '600',
  );
}

async function eviction(): Promise<void> {
  const evict = (name: string): Promise<string> => {
    const body = daemons.write('eviction.json', {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name },
    });
    return kubectl(['create', `--raw=/api/v1/namespaces/${NAMESPACE}/pods/${name}/eviction`, '-f', body]);
  };
  const old = pods.now.slice(0, 1);
  await during(async () => {
    await evict('aethel-0');
    const second = await evict('aethel-1').then(() => 'it was accepted', String);
    claim('the second is refused', second.includes('disruption budget') ? null : second);
    await settle(3, old);
  }, 'no write fails');
}

async function killAll(): Promise<void> {
  const logs = await kubectl(['logs', '--selector=app.kubernetes.io/name=aethel', '--tail=-1']);
  const refusals = logs.match(/from (a stranger|an unauthenticated client).{0,80}/g);
  claim('no node has taken anybody for a stranger', refusals, null);
  claim(
    'no probe has restarted a node so far',
    pods.history.flat().filter(({ restarts }) => restarts > 0),
    [],
  );
  await during(async () => {
    const ids = await kubectl(['get', 'pods', '--output=jsonpath={..containerStatuses[0].containerID}']);
    const kill = (id: string): Promise<string> =>
      ctr('tasks', 'kill', '--signal=9', id.replace('containerd://', ''));
    await Promise.all(ids.split(' ').map(kill));
    await daemons.until('all nodes are restarted', () => pods.now.every(({ restarts }) => restarts === 1));
    await settle(3);
  });
}

async function newToken(): Promise<void> {
  const before = pods.now;
  writer.token = randomBytes(32).toString('hex');
  await kubectl([
    'patch',
    'secret/aethel',
    `--patch=${JSON.stringify({ stringData: { 'api.token': writer.token } })}`,
  ]);
  await settle(3);
  claim('the nodes accept it without a restart', pods.now, before);
}

async function backup(): Promise<void> {
  const script = `set -e; { aethel put greeting hello; aethel backup - >/tmp/backup; aethel del greeting
    aethel restore - --cluster </tmp/backup; } >&2; aethel get greeting`;
  claim('the deleted key is back', await inPod(script), 'hello');
}

async function plainManifests(): Promise<void> {
  await during(async () => {
    await helm('uninstall', 'aethel', `--kubeconfig=${kubeconfig}`);
    await daemons.until('all pods are gone', () => pods.now.length === 0);
    await kubectl(['apply', '-f', MANIFESTS]);
    await settle(3);
  });
  claim('each pod still has its first identity', await identitiesNow(), identities);
}

/** Waits until so many pods serve, none of them an old one, and each counts the others and reaches them over P2P. */
async function settle(replicas: number, old: readonly Pod[] = []): Promise<void> {
  const isNew = ({ uid }: Pod): boolean => old.every((pod) => pod.uid !== uid);
  await daemons.until(
    `${replicas} pods serve`,
    () => pods.now.length === replicas && pods.now.every((pod) => pod.isServing && isNew(pod)),
  );
  // The members of removed pods keep counting, so only the reachable members are compared.
  await daemons.until(`${replicas} nodes are linked`, async () =>
    (await statuses()).every(
      ({ peer_count, members }) =>
        peer_count === replicas - 1 &&
        members !== undefined &&
        members.counted - members.absent_count === replicas,
    ),
  );
  urls[0] = `http://${await kubectl(['get', 'service/aethel', '--output=jsonpath={.spec.clusterIP}'])}:8000`;
  await daemons.until('the Service answers', async () => (await talk(`${urls[0]}/ready`)).status === 200);
}

/** The client writes before, during and after the action. Then every pod must have all that was ever acknowledged. */
async function during(action: () => Promise<void>, promise?: 'no write fails'): Promise<void> {
  const someWrites = (): Promise<void> => {
    const goal = writer.acknowledged.size + WRITES_PER_STEP;
    return daemons.until('writes succeed', () => writer.acknowledged.size >= goal);
  };
  const failuresBefore = writer.failures.length;
  writer.start();
  await someWrites();
  await action();
  await someWrites();
  await writer.pause();
  if (promise !== undefined)
    claim('no write with w=majority fails', writer.failures.slice(failuresBefore), []);
  const wrong = await audit(
    pods.now.map(({ url }) => url),
    writer.acknowledged,
    signal,
    writer.headers,
  );
  claim(`every pod has the ${writer.acknowledged.size} acknowledged writes`, wrong);
}

function statuses(): Promise<readonly StatusResponse[]> {
  const statusOf = async ({ url }: Pod): Promise<StatusResponse> =>
    StatusResponse.parse(
      (await talk(`${url}/api/lattice/p2p/status`, 'GET', undefined, writer.headers)).body,
    );
  return Promise.all(pods.now.map(statusOf));
}

async function identitiesNow(): Promise<readonly string[]> {
  return (await statuses()).map(({ peer_id }) => peer_id);
}

function inPod(script: string): Promise<string> {
  return kubectl(['exec', 'aethel-0', '--', 'bash', '-c', script]);
}
