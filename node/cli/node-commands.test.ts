/** `aethel members` against the real routes of a node whose status the test decides. */
import { apiServer } from '../../test/support/api-server.ts';
import { FakeLattice } from '../../test/support/fake-lattice.ts';
import type { NodeStatus } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { CommandContext } from './command.ts';
import { NodeClient } from './node-client.ts';
import { NODE_COMMANDS } from './node-commands.ts';

const createIds = (prefix: string, count: number): NodeId[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}` as NodeId);

it.each([3, 100])('members names all of %i absent members that the node has never met', async (count) => {
  const ids = createIds('old', count);
  const absent = ids.map((id) => ({ id, silentMs: 1, lastSeenAtMs: null }));
  const rows = await listMembers({ absent, countedIds: ids });

  expect(ids.map((id) => rows.get(id))).toEqual(ids.map(() => 'yes'));
});

it('members names the members of a large cluster with which the node has no link', async () => {
  const ids = createIds('passive', 20);
  const rows = await listMembers({ absent: [], countedIds: ids });

  expect(ids.map((id) => rows.get(id))).toEqual(ids.map(() => 'yes'));
});

it('members does not claim that a peer counts which is no member', async () => {
  const { peers } = new FakeLattice().getStatus();
  const rows = await listMembers({ absent: [], countedIds: [] });

  expect(peers.length).toBeGreaterThan(0);
  expect(peers.map(({ peerId }) => rows.get(peerId))).toEqual(peers.map(() => 'no'));
});

/** Returns the column COUNTS by peer id. */
async function listMembers(members: Partial<NodeStatus['members']>): Promise<ReadonlyMap<string, string>> {
  const api = new FakeLattice();
  const status = api.getStatus();
  api.getStatus = () => ({ ...status, members: { ...status.members, ...members } });
  const server = apiServer({ api }, { drainMs: 50 });
  const client = new NodeClient(`http://127.0.0.1:${await server.listen()}`, null);

  let output = '';
  const call: Partial<CommandContext> = {
    createClient: () => client,
    printResult: (text) => {
      output = text;
    },
  };
  try {
    await NODE_COMMANDS.find(({ name }) => name === 'members')?.run(call as CommandContext);
  } finally {
    await server.close();
  }

  const rows = output.split('\n').map((line) => line.split(/ {2,}/));
  return new Map(rows.map((cells) => [cells[0] ?? '', cells[5] ?? '']));
}
