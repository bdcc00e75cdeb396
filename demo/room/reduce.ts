/** Applies each event to the control room: one pure function, for the server and the page. */
import type { LatticeEvent, SyncMode } from '../../node/protocol/events.ts';
import { emptyView, reduce } from '../view.ts';
import { groupsOf } from './groups.ts';
import type { BooksView, FaultView, LogFact, LogLine, RoomEvent, RoomView, TrafficSecond } from './model.ts';

/** Three minutes of traffic are kept; the chart shows the last two. */
export const TRAFFIC_SECONDS = 180;
export const LOG_LINES_MAX = 300;
const FAULTS_MAX = 200;
/** Sessions that follow each other this quickly share one line of the log. */
const SAME_RECONCILIATION_MS = 5000;
/** Changes of mode that follow each other this quickly share one line of the log. */
const SAME_SWITCH_MS = 1500;
/** Sessions within this time after a heal are part of the recovery. */
const HEALING_MS = 5000;

export function emptyRoom(startedAt: number, backend: RoomView['backend']): RoomView {
  return {
    cluster: emptyView(startedAt),
    backend,
    traffic: [],
    faults: [],
    log: [],
    lastLogId: 0,
    tour: null,
    books: null,
    zeca: null,
    conflict: null,
  };
}

export function reduceRoom(room: RoomView, event: RoomEvent): RoomView {
  switch (event.type) {
    case 'begun': {
      const faults = [...room.faults, event.fault].slice(-FAULTS_MAX);
      return logged({ ...room, faults }, event.at, { type: 'begun', request: event.fault.request });
    }
    case 'proof':
      return proven(room, event);
    case 'ended':
      return ended(room, event.id, event.at);
    case 'tour':
      return { ...room, tour: event.tour };
    case 'books':
      return booked(room, event.books, event.at);
    case 'zeca':
      return { ...room, zeca: event.zeca };
    case 'conflict':
      return { ...room, conflict: event.conflict };
    case 'fact':
      // The start of the nodes is not part of the story.
      return logged(
        event.fact.type === 'started' ? { ...room, log: [], traffic: [] } : room,
        event.at,
        event.fact,
      );
    case 'write':
      return {
        ...room,
        cluster: reduce(room.cluster, event),
        traffic: counted(room.traffic, Math.floor(event.at / 1000), event.outcome),
      };
    case 'reach': {
      const before = room.cluster.nodes.find(({ name }) => name === event.node);
      const next = { ...room, cluster: reduce(room.cluster, event) };
      if (before === undefined || before.reach === event.reach || before.reach === 'unknown') return next;
      return logged(next, event.at, { type: 'reach', node: event.node, reach: event.reach });
    }
    case 'lattice': {
      const cluster = reduce(room.cluster, event);
      const wasTaken = lastEventOf(cluster, event.node) !== lastEventOf(room.cluster, event.node);
      const next = { ...room, cluster };
      return wasTaken ? noted(next, event.node, event.at, event.dated.event) : next;
    }
    case 'clock':
      return statesCounted({
        ...room,
        cluster: reduce(room.cluster, event),
        traffic: counted(room.traffic, Math.floor(event.at / 1000), null),
      });
    case 'node':
    case 'status':
      return { ...room, cluster: reduce(room.cluster, event) };
  }
}

export function faultsInForce(room: RoomView): readonly FaultView[] {
  return room.faults.filter((fault) => fault.until === null);
}

function proven(room: RoomView, event: Extract<RoomEvent, { readonly type: 'proof' }>): RoomView {
  const fault = room.faults.find(({ id }) => id === event.id);
  if (fault === undefined) return room;
  const { proven: holds, dropped } = event;
  const faults = room.faults.map((one) => (one === fault ? { ...one, proven: holds, dropped } : one));
  // Evidence is collected repeatedly while a fault lasts, but logged once.
  if (fault.proven === holds) return { ...room, faults };
  return logged({ ...room, faults }, event.at, {
    type: 'proof',
    request: fault.request,
    proven: holds,
    dropped,
  });
}

function ended(room: RoomView, id: number, at: number): RoomView {
  const fault = room.faults.find((one) => one.id === id && one.until === null);
  if (fault === undefined) return room;
  const faults = room.faults.map((one) => (one === fault ? { ...one, until: at } : one));
  return logged({ ...room, faults }, at, { type: 'ended', request: fault.request });
}

function booked(room: RoomView, books: BooksView, at: number): RoomView {
  const changed = books.sites.filter(
    ({ isPaying }, i) => isPaying !== (room.books?.sites[i]?.isPaying ?? true),
  );
  const facts = changed.map(({ name: site, isPaying }): LogFact => ({ type: 'paying', site, isPaying }));
  return facts.reduce<RoomView>((next, fact) => logged(next, at, fact), { ...room, books });
}

function lastEventOf(cluster: RoomView['cluster'], name: string): number | null {
  return cluster.nodes.find((node) => node.name === name)?.lastEventId ?? null;
}

/** The events of nodes that are worth a line. */
function noted(room: RoomView, node: string, at: number, event: LatticeEvent): RoomView {
  switch (event.type) {
    case 'mode':
      return switched(room, at, node, event.from, event.to);
    case 'reconciliation': {
      // Nodes synchronise all the time; only what they recover after a heal is logged.
      const isHealing = room.faults.some(({ until }) => until !== null && at - until < HEALING_MS);
      if (event.outcome === 'failed' || event.pulled === 0 || !isHealing) return room;
      return reconciled(room, at, node, event.pulled);
    }
    case 'conflict':
      // The ledger may write one value at two nodes.
      if (event.key.startsWith('ledger/')) return room;
      return room.log.some(({ fact }) => fact.type === 'conflict' && fact.key === event.key)
        ? room
        : logged(room, at, { type: 'conflict', key: event.key, siblings: event.siblings });
    case 'lung':
    case 'forced':
    case 'peer':
    case 'root':
    case 'divergence':
    case 'strategy':
    case 'hedged':
    case 'limited':
    case 'crowded':
    case 'equivocation':
    case 'restored':
    case 'member':
    case 'collected':
    case 'caught_up':
    case 'recovered':
    case 'damaged':
    case 'disputed':
    case 'stamps':
    case 'twin':
    case 'clock':
    case 'refused':
      return room;
  }
}

/** Nodes with the same change at nearly the same time share one line. */
function switched(room: RoomView, at: number, node: string, from: SyncMode, to: SyncMode): RoomView {
  const last = room.log.findLast(({ fact }) => fact.type === 'mode');
  const isSame = last?.fact.type === 'mode' && last.fact.from === from && last.fact.to === to;
  if (!isSame || at - last.at > SAME_SWITCH_MS || last.fact.type !== 'mode' || last.fact.nodes.includes(node))
    return logged(room, at, { type: 'mode', nodes: [node], from, to });
  const fact = { ...last.fact, nodes: [...last.fact.nodes, node] };
  return { ...room, log: room.log.map((line) => (line === last ? { ...line, fact } : line)) };
}

/** A record pulled by one node is pushed by another; it counts once. */
function reconciled(room: RoomView, at: number, node: string, records: number): RoomView {
  const last = room.log.findLast(({ fact }) => fact.type === 'reconciled');
  if (last?.fact.type !== 'reconciled' || at - last.at > SAME_RECONCILIATION_MS)
    return logged(room, at, { type: 'reconciled', nodes: [node], records });
  const sum: LogFact = {
    type: 'reconciled',
    nodes: [...new Set([...last.fact.nodes, node])],
    records: last.fact.records + records,
  };
  return { ...room, log: room.log.map((line) => (line === last ? { ...line, fact: sum } : line)) };
}

/** Divergence and convergence follow from all roots together; no single node reports them. */
function statesCounted(room: RoomView): RoomView {
  const count = groupsOf(room.cluster).length;
  const before = room.log.findLast(({ fact }) => fact.type === 'states')?.fact;
  const known = before?.type === 'states' ? before.count : 1;
  return count === 0 || count === known ? room : logged(room, room.cluster.now, { type: 'states', count });
}

/** Sorts by time, because events may arrive late. */
function logged(room: RoomView, at: number, fact: LogFact): RoomView {
  const line: LogLine = { id: room.lastLogId + 1, at, fact };
  const later = room.log.findLastIndex((one) => one.at <= at) + 1;
  return { ...room, lastLogId: line.id, log: room.log.toSpliced(later, 0, line).slice(-LOG_LINES_MAX) };
}

/** Seconds without an answer count as zero, so that an outage is visible. */
function counted(
  traffic: readonly TrafficSecond[],
  second: number,
  outcome: 'acknowledged' | 'failed' | null,
): readonly TrafficSecond[] {
  const last = traffic.at(-1);
  if (last !== undefined && last.second > second) return traffic;
  if (last?.second === second) {
    return outcome === null ? traffic : [...traffic.slice(0, -1), { ...last, [outcome]: last[outcome] + 1 }];
  }
  const missing = last === undefined ? 1 : Math.min(second - last.second, TRAFFIC_SECONDS);
  const added = Array.from({ length: missing }, (_, index) => ({
    second: second - missing + 1 + index,
    acknowledged: 0,
    failed: 0,
  }));
  const next = [...traffic, ...added].slice(-TRAFFIC_SECONDS);
  return outcome === null ? next : counted(next, second, outcome);
}
