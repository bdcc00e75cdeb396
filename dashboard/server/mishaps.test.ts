/** The room, its faults and its tour when commands come at a bad moment. The nodes and faults are stand-ins. */
import type { RoomEvent, TourStepName } from '../room/model.ts';
import { emptyRoom, faultsInForce } from '../room/reduce.ts';
import type { Cluster } from '../../chaos/lattice/cluster/open.ts';
import type { FaultSpec } from '../../chaos/faults/registry.ts';
import { Harm } from './harm.ts';
import { layoutOf } from './layout.ts';
import { Room } from './room.ts';
import type { RoomModules } from './room.ts';
import { RoomRefusal } from './server.ts';
import { Tour } from './tour.ts';
import type { TourModules } from './tour.ts';
import { until } from './patience.ts';

const LAYOUT = layoutOf(['node1', 'node2', 'node3'], []);

describe('the room', () => {
  it('starts one tour when a second command comes while it lifts the faults, and can stop it then', async () => {
    const room = new Room(standIns().modules, () => undefined, {
      pace: { readMs: 0, transfers: 1, budgetMs: 0 },
    });
    await room.execute({ do: 'kill', node: 'node3' });
    const [first, second] = await Promise.allSettled([
      room.execute({ do: 'tour' }),
      room.execute({ do: 'tour' }),
      room.execute({ do: 'stop-tour' }),
    ]);
    expect(first.status).toBe('fulfilled');
    expect(second).toMatchObject({ reason: expect.any(RoomRefusal) });
    await until(() => room.view.tour?.running === false, { everyMs: 5, budgetMs: 10_000 });
    expect(room.view.tour?.steps.map(({ state }) => state)).toEqual(Array(8).fill('skipped'));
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
    expect(faultsInForce(room.view).map(({ deed }) => deed.kind)).toEqual(['kill']);
    stuck.clear();
    await room.execute({ do: 'heal-all' });
    expect(faultsInForce(room.view)).toEqual([]);
  });
});

describe('a path between two nodes', () => {
  it('may change its lung at a third node, as long as that one runs', async () => {
    const harm = new Harm(standIns().cluster, { apply: () => undefined, disturbed: () => undefined });
    await harm.begin(harm.cutOf(['node1'], 'p2p'));
    await harm.begin(harm.cutOf(['node3'], 'http'));
    expect(harm.leavesPath('node1', 'node3')).toBe(true);
    await harm.begin({ kind: 'kill', node: 'node2' });
    expect(harm.leavesPath('node1', 'node3')).toBe(false);
  });
});

describe('the tour', () => {
  it('injects no fault when it is stopped during an announcement', async () => {
    const { events, stop, play } = tourOn(standIns().cluster, { cutP2p: () => stop.abort() });
    await play();
    expect(events.filter(({ type }) => type === 'begun')).toEqual([]);
  });

  it('shows that it has ended when a fault cannot be lifted', async () => {
    const { cluster, stuck } = standIns();
    const { events, play } = tourOn(cluster, { kill: () => stuck.add('kill') });
    await expect(play()).rejects.toThrow('kill is stuck');
    expect(events.at(-1)).toMatchObject({ tour: { running: false } });
  });

  it('refutes every step after the tally has shown a violation', async () => {
    const { step, tally, play } = tourOn(standIns().cluster, { heal: () => (tally.lowest = -1) });
    await play();
    expect(step('split')?.state).toBe('pass');
    expect(step('audit')).toMatchObject({ state: 'fail', detail: { type: 'violation' } });
  });

  it.each([
    ['refutes that payments continue without a transfer', 0, { state: 'fail', detail: { type: 'stalled' } }],
    ['confirms that payments continue when they are only slow', 1, { state: 'pass' }],
  ])('%s', async (_, transfersPerLook, outcome) => {
    const { step, play } = tourOn(standIns().cluster, {}, transfersPerLook);
    await play();
    expect(step('split')).toMatchObject(outcome);
  });
});

/** Three nodes that never answer. A fault only sets their state; one whose kind is in `stuck` cannot be lifted. */
function standIns() {
  const nodes = ['node1', 'node2', 'node3'].map((name) => ({
    name,
    state: 'running',
    url: 'http://127.0.0.1:1',
  }));
  const stuck = new Set<FaultSpec['kind']>();
  const fault = (spec: FaultSpec) => {
    const set = (state: string): void => {
      if (spec.kind !== 'kill' && spec.kind !== 'freeze') return;
      for (const node of nodes) if (spec.nodes.includes(node.name)) node.state = state;
    };
    const evidence = async () => ({ ok: true, dropped: 0 });
    const inject = async () => {
      set(spec.kind === 'kill' ? 'stopped' : 'frozen');
      return { beganAt: 0 };
    };
    const lift = async () => {
      if (stuck.has(spec.kind)) throw new Error(`${spec.kind} is stuck`);
      set('running');
      return 0;
    };
    return { inject, evidence, lift, heal: () => lift().then(evidence) };
  };
  const cluster = { backend: 'processes', nodes, supports: () => null, fault } as unknown as Cluster;
  return { cluster, stuck, modules: { cluster, layout: LAYOUT } as RoomModules };
}

/** A tour that never waits. Every recovery is over at once, and every audit finds nothing wrong. */
function tourOn(
  cluster: Cluster,
  whenAnnounced: Partial<Record<TourStepName, () => unknown>>,
  transfersPerLook = 1,
) {
  const events: RoomEvent[] = [];
  const stop = new AbortController();
  let view = emptyRoom(0, 'processes');
  let settled = 0;
  const apply = (event: RoomEvent): void => {
    events.push(event);
    if (event.type !== 'tour') return;
    view = { ...view, tour: event.tour };
    for (const { name, state } of event.tour.steps) if (state === 'announced') whenAnnounced[name]?.();
  };
  const harm = new Harm(cluster, {
    apply,
    disturbed: ({ id }, after, from) => {
      view = { ...view, recoveries: [...view.recoveries, { id, fault: id, after, from, until: from }] };
    },
  });
  const tally = { lowest: 0 };
  const modules = {
    cluster,
    layout: LAYOUT,
    payers: {
      tally: { view: tally },
      settledAt: () => (settled += transfersPerLook),
      spendTwice: () => undefined,
    },
    audit: async () => ({ verdict: 'pass', compared: { settled } }),
    harm,
    recoveries: { of: () => 'over' },
    view: () => view,
    apply,
  };
  const tour = new Tour(modules as unknown as TourModules, { readMs: 0, transfers: 100, budgetMs: 0 });
  const step = (name: TourStepName) => view.tour?.steps.find((one) => one.name === name);
  return { events, stop, step, tally, play: () => tour.play(stop.signal) };
}
