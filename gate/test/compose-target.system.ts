/** The slots and the restart policy of docker-compose.yml must not mislead the lab. */
import { HttpNodeClient } from '../cluster/client.ts';
import { startContainerCluster } from '../cluster/containers/cluster.ts';
import type { ContainerCluster } from '../cluster/containers/cluster.ts';
import type { Death } from '../../chaos/core/cluster.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { createRunId } from '../../chaos/core/run/run-directory.ts';
import type { LatticeNode, LatticeOptions } from '../cluster/cluster.ts';

it('keeps each name with its identity, although all slots are free', async () => {
  await withCluster({ nodes: 2 }, async (cluster) => {
    const nodes = [...cluster.nodes];
    const before = await Promise.all(nodes.map(identityOf));
    // A replica without a number would take the slot that was written last: in one of these orders, the wrong one.
    for (const order of [nodes, nodes.toReversed()]) {
      for (const node of nodes) await node.kill();
      for (const node of order) await node.start();
      expect(await Promise.all(nodes.map(identityOf))).toEqual(before);
    }
    await nodes[0]?.kill();
    expect(before).not.toContain(await identityOf(await cluster.grow()));
  });
});

it('reports an exit that the restart policy undoes, and no kill', async () => {
  const deaths: Death[] = [];
  await withCluster(
    { nodes: 2, onDeath: (death) => deaths.push(death) },
    async ({ nodes: [killed, crashed] }) => {
      await killed?.kill();
      await crashed?.runInside('kill -KILL -1');
      const isBack = async (): Promise<true | null> =>
        (deaths.length > 0 && crashed?.state === 'running') || null;
      expect(await poll(isBack, { everyMs: 50, budgetMs: 30_000 })).toBe(true);
      expect(deaths).toMatchObject([{ node: 'node2', exitCode: 137 }]);
      expect(await killed?.readStatus()).toMatchObject({ state: 'stopped' });
    },
  );
});

it('tells why the nodes do not start, although their restart policy keeps trying', async () => {
  const starting = withCluster({ nodes: 2, env: { AETHEL_ZONE: 'no zone!' } }, async () => undefined);
  await expect(starting).rejects.toMatchObject({
    name: 'NodeStartError',
    detail: expect.stringMatching(/AETHEL_ZONE/),
  });
});

async function identityOf(node: LatticeNode): Promise<string> {
  const client = new HttpNodeClient(() => node.url, null, { timeoutMs: 20_000 });
  return (await client.fetchStatus().finally(() => client.close())).peer_id;
}

async function withCluster(
  options: Omit<LatticeOptions, 'runId'>,
  use: (cluster: ContainerCluster) => Promise<void>,
): Promise<void> {
  const cluster = await startContainerCluster({ ...options, runId: createRunId() });
  try {
    await use(cluster);
  } finally {
    expect((await cluster.close()).leftovers).toEqual([]);
  }
}
