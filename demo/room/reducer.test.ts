import type { Digest } from '../../node/protocol/ids.ts';
import type { LatticeEvent } from '../../node/protocol/events.ts';
import type { StatusSnapshot } from '../cluster-view.ts';
import { groupNodesByState } from './groups.ts';
import { computePairLinks } from './links.ts';
import type { LedgerView, FaultView, RoomEvent, RoomView, StepState } from './model.ts';
import {
  createEmptyRoomView,
  getShownFigures,
  listActiveFaults,
  listChartFaults,
  MAX_LOG_LINES,
  reduceRoom,
  MAX_TRAFFIC_SECONDS,
} from './reducer.ts';

const [A, B, C] = ['a', 'b', 'c'].map((digit) => digit.repeat(64)) as [Digest, Digest, Digest];
const NO_LOSSES = { lostCount: 0, lostAmount: 0, firstLostPayments: [] };

describe('the control room', () => {
  it('puts nodes together that had one root lately, though they are never caught with the same one', () => {
    const room = after(0, [
      ...upWith({ n1: A, n2: B }),
      root('n1', 1000, B),
      root('n2', 1100, C),
      { type: 'clock', at: 2000 },
    ]);
    expect(groupNodesByState(room.cluster)).toEqual([{ nodes: ['n1', 'n2'] }]);
  });

  it('parts nodes that had no root in common for three seconds, the larger group first', () => {
    const room = after(0, [
      ...upWith({ n1: A, n2: A, n3: A }),
      root('n1', 1000, B),
      root('n2', 1000, C),
      root('n3', 1000, C),
      { type: 'clock', at: 4500 },
    ]);
    expect(groupNodesByState(room.cluster)).toEqual([{ nodes: ['n2', 'n3'] }, { nodes: ['n1'] }]);
  });

  it('tells of divergence and of convergence once each', () => {
    const room = after(0, [
      ...upWith({ n1: A, n2: A }),
      root('n1', 1000, B),
      { type: 'clock', at: 4200 },
      { type: 'clock', at: 4300 },
      root('n2', 4500, B),
      { type: 'clock', at: 5000 },
      { type: 'clock', at: 5500 },
    ]);
    expect(room.log.map(({ fact }) => fact)).toEqual([
      { type: 'states', count: 2 },
      { type: 'states', count: 1 },
    ]);
  });

  it('says that HTTP carries between two nodes when either of them does not hear the other by P2P', () => {
    const deaf = { peers: [{ peer_id: 'n1', p2p: { state: 'dead' }, http: { state: 'alive' } }] } as const;
    const room = after(0, [...upWith({ n1: A, n2: A, n3: A }), status('n2', A, deaf)]);
    expect(computePairLinks(room.cluster)).toEqual([
      { firstNode: 'n1', secondNode: 'n2', isP2pConnected: false, isHttpConnected: true, activeLung: 'http' },
      { firstNode: 'n1', secondNode: 'n3', isP2pConnected: true, isHttpConnected: true, activeLung: 'p2p' },
      { firstNode: 'n2', secondNode: 'n3', isP2pConnected: false, isHttpConnected: false, activeLung: null },
    ]);
  });

  it('shows seconds without an answer as zeros, not as gaps', () => {
    const room = after(0, [
      ...upWith({ n1: A }),
      write(1200),
      write(1900),
      write(4100),
      { type: 'clock', at: 5000 },
    ]);
    expect(room.traffic.filter(({ second }) => second >= 1)).toEqual([
      { second: 1, acknowledged: 2, failed: 0 },
      { second: 2, acknowledged: 0, failed: 0 },
      { second: 3, acknowledged: 0, failed: 0 },
      { second: 4, acknowledged: 1, failed: 0 },
      { second: 5, acknowledged: 0, failed: 0 },
    ]);
  });

  it('keeps traffic and log bounded, the newest last', () => {
    const events = Array.from({ length: MAX_TRAFFIC_SECONDS + MAX_LOG_LINES }, (_, second): RoomEvent[] => [
      write(second * 1000),
      { type: 'fact', at: second, fact: { type: 'error', detail: String(second) } },
    ]);
    const room = after(0, [...upWith({ n1: A }), ...events.flat()]);
    expect(room.traffic).toHaveLength(MAX_TRAFFIC_SECONDS);
    expect(room.log).toHaveLength(MAX_LOG_LINES);
    expect(room.log.at(-1)?.fact).toMatchObject({ detail: String(MAX_TRAFFIC_SECONDS + MAX_LOG_LINES - 1) });
    expect(new Set(room.log.map(({ id }) => id)).size).toBe(MAX_LOG_LINES);
  });

  it('has a fault in force from its beginning to its end, and tells its proof once', () => {
    const proof: RoomEvent = { type: 'proof', at: 2000, id: 7, proven: true, dropped: 3 };
    const begun = after(0, [{ type: 'begun', at: 1000, fault: fault(7) }, proof, { ...proof, dropped: 9 }]);
    expect(listActiveFaults(begun)).toMatchObject([{ id: 7, proven: true, dropped: 9 }]);
    expect(begun.log.filter(({ fact }) => fact.type === 'proof')).toHaveLength(1);
    const ended = after(0, [
      { type: 'begun', at: 1000, fault: fault(7) },
      { type: 'ended', at: 3000, id: 7 },
    ]);
    expect(listActiveFaults(ended)).toEqual([]);
    expect(ended.faults).toMatchObject([{ id: 7, until: 3000 }]);
  });

  it('tells when a site stops paying, and when it pays again', () => {
    const events = [true, false, false, true].map((isPaying, at): RoomEvent => {
      const books = { sites: [{ name: 'north', isPaying }] } as unknown as LedgerView;
      return { type: 'books', at, books };
    });
    expect(after(0, events).log.map(({ fact }) => fact)).toEqual(
      [false, true].map((isPaying) => ({ type: 'paying', site: 'north', isPaying })),
    );
  });

  it('keeps the results of an audited session and of its tour until the next fault', () => {
    const createBooks = (name: string, isClosed: boolean) =>
      ({ name, sites: [], isClosed }) as unknown as LedgerView;
    const tour = { running: false, steps: [] };
    const audited = after(0, [
      { type: 'books', at: 1, books: createBooks('old', false) },
      { type: 'zeca', at: 2, zeca: { kind: 'far', amount: 1, attempts: [], isOver: true } },
      { type: 'books', at: 3, books: createBooks('old', true) },
      { type: 'session-audited', at: 3, verdict: 'pass', losses: NO_LOSSES, packFileName: 'a' },
      { type: 'tour', at: 4, tour },
      { type: 'books', at: 5, books: createBooks('new', false) },
    ]);
    expect(audited).toMatchObject({ closedSession: { books: { name: 'old' } }, tour, zeca: { amount: 1 } });

    const afterFault = reduceRoom(audited, { type: 'begun', at: 6, fault: fault(1) });
    expect(afterFault).toMatchObject({ closedSession: null, tour: null, zeca: null });
  });

  it('offers the packs of both ledgers of a tour, and no pack of another audit beside them', () => {
    const listPacks = (events: readonly RoomEvent[]) =>
      after(0, events).evidencePacks.map(({ fileName }) => fileName);
    const tourEvents = [
      audit('earlier'),
      tourAt('running'),
      audit('first'),
      { type: 'begun', at: 0, fault: fault(1) } as const,
      audit('second'),
      tourAt('pass', { isRunning: false }),
    ];

    expect(listPacks(tourEvents)).toEqual(['first', 'second']);
    expect(listPacks([...tourEvents, audit('later')])).toEqual(['later']);
  });

  it("shows the tour's first ledger beside its verdict, and the second ledger beside the next step", () => {
    const books = { sites: [], isClosed: false } as unknown as LedgerView;
    const verdict = after(0, [
      tourAt('running'),
      audit('first'),
      { type: 'books', at: 0, books },
      tourAt('pass'),
    ]);

    expect(verdict.closedSession).not.toBeNull();
    expect(reduceRoom(verdict, tourAt('announced')).closedSession).toBeNull();
  });

  it('never mixes the payments of two ledgers in the chart', () => {
    const audited = after(0, [
      write(1000),
      { type: 'session-audited', at: 2000, verdict: 'pass', losses: NO_LOSSES, packFileName: 'a' },
      { type: 'session-opening', at: 2000 },
      write(3000),
    ]);
    const afterFault = reduceRoom(audited, { type: 'begun', at: 3000, fault: fault(1) });

    expect(getShownFigures(audited).traffic).toEqual([{ second: 1, acknowledged: 1, failed: 0 }]);
    expect(getShownFigures(afterFault).traffic).toEqual([{ second: 3, acknowledged: 1, failed: 0 }]);
  });

  it("leaves the faults of an earlier ledger out of the next ledger's chart", () => {
    const room = after(0, [
      { type: 'begun', at: 1000, fault: fault(1) },
      { type: 'ended', at: 2000, id: 1 },
      { type: 'session-opening', at: 3000 },
      write(4000),
      { type: 'begun', at: 5000, fault: fault(2) },
      { type: 'ended', at: 6000, id: 2 },
      { type: 'begun', at: 7000, fault: fault(3) },
    ]);
    expect(listChartFaults(room).map(({ id }) => id)).toEqual([2, 3]);
  });

  it("shows the audit's list of lost payments for an audited session", () => {
    const createBooks = (isClosed: boolean) => ({ sites: [], isClosed }) as unknown as LedgerView;
    const times = { recoveryMs: 2_000, outageMs: 5_000 };
    const result = { ...times, lostCount: 2, lostAmount: 500, firstLostPayments: [] };
    const losses = { lostCount: 1, lostAmount: 250, firstLostPayments: [] };

    const room = after(0, [
      { type: 'books', at: 1, books: createBooks(false) },
      { type: 'drill', at: 2, drill: { site: 'north', how: 'destroyed', stage: 'taken-over', result } },
      { type: 'books', at: 3, books: createBooks(true) },
      { type: 'session-audited', at: 4, verdict: 'pass', losses, packFileName: 'a' },
    ]);

    expect(room.closedSession?.drill?.result).toEqual({ ...times, ...losses });
  });

  it('tells things in the order in which they happened, though it hears of them later', () => {
    const room = after(0, [
      ...upWith({ n1: A }),
      { type: 'reach', at: 1010, node: 'n1', reach: 'down' },
      { type: 'begun', at: 1000, fault: fault(7) },
    ]);
    expect(room.log.map(({ fact }) => fact.type)).toEqual(['begun', 'reach']);
  });

  it('takes a mode that a stream repeats as one change', () => {
    const change: RoomEvent = {
      type: 'lattice',
      at: 10,
      node: 'n1',
      dated: { id: 4, at: 10, event: { type: 'mode', from: 'P2P', to: 'HTTP', reason: 'silence' } },
    };
    const room = after(0, [...upWith({ n1: A }), change, change]);
    expect(room.log).toHaveLength(1);
  });

  it('tells of nodes that change alike at once in one line', () => {
    const change = { type: 'mode', from: 'P2P', to: 'HTTP', reason: 'silence' } as const;
    const room = after(0, [
      ...upWith({ n1: A, n2: A, n3: A }),
      lattice('n1', 1, 1000, change),
      lattice('n2', 1, 1100, change),
      lattice('n3', 1, 9000, change),
    ]);
    expect(room.log.map(({ fact }) => (fact.type === 'mode' ? fact.nodes : []))).toEqual([
      ['n1', 'n2'],
      ['n3'],
    ]);
  });

  it('tells what a heal brought back, in one line, and not the daily round', () => {
    const session: LatticeEvent = {
      type: 'reconciliation',
      peer: 'n2' as never,
      lung: 'p2p',
      strategy: 'delta',
      pulled: 2,
      pushed: 1,
      roundTrips: 1,
      tookMs: 5,
      outcome: 'equal',
      reason: '',
    };
    const daily = after(0, [...upWith({ n1: A }), lattice('n1', 1, 500, session)]);
    expect(daily.log).toEqual([]);
    const healed = after(0, [
      ...upWith({ n1: A }),
      { type: 'begun', at: 1000, fault: fault(7) },
      { type: 'ended', at: 2000, id: 7 },
      lattice('n1', 1, 2100, session),
      lattice('n1', 2, 2200, session),
    ]);
    expect(healed.log.at(-1)?.fact).toEqual({ type: 'reconciled', nodes: ['n1'], records: 4 });
    expect(healed.log.filter(({ fact }) => fact.type === 'reconciled')).toHaveLength(1);
  });

  it('comes out of a snapshot as it went in', () => {
    const room = after(0, [
      ...upWith({ n1: A, n2: B }),
      write(1000),
      { type: 'begun', at: 1, fault: fault(1) },
    ]);
    expect(JSON.parse(JSON.stringify(room))).toEqual(room);
  });
});

function after(startedAt: number, events: readonly RoomEvent[]): RoomView {
  return events.reduce(reduceRoom, createEmptyRoomView(startedAt, 'processes'));
}

function upWith(roots: Readonly<Record<string, Digest>>): readonly RoomEvent[] {
  return Object.entries(roots).flatMap(([name, merkleRoot]): RoomEvent[] => [
    { type: 'node', at: 0, node: name, url: `http://127.0.0.1/${name}` },
    status(name, merkleRoot, {
      peers: Object.keys(roots)
        .filter((other) => other !== name)
        .map((other) => ({ peer_id: other, p2p: { state: 'alive' }, http: { state: 'alive' } })),
    }),
  ]);
}

function status(name: string, merkleRoot: Digest, change: Partial<StatusSnapshot>): RoomEvent {
  const whole = {
    peer_id: name,
    sync_mode: 'P2P',
    forced_mode: null,
    merkle_root: merkleRoot,
    state_size: 1,
    peers: [],
  } as const;
  return { type: 'status', at: 0, node: name, status: { ...whole, ...change } };
}

function lattice(node: string, id: number, at: number, event: LatticeEvent): RoomEvent {
  return { type: 'lattice', at, node, dated: { id, at, event } };
}

function root(node: string, at: number, merkleRoot: Digest): RoomEvent {
  return lattice(node, at, at, { type: 'root', root: merkleRoot, size: 1, cause: 'write' });
}

function write(at: number): RoomEvent {
  return { type: 'write', at, node: 'n1', outcome: 'acknowledged' };
}

function fault(id: number): FaultView {
  const request = { kind: 'cut', nodes: ['n1'], everywhere: false, lung: 'p2p' } as const;
  return { id, request, from: 1000, until: null, proven: null, dropped: 0 };
}

function audit(packFileName: string): RoomEvent {
  return { type: 'session-audited', at: 0, verdict: 'pass', losses: NO_LOSSES, packFileName };
}

function tourAt(state: StepState, { isRunning = true } = {}): RoomEvent {
  const steps = [{ name: 'takeOver', state, node: null, detail: null }] as const;
  return { type: 'tour', at: 0, tour: { running: isRunning, steps } };
}
