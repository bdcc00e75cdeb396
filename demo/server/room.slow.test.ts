import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { splitNodesBySite, TOUR_STEPS, type SpendingView } from '../room/model.ts';
import { listActiveFaults } from '../room/reducer.ts';
import { determineSituation } from '../room/situation.ts';
import { verifyPack } from '../../chaos/pack/verification.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { attachFaultInjector, type InjectableCluster } from '../../gate/faults/injector.ts';
import { openCluster } from '../../gate/cluster/open.ts';
import { SPARE_ACCOUNT } from '../../gate/workloads/ledger/payers.ts';
import { PaymentMeter } from '../../gate/workloads/ledger/payment-measures.ts';
import { LATTICE } from '../../gate/plugin/target.ts';
import { Room } from './room.ts';
import { RoomRefusal } from './server.ts';
import { SessionRunner } from './session-runner.ts';

const BUDGET_MS = 60_000;

describe('the control room on real nodes', () => {
  let cluster: InjectableCluster;
  let sessions: SessionRunner;
  let room: Room;
  let running: Promise<void>;
  const ended = new AbortController();

  beforeAll(async () => {
    const processCluster = await openCluster('processes', {
      nodes: 5,
      zones: ['a', 'b'],
      runId: `room-${randomBytes(4).toString('hex')}`,
    });
    cluster = attachFaultInjector(processCluster);
    sessions = new SessionRunner(cluster, new EventTarget());
    room = new Room({ cluster, sessions }, () => undefined, {
      pace: { readingTimeMs: 0, paymentsPerStep: 10 },
    });
    running = room.run(ended.signal);
    await room.firstSessionReady;
    await seen(() => room.view.cluster.nodes.every(({ said }) => said?.mode === 'P2P'));
  }, 3 * BUDGET_MS);
  afterAll(async () => {
    ended.abort();
    await running;
    expect((await cluster.close()).leftovers).toEqual([]);
  }, BUDGET_MS);

  it('shows the zone that each node names', () => {
    expect(room.view.cluster.nodes.map(({ zone }) => zone)).toEqual(['a', 'b', null, null, null]);
  });

  it(
    'plays the tour to its end, each step judged, and leaves nothing broken',
    async () => {
      await room.execute({ do: 'tour' });
      await expect(room.execute({ do: 'tour' })).rejects.toThrow(RoomRefusal);
      await seen(() => room.view.tour?.running === false, 3 * BUDGET_MS);
      expect(room.view.tour?.steps).toMatchObject(TOUR_STEPS.map((name) => ({ name, state: 'pass' })));
      await seen(() => room.view.books?.isClosed === false);
      expect(listActiveFaults(room.view)).toEqual([]);
      expect(cluster.nodes.every(({ state }) => state === 'running')).toBe(true);
    },
    4 * BUDGET_MS,
  );

  it('leaves a pack of the connected drill without a loss, and one of the cut-off drill with losses', async () => {
    expect(room.view.evidencePacks).toMatchObject([{ siteLoss: 'connected' }, { siteLoss: 'destroyed' }]);

    const packs = await Promise.all(room.evidencePackPaths.map((pack) => verifyPack(pack, null, LATTICE)));
    const runs = packs.flatMap((pack) => pack.runs);
    const takeovers = runs.map(({ checks }) => checks.find(({ checker }) => checker === 'takeover')?.detail);
    expect(runs.map(({ results }) => results.verdict)).toEqual(['pass', 'pass']);
    expect(takeovers).toEqual([expect.stringMatching(/lost: 0$/), expect.stringMatching(/lost: [1-9]\d*$/)]);
  });

  it('counts the same settled payments in the caption, in the chart and in the pack', () => {
    const settledCount = room.view.closedSession?.books?.measures?.settledCount;
    const meter = new PaymentMeter();
    const history = execFileSync('tar', ['-xzOf', room.evidencePackPaths.at(-1) ?? '', 'history.jsonl'], {
      encoding: 'utf8',
      maxBuffer: Infinity,
    });
    for (const line of history.trim().split('\n')) meter.add(JSON.parse(line));

    expect(room.view.tour?.steps.at(-1)?.detail).toEqual({ type: 'audited', transfers: settledCount });
    expect(settledCount).toBe(meter.measure().total.settledCount);
  });

  it(
    "keeps the tour's figures and packs when the next, unused session closes by itself",
    async () => {
      const evidencePackPaths = [...room.evidencePackPaths];
      const { closedSession, tour, evidencePacks } = room.view;
      Object.assign(sessions.current ?? {}, { openedAt: -Infinity });
      await seen(() => room.view.log.some(({ fact }) => fact.type === 'renewed'));
      await seen(() => room.view.books?.isClosed === false);
      await room.execute({ do: 'audit' });

      expect(room.evidencePackPaths).toEqual(evidencePackPaths);
      expect(room.view).toMatchObject({ closedSession, tour, evidencePacks });
    },
    3 * BUDGET_MS,
  );

  it(
    'refuses Zeca in the south in every cut, and no longer once it says that all is well',
    async () => {
      const south = () => ['south-1', 'south-2'].map((name) => sessions.current?.payers.reports.get(name));
      const isKnownAt = (site: string): boolean =>
        south().every((report) =>
          report?.accounts.some(({ name, shares }) => name === SPARE_ACCOUNT && shares[site]),
        );
      const cutAndHeal = async (): Promise<void> => {
        await room.execute({ do: 'partition', groups: splitNodesBySite(room.view), lung: 'both' });
        expect(await spend('far')).toEqual(['funds-unreachable']);
        await seen(() => south().every((report) => report?.sites.some(({ frozen }) => frozen)));
        await seen(() => room.view.books?.isFrozen === true);
        await room.execute({ do: 'heal-all' });
        await seen(() => situation() === 'well');
      };
      await seen(() => isKnownAt('north'));
      await cutAndHeal();
      // The south asked for his money in the cut, and gets it now.
      await seen(() => isKnownAt('south'));
      await cutAndHeal();
      expect(await spend('far')).toEqual(['settled']);
    },
    2 * BUDGET_MS,
  );

  it(
    'leaves a cut in force when another one that holds the same link ends',
    async () => {
      await room.execute({ do: 'cut', nodes: ['node1'], lung: 'p2p' });
      await room.execute({ do: 'cut', nodes: ['node2'], lung: 'p2p' });
      await expect(room.execute({ do: 'cut', nodes: ['node2'], lung: 'p2p' })).rejects.toThrow(RoomRefusal);
      await seen(() => mode('node1') === 'HTTP' && mode('node2') === 'HTTP');
      await room.execute({ do: 'heal', fault: listActiveFaults(room.view)[1]?.id ?? 0 });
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
      expect(listActiveFaults(room.view)).toEqual([]);
    },
    BUDGET_MS,
  );

  it(
    'makes a conflict that every node shows alike, and settles it',
    async () => {
      await room.execute({ do: 'conflict' });
      expect(room.view.conflict?.siblings).toHaveLength(1);
      expect(room.view.conflict?.agreeing).toEqual(['node1', 'node2', 'node3', 'node4', 'node5']);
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
    'shows the size of an outage, which no checker blames on a site without a quorum',
    async () => {
      for (const node of ['node1', 'node2']) await room.execute({ do: 'kill', node });
      await seen(() => (room.view.books?.sites[0]?.waiting ?? 0) > 40);
      expect(room.view.books?.sites.map(({ isPaying }) => isPaying)).toEqual([false, true]);
      expect(room.view.books?.sites[0]?.longestPauseMs).toBeGreaterThan(2_000);
      await room.execute({ do: 'audit' });
      const { runs } = await verifyPack(room.evidencePackPaths.at(-1) ?? '', null, LATTICE);
      expect(runs.flatMap(({ checks }) => checks.filter(({ verdict }) => verdict === 'fail'))).toEqual([]);
      expect(listActiveFaults(room.view)).toEqual([]);
    },
    3 * BUDGET_MS,
  );

  function situation(): string | null {
    return room.view.books && determineSituation(room.view, room.view.books).type;
  }

  async function spend(kind: SpendingView['kind']): Promise<readonly string[] | undefined> {
    await room.execute({ do: 'spend', kind });
    await seen(() => room.view.zeca?.isOver === true);
    return room.view.zeca?.attempts.map(({ outcome }) => outcome);
  }

  function mode(name: string): string | undefined {
    return room.view.cluster.nodes.find((node) => node.name === name)?.said?.mode;
  }

  async function seen(holds: () => boolean, budgetMs = BUDGET_MS): Promise<void> {
    const found = await poll(async () => (holds() ? true : null), { everyMs: 50, budgetMs });
    if (found === null)
      throw new Error(`not so within ${budgetMs} ms: ${JSON.stringify(room.view.log.slice(-8))}`);
  }
});
