/** Signed notes of a real node: what they say is true, and an honest node never contradicts itself. */
import { startProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import type { ProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import { HttpNodeClient } from '../../gate/cluster/client.ts';
import { LogResponse, StateResponse } from '../http/schemas.ts';
import { areContradictory, extractClaimFromNote } from '../protocol/state/log/contradiction.ts';
import { readStateNote, type StateNote } from '../protocol/state/proof/state-note.ts';
import { verifyCheckpoints } from '../../scripts/checkpoints.ts';

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await startProcessCluster({
    nodes: 1,
    runId: `notes-${process.pid}`,
    env: { AETHEL_API_INSECURE: 'true' },
  });
}, 120_000);

afterAll(async () => {
  expect((await cluster.close()).leftovers).toEqual([]);
});

it('a node signs its root and the end of its log, over a restart too', async () => {
  const [node] = cluster.nodes;
  if (node === undefined) throw new Error('one node');
  const client = new HttpNodeClient(() => node.url, null, { timeoutMs: 5_000 });
  const notes: StateNote[] = [];
  const written = async (key: string): Promise<void> => {
    expect(await client.put(key, 1)).toMatchObject({ outcome: 'ok' });
    notes.push(await noteOf(node.url));
  };
  await written('a');
  await written('b');
  await node.kill();
  await node.start();
  expect((await noteOf(node.url)).log).toBeNull();
  await written('c');
  client.close();
  const sequences = notes.map(({ log }) => log?.sequence ?? 0);
  expect(sequences).toEqual(sequences.toSorted((a, b) => a - b));
  expect(new Set(sequences).size).toBe(3);
  const stories = notes.flatMap((note) => extractClaimFromNote(note) ?? []);
  expect(stories.some((one) => stories.some((other) => areContradictory(one, other)))).toBe(false);
}, 120_000);

it('a node proves after a kill that its log goes on, and has a write', async () => {
  const [node] = cluster.nodes;
  if (node === undefined) throw new Error('one node');
  const client = new HttpNodeClient(() => node.url, null, { timeoutMs: 5_000 });
  const get = async (path: string) => (await fetch(`${node.url}/api/lattice/${path}`)).json();
  for (let i = 0; i < 70; i += 1) expect(await client.put('logged', i)).toMatchObject({ outcome: 'ok' });
  const old = LogResponse.parse(await get('log'));
  await node.kill();
  await node.start();
  expect(await get('log')).toEqual(old);
  expect(await client.put('logged', 'last')).toMatchObject({ outcome: 'ok' });
  client.close();
  const sequence = (await noteOf(node.url)).log?.sequence;
  const { proof } = (await get('state/logged?proof=1')) as { proof: unknown };
  const now = await get(`log?from=${old.size}&sequence=${sequence}`);
  expect(now).toMatchObject({ size: old.size + 1, inclusion: { index: old.size } });
  expect(verifyCheckpoints([old, now], [proof], null)).toMatchObject({ ok: true, hasContradiction: false });
  expect(verifyCheckpoints([old], [proof], null).ok).toBe(false);
  expect(await get(`log?size=${old.size}`)).toEqual(old);
  for (const query of [`size=${old.size + 2}`, `from=${old.size + 2}`, 'sequence=1'])
    expect(await get(`log?${query}`)).toMatchObject({ status: 404, size: old.size + 1, size_min: 1 });
}, 120_000);

async function noteOf(url: string): Promise<StateNote> {
  const answer = await fetch(`${url}/api/lattice/state?note=1`);
  const state = StateResponse.parse(await answer.json());
  const note = readStateNote(state.note ?? '');
  expect(note).toMatchObject({ peerId: state.peer_id, root: state.merkle_root, size: state.state_size });
  return note;
}
