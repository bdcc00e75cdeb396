import { randomBytes } from 'node:crypto';
import type { RoomEvent } from '../room/model.ts';
import { faultsInForce } from '../room/reduce.ts';
import { History } from '../../chaos/core/history/history.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import { openCluster } from '../../chaos/lattice/cluster/open.ts';
import { Ledger } from '../../chaos/lattice/ledger/sites.ts';
import type { Audit } from './audit.ts';
import type { FaultEvidence } from './faults.ts';
import { layoutOf } from './layout.ts';
import { ISSUED } from './payers.ts';
import { Room } from './room.ts';
import { RoomRefusal } from './server.ts';

const BUDGET_MS = 60_000;

describe('the control room on real nodes', () => {
  let cluster: RealCluster;
  let ledger: Ledger;
  let room: Room;
  let running: Promise<void>;
  const ended = new AbortController();
  const events: RoomEvent[] = [];

  beforeAll(async () => {
    cluster = await openCluster('processes', {
      nodes: 4,
      zones: ['a', 'b'],
      runId: `room-${randomBytes(4).toString('hex')}`,
    });
    const layout = layoutOf(
      cluster.nodes.map(({ name }) => name),
      [],
    );
    ledger = await Ledger.start({ cluster, sites: layout.sites, issued: ISSUED });
    room = new Room({ cluster, ledger, layout, history: new History(null) }, (event) => events.push(event), {
      pace: { readMs: 0, transfers: 10 },
    });
    running = room.run(ended.signal);
    await seen(() => room.view.cluster.nodes.every(({ said }) => said?.mode === 'P2P'));
  }, 3 * BUDGET_MS);
  afterAll(async () => {
    ended.abort();
    await running;
    await ledger.close();
    expect((await cluster.close()).leftovers).toEqual([]);
  }, BUDGET_MS);

  it('shows the zone that each node names', () => {
    expect(room.view.cluster.nodes.map(({ zone }) => zone)).toEqual(['a', 'b', null, null]);
  });

  it(
    'plays the tour to its end, each step judged, and leaves nothing broken',
    async () => {
      await room.execute({ do: 'tour' });
      await expect(room.execute({ do: 'tour' })).rejects.toThrow(RoomRefusal);
      await seen(() => room.view.tour?.running === false, 3 * BUDGET_MS);
      const states = Object.fromEntries(
        (room.view.tour?.steps ?? []).map(({ name, state }) => [name, state]),
      );
      expect(states).toMatchObject({
        cutP2p: 'pass',
        cutHttp: 'pass',
        kill: 'pass',
        split: 'pass',
        twice: 'pass',
        heal: 'pass',
        audit: 'pass',
      });
      expect(room.view.twice?.attempts.map(({ outcome }) => outcome)).toEqual([
        'settled',
        'funds-unreachable',
      ]);
      expect(faultsInForce(room.view)).toEqual([]);
      expect(cluster.nodes.every(({ state }) => state === 'running')).toBe(true);
    },
    4 * BUDGET_MS,
  );

  it(
    'leaves a cut in force when another one that holds the same link ends',
    async () => {
      await room.execute({ do: 'cut', nodes: ['node1'], lung: 'p2p' });
      await room.execute({ do: 'cut', nodes: ['node2'], lung: 'p2p' });
      await expect(room.execute({ do: 'cut', nodes: ['node2'], lung: 'p2p' })).rejects.toThrow(RoomRefusal);
      await seen(() => mode('node1') === 'HTTP' && mode('node2') === 'HTTP');
      await room.execute({ do: 'heal', fault: faultsInForce(room.view)[1]?.id ?? 0 });
      await seen(() => mode('node2') === 'P2P' && mode('node1') === 'HTTP');
      const links = room.view.cluster.nodes[0]?.said?.links ?? [];
      expect(links.every(({ p2p }) => p2p !== 'alive')).toBe(true);
      await room.execute({ do: 'heal-all' });
      await seen(() => mode('node1') === 'P2P');
    },
    2 * BUDGET_MS,
  );

  it(
    'freezes a node, and restarts it whatever keeps it down',
    async () => {
      await room.execute({ do: 'freeze', node: 'node3' });
      await expect(room.execute({ do: 'freeze', node: 'node3' })).rejects.toThrow(/frozen/);
      await seen(() => room.view.cluster.nodes[2]?.reach === 'down');
      await room.execute({ do: 'restart', node: 'node3' });
      await seen(() => room.view.cluster.nodes[2]?.reach === 'up' && mode('node3') === 'P2P');
      expect(faultsInForce(room.view)).toEqual([]);
    },
    BUDGET_MS,
  );

  it(
    'makes a conflict that every node shows alike, and settles it',
    async () => {
      await room.execute({ do: 'conflict' });
      expect(room.view.conflict?.siblings).toHaveLength(1);
      expect(room.view.conflict?.agreeing).toEqual(['node1', 'node2', 'node3', 'node4']);
      await room.execute({ do: 'settle' });
      expect(room.view.conflict).toMatchObject({ settled: true, siblings: [] });
      await expect(room.execute({ do: 'settle' })).rejects.toThrow(RoomRefusal);
    },
    BUDGET_MS,
  );

  it('refuses what names nobody, or a node on both sides', async () => {
    await expect(room.execute({ do: 'kill', node: 'node9' })).rejects.toThrow(RoomRefusal);
    await expect(room.execute({ do: 'write', node: 'node9', key: 'k', value: 'v' })).rejects.toThrow(
      RoomRefusal,
    );
    await expect(room.execute({ do: 'heal', fault: 99 })).rejects.toThrow(RoomRefusal);
    await expect(
      room.execute({ do: 'partition', groups: [['node1'], ['node1']], lung: 'both' }),
    ).rejects.toThrow(RoomRefusal);
  });

  it(
    'gathers evidence: every fault with its proof, an audit that allows for a visitor, signed roots',
    async () => {
      const visit = { id: 'north.visit', from: 'Aurora', to: 'Serra', amount: 1 };
      expect((await ledger.processes[0]?.pay(visit, 30_000))?.outcome).toBe('settled');
      const evidence = JSON.parse(JSON.stringify(await room.evidence())) as {
        readonly faults: readonly { readonly id: number; readonly evidence: FaultEvidence }[];
        readonly history: readonly { readonly value: unknown }[];
        readonly audit: Audit;
        readonly genesis: { readonly sites: readonly unknown[] };
        readonly nodes: readonly { readonly root: { readonly signature: string } }[];
        readonly events: readonly unknown[];
      };
      expect(evidence.faults.length).toBeGreaterThanOrEqual(6);
      for (const { id, evidence: kept } of evidence.faults) {
        expect(kept.inForce?.checks.length).toBeGreaterThan(0);
        expect(evidence.history.map(({ value }) => value)).toContainEqual(
          expect.objectContaining({ id, phase: 'begun' }),
        );
      }
      expect(evidence.audit).toMatchObject({
        verdict: 'pass',
        replay: { output: expect.stringMatching(/^sound/m) },
      });
      expect(evidence.audit.compared?.settled).toBeGreaterThan(0);
      expect(evidence.genesis.sites).toHaveLength(2);
      expect(evidence.nodes.every(({ root }) => root.signature.length > 0)).toBe(true);
      expect(evidence.events.length).toBeGreaterThan(10);
    },
    BUDGET_MS,
  );

  function mode(name: string): string | undefined {
    return room.view.cluster.nodes.find((node) => node.name === name)?.said?.mode;
  }

  async function seen(holds: () => boolean, budgetMs = BUDGET_MS): Promise<void> {
    const found = await poll(async () => (holds() ? true : null), { everyMs: 50, budgetMs });
    if (found === null)
      throw new Error(`not so within ${budgetMs} ms: ${JSON.stringify(room.view.log.slice(-8))}`);
  }
});
