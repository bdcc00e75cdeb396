/**
 * Today's node beside that of the version before (test/versions): they work together while a cluster is upgraded node
 * by node. ADR 40 says what the older one cannot do over HTTP.
 */
import { freePorts } from '../../chaos/worlds/processes/free-ports.ts';
import { verifyDocument } from '../../node/protocol/state/proof-document.ts';
import { useClosables } from '../support/closables.ts';
import { environment, NodeProcess, until } from '../support/node-process.ts';
import { keyUrl, talk } from '../support/talk.ts';
import { previousNode } from '../versions/previous.ts';

const BUDGET_MS = 60_000;

interface Place {
  readonly http: number;
  readonly p2p: number;
}

const nodes = useClosables<NodeProcess>();
let previous = '';
beforeAll(() => {
  previous = previousNode();
});

it('upgrades a cluster node by node: all stay connected, and nothing is lost', async () => {
  const places = await placesOf(3);
  for (const place of places) begin(newNode(previous), place, places, 'true');
  await whole(places, 'P2P');
  const written: string[] = [];
  const write = async (key: string, at: Place | undefined, quorum: string): Promise<void> => {
    await until(async () => ((await put(at, key, quorum)) ? true : null), nodes, BUDGET_MS);
    written.push(key);
  };
  for (const [i, place] of places.entries()) await write(`old-${i}`, place, 'all');
  for (const [i, place] of places.entries()) {
    const node = nodes[i];
    if (node === undefined) throw new Error('three nodes');
    node.kill('SIGTERM');
    await node.ended(BUDGET_MS);
    await write(`away-${i}`, places[(i + 1) % 3], 'majority');
    node.program = new NodeProcess().program;
    begin(node, place, places, 'true');
    await whole(places, 'P2P');
    for (const [from, other] of places.entries()) await write(`mixed-${i}-${from}`, other, 'all');
  }
  for (const place of places)
    for (const key of written)
      expect([key, (await talk(keyUrl(urlOf(place), key))).status]).toEqual([key, 200]);
}, 240_000);

it('ends a value on time on old and new nodes alike, although its author was killed', async () => {
  const places = await placesOf(3);
  const [older, newer, author] = places;
  for (const place of places) begin(newNode(place === older ? previous : undefined), place, places, 'true');
  await whole(places, 'P2P');
  const write = async (key: string, ttlMs: number): Promise<true | null> => {
    const { status } = await talk(`${keyUrl(urlOf(author), key)}?w=all`, 'PUT', {
      value: key,
      ttl_ms: ttlMs,
    });
    return status < 300 ? true : null;
  };
  await until(async () => write('lasting', 3_600_000), nodes, BUDGET_MS);
  const writtenAt = Date.now();
  await until(async () => write('brief', 2_000), nodes, BUDGET_MS);
  await nodes[2]?.halt();

  const stateOf = async (place: Place | undefined): Promise<Record<string, unknown>> =>
    (await talk(`${urlOf(place)}/api/lattice/state?entries=1`)).body;
  const [old, now] = await until(
    async () => {
      const both = [await stateOf(older), await stateOf(newer)] as const;
      const isOver = both[1]['count'] === 1 && both[0]['merkle_root'] === both[1]['merkle_root'];
      return isOver ? both : null;
    },
    nodes,
    BUDGET_MS,
  );
  expect(Date.now() - writtenAt).toBeGreaterThanOrEqual(2_000);
  expect(old['entries']).toMatchObject([{ key: 'lasting', value: 'lasting' }]);
  expect(now['entries']).toMatchObject([
    { key: 'lasting', value: 'lasting', expires_at: expect.any(Number) },
  ]);
  const { body } = await talk(`${keyUrl(urlOf(newer), 'brief')}?proof=1`);
  expect(verifyDocument(body['proof'], null)).toMatchObject({
    ok: true,
    state: expect.not.stringMatching('value'),
  });
}, 240_000);

it('exchanges writes with an older node over HTTP alone, because that one asks', async () => {
  const places = await placesOf(2);
  const [older, newer] = places;
  begin(newNode(previous), older, places, 'false');
  begin(newNode(), newer, places, 'false');
  for (const [key, from, to] of [
    ['of-old', older, newer],
    ['of-new', newer, older],
  ] as const) {
    await until(async () => ((await put(from, key, '1')) ? true : null), nodes, BUDGET_MS);
    const arrived = async (): Promise<true | null> =>
      (await talk(keyUrl(urlOf(to), key))).status === 200 ? true : null;
    await until(arrived, nodes, BUDGET_MS);
  }
  await nodes[1]?.says('no member of this cluster answers there', BUDGET_MS);
}, 150_000);

function newNode(program?: string): NodeProcess {
  const node = new NodeProcess();
  if (program !== undefined) node.program = program;
  nodes.push(node);
  return node;
}

function begin(node: NodeProcess, place: Place | undefined, places: readonly Place[], isP2p: string): void {
  const others = places.filter((other) => other !== place);
  node.start(
    environment(place?.http ?? 0, {
      AETHEL_P2P_ENABLED: isP2p,
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${place?.p2p}`,
      AETHEL_P2P_BOOTSTRAP: others.map(({ p2p }) => `/ip4/127.0.0.1/tcp/${p2p}`).join(),
      AETHEL_LATTICE_NODES: others.map(urlOf).join(),
    }),
  );
}

/** Waits until each node reaches all others by this lung. */
async function whole(places: readonly Place[], mode: string): Promise<void> {
  const isWhole = async (place: Place): Promise<boolean> => {
    const { body } = await talk(`${urlOf(place)}/api/lattice/p2p/status`);
    return body['sync_mode'] === mode && body['peer_count'] === places.length - 1;
  };
  await until(
    async () => ((await Promise.all(places.map(isWhole))).every(Boolean) ? true : null),
    nodes,
    BUDGET_MS,
  );
}

async function put(place: Place | undefined, key: string, quorum: string): Promise<boolean> {
  const { status } = await talk(`${keyUrl(urlOf(place), key)}?w=${quorum}`, 'PUT', { value: key });
  return status === 200 || status === 201;
}

function urlOf(place: Place | undefined): string {
  return `http://127.0.0.1:${place?.http}`;
}

async function placesOf(count: number): Promise<readonly Place[]> {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, i) => ({ http: ports[2 * i] ?? 0, p2p: ports[2 * i + 1] ?? 0 }));
}
