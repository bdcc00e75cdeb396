/** Members that lie, against three that do not: real processes, on both lungs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Arena, HONEST } from '../../gate/test/adversaries/arena.ts';
import { startProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import { deriveMemberKey } from '../lungs/http/member-protocol.ts';
import type { Digest } from '../protocol/ids.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { encodeSyncRequest } from '../protocol/sync/codec.ts';
import { testCommits, testIdentity, testRecord } from '../../test/support/records.ts';
import { HttpMember } from '../../test/support/http-member.ts';

const built = process.env['BUILT_NODE'];
const build = built === undefined ? {} : { main: built };
const author = testIdentity(98);

it('stamps that are ahead take nobody further than a minute, and win against no later write', async () => {
  await withLiar(async (arena, send) => {
    const [first] = arena.honest;
    const push = (key: string, aheadMs: number, sequence: number): Promise<void> => {
      const stamp = { wallMs: Date.now() + aheadMs, counter: 0 };
      return send([testRecord({ author, key, value: '"ahead"', sequence, stamp })]);
    };
    await push('ahead/70', 70_000, 1);
    await push('ahead/50', 50_000, 2);
    expect((await arena.get(first, 'ahead/70')).status).toBe(404);
    expect((await arena.get(first, 'ahead/50')).body['value']).toBe('ahead');
    expect((await arena.put(first, 'ahead/50')).status).toBe(200);
    for (const node of arena.honest)
      await arena.demand(
        'the later write wins',
        async () => (await arena.get(node, 'ahead/50')).body['value'] === 'ahead/50',
      );
  });
}, 90_000);

it('every member accuses the author of two commits with one sequence, although no dot comes twice', async () => {
  await withLiar(async (arena, send) => {
    await send(testCommits(author, [2], 'one/').flat().slice(0, 1));
    await send(testCommits(author, [2], 'other/').flat().slice(1));
    for (const node of arena.honest)
      await arena.untilLogged(node, `equivocation: ${author.id} signed its sequence 1 twice`);
  });
}, 90_000);

/** @param attack its `send` pushes records to the first node, as `author` */
async function withLiar(
  attack: (arena: Arena, send: (records: readonly SignedRecord[]) => Promise<void>) => Promise<void>,
): Promise<void> {
  const cluster = await startProcessCluster({
    ...build,
    runId: `liar-${process.pid}`,
    nodes: HONEST,
    env: { AETHEL_API_INSECURE: 'true' },
  });
  try {
    const arena = new Arena(cluster, null);
    await arena.fill();
    const key = Buffer.from(readFileSync(join(cluster.directory, 'cluster.key'), 'latin1'), 'hex');
    const liar = await HttpMember.meet(arena.honest[0].url, deriveMemberKey(key).psk, author);
    await attack(arena, async (records) => {
      const root = 'f'.repeat(64) as Digest;
      const message = encodeSyncRequest({ type: 'transfer', root, want: [], records });
      expect(await liar.send(liar.exchange(message))).toBe(200);
    });
    await arena.demandUnharmed();
  } finally {
    expect((await cluster.close()).leftovers).toEqual([]);
  }
}
