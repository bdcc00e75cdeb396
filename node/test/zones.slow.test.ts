/** Zones on real processes: two nodes in Lisbon, one in Porto, and one without a zone. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { poll } from '../../chaos/core/util/poll.ts';
import { startProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import type { ProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import { LatticeClient } from '../../client/index.ts';
import { StatusResponse } from '../http/schemas.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const MAIN = process.env['BUILT_NODE'] ?? '';
const PATIENCE = { everyMs: 100, budgetMs: 60_000 };

let cluster: ProcessCluster;
beforeAll(async () => {
  const zones = ['lisbon', 'lisbon', 'porto'];
  cluster = await startProcessCluster({
    nodes: 3,
    zones,
    main: MAIN,
    runId: `zones-${process.pid}`,
    env: { AETHEL_API_INSECURE: 'true' },
  });
  await cluster.grow();
}, 120_000);
afterAll(async () => {
  expect((await cluster.close()).leftovers).toEqual([]);
});

it('answers w=zones:2 only with a copy in a second zone, and says which zone is missing', async () => {
  const [lisbon, , porto] = cluster.nodes;
  if (lisbon === undefined || porto === undefined) throw new Error('four nodes');
  const put = (key: string, query: string): ReturnType<typeof talk> =>
    talk(`${keyUrl(lisbon.url, key)}?${query}`, 'PUT', { value: 1 });
  const both = (inPorto: number): object => [
    { name: 'lisbon', counted: 2, reachable: 2 },
    { name: 'porto', counted: 1, reachable: inPorto },
  ];
  await zonesBecome(lisbon.url, both(1));
  expect(await aethel(lisbon.url, 'members')).toMatch(/\(this node\).* lisbon$/m);
  expect(await aethel(lisbon.url, 'status')).toMatch(/^in zone +porto: \d of 1 members reachable$/m);
  const three = await put('three', 'w=zones:3');
  expect(three).toMatchObject({ status: 503, body: { detail: expect.stringContaining('knows only 2') } });

  // Three of four members run, so a majority would be there.
  await porto.kill();
  await zonesBecome(lisbon.url, both(0));
  expect(await put('refused', 'w=zones:2')).toMatchObject({
    status: 503,
    body: { type: 'urn:aethel:problem:too-few-zones', accepted: false, unreachable_zones: ['porto'] },
  });
  expect((await talk(keyUrl(lisbon.url, 'refused'))).status).toBe(404);

  await porto.start();
  await zonesBecome(lisbon.url, both(1));
  const client = new LatticeClient({ endpoints: lisbon.url, callMs: PATIENCE.budgetMs });
  await client.put('last', 1, { w: 'zones:2', timeoutMs: 30_000 });
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  await porto.start();
  expect((await talk(keyUrl(porto.url, 'last'))).status).toBe(200);
}, 300_000);

async function zonesBecome(url: string, zones: object): Promise<void> {
  let seen: unknown;
  await poll(async () => {
    seen = (await statusOf(url)).members?.zones;
    return JSON.stringify(seen) === JSON.stringify(zones) ? true : null;
  }, PATIENCE);
  expect(seen).toEqual(zones);
}

async function statusOf(url: string): Promise<StatusResponse> {
  return StatusResponse.parse((await talk(`${url}/api/lattice/p2p/status`)).body);
}

async function aethel(url: string, command: string): Promise<string> {
  const words = [MAIN, command, '--at', url];
  return (await promisify(execFile)(process.execPath, words, { cwd: cluster.directory })).stdout;
}
