/** The room, its faults and its tour when commands come at a bad moment. The nodes and faults are stand-ins. */
import type { FaultSpec } from '../../chaos/core/fault-spec.ts';
import type { DrillView, LedgerView, RoomEvent, RoomView, TourStepName } from '../room/model.ts';
import { TOUR_STEPS } from '../room/model.ts';
import { createEmptyRoomView, listActiveFaults, reduceRoom } from '../room/reducer.ts';
import { createClusterEvents } from '../test/staged-room.ts';
import { FAULT_EVENT } from '../../chaos/core/history/events.ts';
import { History } from '../../chaos/core/history/history.ts';
import { Nemesis } from '../../chaos/core/nemesis/nemesis.ts';
import { createStandaloneContext } from '../../chaos/core/standalone-context.ts';
import type { InjectableCluster } from '../../gate/faults/injector.ts';
import { FaultController } from './fault-controller.ts';
import { Room } from './room.ts';
import type { RoomDependencies } from './room.ts';
import { RoomRefusal } from './server.ts';
import {
  NEMESIS_OPTIONS,
  type Session,
  type SessionListeners,
  type SessionResult,
} from './session-runner.ts';
import { Tour } from './tour.ts';
import type { TourDependencies } from './tour.ts';
import { waitUntil } from './wait-helpers.ts';

describe('the room', () => {
  it('starts one tour when a second command comes while it lifts the faults, and can stop it then', async () => {
    const room = new Room(standIns().modules, () => undefined, {
      pace: { readingTimeMs: 0, paymentsPerStep: 1, timeoutMs: 0 },
    });
    const ended = new AbortController();
    const running = room.run(ended.signal);
    await room.execute({ do: 'kill', node: 'node3' });
    const [first, second] = await Promise.allSettled([
      room.execute({ do: 'tour' }),
      room.execute({ do: 'tour' }),
      room.execute({ do: 'stop-tour' }),
    ]);
    expect(first.status).toBe('fulfilled');
    expect(second).toMatchObject({ reason: expect.any(RoomRefusal) });
    await waitUntil(() => room.view.tour?.running === false, { everyMs: 5, budgetMs: 10_000 });
    expect(room.view.tour?.steps.map(({ state }) => state)).toEqual(TOUR_STEPS.map(() => 'skipped'));
    ended.abort();
    await running;
  });

  it('shows a restart as running, and refuses other faults and payments instead of queueing them', async () => {
    const room = new Room(standIns().modules, () => undefined);
    const restart = room.execute({ do: 'restart', node: 'node1' });
    expect(room.view.runningCommands).toEqual([{ do: 'restart', node: 'node1' }]);

    const laterCommands = await Promise.allSettled([
      room.execute({ do: 'partition', groups: [['node1'], ['node2', 'node3']], lung: 'both' }),
      room.execute({ do: 'spend', kind: 'far' }),
      room.execute({ do: 'audit' }),
    ]);
    const refusal = { reason: { message: expect.stringContaining('Another action is still running') } };
    expect(laterCommands).toMatchObject([refusal, refusal, refusal]);

    await restart;
    expect(room.view.runningCommands).toEqual([]);
    expect(listActiveFaults(room.view)).toEqual([]);
  });

  it('accepts a fault while a payment is pending, but no second payment', async () => {
    const room = new Room(standIns().modules, () => undefined);
    room.applyEvent({ type: 'zeca', at: 0, zeca: { kind: 'far', amount: 1, attempts: [], isOver: false } });
    await expect(room.execute({ do: 'spend', kind: 'twice' })).rejects.toThrow('still running');
    await room.execute({ do: 'freeze', node: 'node1' });
    expect(listActiveFaults(room.view)).toHaveLength(1);
  });

  it('refuses the faults of visitors during the tour', async () => {
    const room = new Room(standIns().modules, () => undefined);
    room.applyEvent({ type: 'tour', at: 0, tour: { running: true, steps: [] } });
    await expect(room.execute({ do: 'heal-all' })).rejects.toThrow('The tour is running');
  });

  it('refuses a partition that is already active', async () => {
    const room = new Room(standIns().modules, () => undefined);
    const partition = () =>
      room.execute({ do: 'partition', groups: [['node1'], ['node2', 'node3']], lung: 'both' });
    await partition();
    await expect(partition()).rejects.toThrow('already active');
  });

  it('refuses a conflict across a partition, and names the reason', async () => {
    const room = new Room(standIns().modules, () => undefined);
    await room.execute({ do: 'partition', groups: [['node1'], ['node2', 'node3']], lung: 'both' });
    await expect(room.execute({ do: 'conflict' })).rejects.toThrow('node1 and node3 cannot reach each other');
  });

  it('refuses to kill a frozen node', async () => {
    const room = new Room(standIns().modules, () => undefined);
    await room.execute({ do: 'freeze', node: 'node2' });
    await expect(room.execute({ do: 'kill', node: 'node2' })).rejects.toThrow(RoomRefusal);
  });

  it('lifts the other faults when one cannot be lifted, and that one at the next try', async () => {
    const { modules, stuck } = standIns();
    const room = new Room(modules, () => undefined);
    await room.execute({ do: 'kill', node: 'node1' });
    await room.execute({ do: 'freeze', node: 'node2' });
    stuck.add('kill');
    await expect(room.execute({ do: 'heal-all' })).rejects.toThrow('kill is stuck');
    expect(listActiveFaults(room.view).map(({ request }) => request.kind)).toEqual(['kill']);
    stuck.clear();
    await room.execute({ do: 'heal-all' });
    expect(listActiveFaults(room.view)).toEqual([]);
  });

  it('keeps its faults and accepts new ones after a node did not restart, and records what happened', async () => {
    const { modules, cluster, stuck, phases } = standIns();
    const room = new Room(modules, () => undefined);
    await room.execute({ do: 'kill', node: 'node1' });
    await room.execute({ do: 'freeze', node: 'node2' });
    stuck.add('kill');
    await expect(room.execute({ do: 'restart', node: 'node1' })).rejects.toThrow('kill is stuck');
    await room.execute({ do: 'freeze', node: 'node3' });
    expect(cluster.nodes.map(({ state }) => state)).toEqual(['stopped', 'frozen', 'frozen']);
    expect(phases).not.toContain('1 lifted');
    stuck.clear();
    await room.execute({ do: 'restart', node: 'node1' });
    expect(phases.slice(-2)).toEqual(['1 lifted', '1 gone']);
  });

  it('says why a fault did not begin, and does not show it', async () => {
    const { modules, failing } = standIns();
    const room = new Room(modules, () => undefined);
    failing.add('kill');
    await expect(room.execute({ do: 'kill', node: 'node1' })).rejects.toThrow('kill has failed');
    await room.execute({ do: 'freeze', node: 'node2' });
    expect(listActiveFaults(room.view).map(({ request }) => request.kind)).toEqual(['freeze']);
  });
});

describe('a session that closes by itself', () => {
  it.each([
    ['leaves the earlier figures and pack on the page if it was unused', 'inconclusive', 'pack-1'],
    ['replaces them if it has a violation', 'fail', 'pack-2'],
  ] as const)('%s', async (_, verdict, expectedPack) => {
    const { modules, verdicts } = standIns();
    const room = new Room(modules, () => undefined);
    const ended = new AbortController();
    const running = room.run(ended.signal);
    await room.execute({ do: 'freeze', node: 'node1' });
    verdicts.push('pass', verdict);
    await room.execute({ do: 'audit' });
    const { closedSession } = room.view;

    Object.assign(modules.sessions.current ?? {}, { openedAt: -Infinity });
    await waitUntil(() => verdicts.length === 0 && room.view.runningCommands.length === 0, {
      everyMs: 5,
      budgetMs: 20_000,
    });
    await room.execute({ do: 'audit' });
    ended.abort();
    await running;

    expect(verdicts).toEqual([]);
    expect(room.evidencePackPaths.at(-1)).toBe(expectedPack);
    expect(room.view.evidencePacks).toMatchObject([{ fileName: expectedPack }]);
    expect(room.view.closedSession === closedSession).toBe(expectedPack === 'pack-1');
  });
});

describe('a path between two nodes', () => {
  it('may change its lung at a third node, as long as that one runs', async () => {
    const { faults } = standIns();
    await faults.cut(['node1'], 'p2p');
    await faults.cut(['node3'], 'http');
    expect(faults.hasPathBetween('node1', 'node3')).toBe(true);
    await faults.inject({ kind: 'kill', node: 'node2' });
    expect(faults.hasPathBetween('node1', 'node3')).toBe(false);
  });
});

describe('the tour', () => {
  it('injects no fault when it is stopped during an announcement', async () => {
    const { events, stop, play } = tourOn(standIns(), { cutP2p: () => stop.abort() });
    await play();
    expect(events.filter(({ type }) => type === 'begun')).toEqual([]);
  });

  it('leaves a lost site and its faults alone when it is stopped before the takeover', async () => {
    const parts = standIns();
    const { drillCalls, stop, play } = tourOn(parts, { takeOver: () => stop.abort() });
    await play();
    expect(drillCalls).toEqual(['1: lose connected']);
    expect(parts.faults.activeFaults).toMatchObject([{ request: { kind: 'kill' } }]);
  });

  it('loses a connected site on one ledger and a cut-off site on the next, and audits both', async () => {
    const { drillCalls, step, play } = tourOn(standIns(), {});
    await play();

    expect(drillCalls).toEqual([
      '1: lose connected',
      '1: take over',
      '1: audit',
      '2: lose destroyed',
      '2: take over',
      '2: audit',
    ]);
    expect(step('twice')?.state).toBe('pass');
    expect(step('takeOver')).toMatchObject({ state: 'pass', detail: { result: { lostCount: 0 } } });
    expect(step('destroyCutOff')).toMatchObject({ state: 'pass', detail: { result: { lostCount: 12 } } });
  });

  it.each([
    ['takeover', { atTakeover: 1, atAudit: 0 }],
    ['audit', { atTakeover: 0, atAudit: 1 }],
  ])('refutes the connected drill if the %s lists a lost payment', async (_, lostCounts) => {
    const { ledgers, step, play } = tourOn(standIns(), {});
    ledgers[0].lostCounts = lostCounts;
    await play();

    expect(step('takeOver')).toMatchObject({ state: 'fail', detail: { type: 'lost-payment' } });
    expect(step('destroyCutOff')?.state).toBe('pass');
  });

  it.each(['fail', 'inconclusive'])(
    'gives the connected drill the verdict %s of its audit',
    async (verdict) => {
      const { ledgers, step, play } = tourOn(standIns(), {});
      ledgers[0].verdict = verdict;
      await play();
      expect(step('takeOver')?.state).toBe(verdict);
    },
  );

  it('does not confirm the price of a cut-off site if no payment was lost', async () => {
    const { ledgers, step, play } = tourOn(standIns(), {});
    ledgers[1].lostCounts = { atTakeover: 0, atAudit: 0 };
    await play();
    expect(step('destroyCutOff')?.state).toBe('inconclusive');
  });

  it('leaves the takeover to a person when it is stopped during the loss of the cut-off site', async () => {
    const { ledgers, drillCalls, stop, play } = tourOn(standIns(), {});
    ledgers[1].onSiteLost = () => stop.abort();
    await play();
    expect(drillCalls.at(-1)).toBe('2: lose destroyed');
  });

  it('refutes the cut between the sites if the far site does not refuse the payer', async () => {
    const { spending, step, play } = tourOn(standIns(), {});
    spending.far = ['settled'];
    await play();
    expect(step('split')?.state).toBe('fail');
  });

  it('refutes a double payment, and heals the cut before the connected drill all the same', async () => {
    const parts = standIns();
    let faultsBeforeDrill: unknown;
    const { spending, step, play } = tourOn(parts, {
      destroy: () => {
        faultsBeforeDrill = parts.faults.activeFaults;
      },
    });
    spending.twice = ['settled', 'settled'];
    await play();

    expect(step('twice')?.state).toBe('fail');
    expect(faultsBeforeDrill).toEqual([]);
  });

  it('shows that it has ended when a fault cannot be lifted', async () => {
    const parts = standIns();
    const { events, stop, play } = tourOn(parts, {
      kill: () => parts.stuck.add('kill'),
      killLedger: () => stop.abort(),
    });
    await expect(play()).rejects.toThrow('kill is stuck');
    expect(events.at(-1)).toMatchObject({ tour: { running: false } });
  });

  it('refutes every step after a checker has seen a violation', async () => {
    const { step, check, play } = tourOn(standIns(), {
      twice: () => {
        check.verdict = 'fail';
        return check.verdict;
      },
    });
    await play();
    expect(step('split')?.state).toBe('pass');
    expect(step('audit')).toMatchObject({ state: 'fail', detail: { type: 'violation' } });
  });

  it.each([
    ['refutes that payments continue without a transfer', 0, { state: 'fail', detail: { type: 'stalled' } }],
    ['confirms that payments continue when they are only slow', 1, { state: 'pass' }],
  ])('%s', async (_, transfersPerLook, outcome) => {
    const { step, play } = tourOn(standIns(), {}, transfersPerLook);
    await play();
    expect(step('split')).toMatchObject(outcome);
  });
});

/**
 * Three nodes that never answer. A fault only sets their state. One whose kind is in `failing` cannot be injected, and
 * one whose kind is in `stuck` cannot be lifted. Each audit takes its verdict from `verdicts`.
 */
function standIns() {
  const nodes = ['node1', 'node2', 'node3'].map((name) => ({
    name,
    state: 'running',
    url: 'http://127.0.0.1:1',
  }));
  const stuck = new Set<FaultSpec['kind']>();
  const failing = new Set<FaultSpec['kind']>();
  const fault = (spec: FaultSpec) => {
    const set = (state: string): void => {
      if (spec.kind !== 'kill' && spec.kind !== 'freeze') return;
      for (const node of nodes) if (spec.nodes?.includes(node.name)) node.state = state;
    };
    const collectEvidence = async () => ({ ok: true, checks: [], dropped: 0 });
    const inject = async () => {
      if (failing.has(spec.kind)) throw new Error(`${spec.kind} has failed`);
      set(spec.kind === 'kill' ? 'stopped' : 'frozen');
      return { beganAt: 0, completeAt: 0 };
    };
    const lift = async () => {
      if (stuck.has(spec.kind)) throw new Error(`${spec.kind} is stuck`);
      set('running');
      return 0;
    };
    return { inject, collectEvidence, lift, heal: () => lift().then(collectEvidence) };
  };
  const describe = (spec: FaultSpec) => ({ spec, nodes: [] });
  const cluster = {
    backend: 'processes',
    nodes,
    findUnsupportedReason: () => null,
    createFault: fault,
    describe,
  } as unknown as InjectableCluster;
  const history = new History(null);
  const phases: string[] = [];
  history.addListener((op) => FAULT_EVENT.is(op) && phases.push(`${op.value.id} ${op.value.phase}`));
  const lab = createStandaloneContext(cluster, history);
  const payers = {
    gateways: [],
    reports: new Map(),
    ledger: { layout: {}, processes: [] },
    pay: async () => ({}),
  };
  const current = {
    nemesis: new Nemesis(lab, [], NEMESIS_OPTIONS),
    payers,
    openedAt: Infinity,
  } as unknown as Session;
  let listeners: SessionListeners;
  const run = async (newListeners: SessionListeners): Promise<void> => {
    listeners = newListeners;
    listeners.onOpening(lab);
    listeners.onOpened(current);
  };
  const verdicts: string[] = [];
  let packCount = 0;
  const close = async (): Promise<SessionResult> => {
    packCount += 1;
    const result = {
      results: { verdict: verdicts.shift() },
      evidencePackPath: `pack-${packCount}`,
    } as SessionResult;
    listeners.onClosed(result);
    Object.assign(current, { openedAt: Infinity });
    await run(listeners);
    return result;
  };
  const events: RoomEvent[] = [];
  const faults = new FaultController(
    cluster,
    () => current,
    (event) => events.push(event),
  );
  return {
    cluster,
    stuck,
    failing,
    phases,
    verdicts,
    events,
    faults,
    modules: { cluster, sessions: { current, run, close } } as unknown as RoomDependencies,
  };
}

/** What happens in the drill and the audit of one of the tour's ledgers. */
interface LedgerScript {
  lostCounts: { readonly atTakeover: number; readonly atAudit: number };
  verdict: string;
  onSiteLost?: () => void;
}

/** A tour that never waits. Unless a test changes `ledgers` or `spending`, its drills and audits go as announced. */
function tourOn(
  { faults, events }: ReturnType<typeof standIns>,
  whenAnnounced: Partial<Record<TourStepName, () => unknown>>,
  transfersPerLook = 1,
) {
  const stop = new AbortController();
  const createBooks = (isPaying: boolean): LedgerView => {
    const north = { name: 'north', nodes: ['node1'], processes: [], isPaying };
    const south = { name: 'south', nodes: ['node2'], processes: [], isPaying: true };
    return { sites: [north, south], isClosed: false } as unknown as LedgerView;
  };
  const clusterEvents = createClusterEvents(['node1', 'node2', 'node3'], 'a'.repeat(64));
  const healthyRoom = clusterEvents.reduce(reduceRoom, createEmptyRoomView(0, 'processes'));
  let view: RoomView = { ...healthyRoom, books: createBooks(true) };
  let settled = 0;
  const applyEvent = (event: RoomEvent): void => {
    events.push(event);
    if (event.type !== 'tour') return;
    view = { ...view, tour: event.tour };
    for (const { name, state } of event.tour.steps) if (state === 'announced') whenAnnounced[name]?.();
  };
  const check = { verdict: 'unknown' };
  const drillCalls: string[] = [];
  const spending = { far: ['funds-unreachable'], twice: ['settled', 'funds-unreachable'] };
  const ledgers: [LedgerScript, LedgerScript] = [
    { lostCounts: { atTakeover: 0, atAudit: 0 }, verdict: 'pass' },
    { lostCounts: { atTakeover: 12, atAudit: 12 }, verdict: 'pass' },
  ];
  let ledgerNumber = 1;
  const getScript = (): LedgerScript => ledgers[ledgerNumber - 1] ?? ledgers[1];

  const createLedger = (number: number) => ({
    monitor: {
      runCheckers: () => [check],
      startPauseMeasurement: () => () => 0,
      getSettledCount: () => {
        settled += transfersPerLook;
        return settled;
      },
    },
    payer: {
      spend: (kind: keyof typeof spending) => {
        const attempts = spending[kind].map((outcome) => ({ outcome, receipt: { isValid: true } }));
        view = { ...view, zeca: { attempts, isOver: true } as unknown as RoomView['zeca'] };
      },
    },
    drill: {
      loseSite: async (how: DrillView['how']) => {
        drillCalls.push(`${number}: lose ${how}`);
        view = {
          ...view,
          books: createBooks(false),
          drill: { site: 'north', how, stage: 'lost', result: null },
        };
        await faults.inject({ kind: 'kill', node: 'node1' });
        getScript().onSiteLost?.();
      },
      takeOver: async () => {
        drillCalls.push(`${number}: take over`);
        return { lostCount: getScript().lostCounts.atTakeover };
      },
    },
  });
  const modules = {
    getLedger: () => createLedger(ledgerNumber),
    getActiveProcessName: () => 'north-1',
    runAudit: async () => {
      drillCalls.push(`${ledgerNumber}: audit`);
      await faults.healAll();

      const { lostCounts, verdict } = getScript();
      const closedSession = {
        drill: { result: { lostCount: lostCounts.atAudit } },
      } as RoomView['closedSession'];
      view = { ...view, books: createBooks(true), drill: null, closedSession };
      ledgerNumber += 1;
      return { results: { verdict, reasons: [] } };
    },
    faults,
    getView: () => view,
    applyEvent,
  };
  const tour = new Tour(
    modules as unknown as TourDependencies,
    { readingTimeMs: 0, paymentsPerStep: 100, timeoutMs: 0 },
    stop.signal,
  );
  const step = (name: TourStepName) => view.tour?.steps.find((one) => one.name === name);
  return { events, stop, step, check, drillCalls, ledgers, spending, play: () => tour.run() };
}
