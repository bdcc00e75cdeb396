/**
 * The pure reducer that applies an event to the data of the control room (the demo's web page). The server and the page
 * both use this reducer, so they always agree. model.ts documents the data and the events.
 *
 * Besides updating the data, the reducer decides which events get a line in the page's event log.
 */
import type { LatticeEvent, SyncMode } from '../../node/protocol/events.ts';
import { createEmptyClusterView, reduceClusterView } from '../cluster-view.ts';
import { groupNodesByState } from './groups.ts';
import type {
  LedgerView,
  FaultView,
  LogEntry,
  LogLine,
  SessionFigures,
  RoomEvent,
  RoomView,
  TourView,
  TrafficSecond,
} from './model.ts';

/** Three minutes of payment counts are kept. The page's chart shows the last two minutes. */
export const MAX_TRAFFIC_SECONDS = 180;
export const MAX_LOG_LINES = 300;
const MAX_FAULTS = 200;
/**
 * A reconciliation is a run in which two nodes compare their records and repair the difference. Reconciliations within
 * this time share one line of the log.
 */
const RECONCILIATION_MERGE_WINDOW_MS = 5000;
/** Equal changes of mode (the transport that carries a node's data) within this time share one line of the log. */
const MODE_CHANGE_MERGE_WINDOW_MS = 1500;
/** Reconciliations within this time after a fault was healed count as part of the recovery from that fault. */
const RECOVERY_WINDOW_MS = 5000;

export function createEmptyRoomView(startedAt: number, backend: RoomView['backend']): RoomView {
  return {
    cluster: createEmptyClusterView(startedAt),
    backend,
    traffic: [],
    faults: [],
    log: [],
    lastLogId: 0,
    runningCommands: [],
    // The progress of the demo's guided tour.
    tour: null,
    // The state of the payment ledger, also called the books.
    books: null,
    // The latest payments of Zeca, a fictional customer whom the page's visitors control.
    zeca: null,
    // The drill in which the ledger loses a site.
    drill: null,
    closedSession: null,
    evidencePacks: [],
    // The latest write conflict that a visitor has created.
    conflict: null,
  };
}

/** Returns the room's data after the event. */
export function reduceRoom(room: RoomView, event: RoomEvent): RoomView {
  switch (event.type) {
    case 'begun': {
      // A fault has been injected. Its `request` describes which fault was requested.
      const faults = [...room.faults, event.fault].slice(-MAX_FAULTS);
      const updatedRoom = { ...clearOldResults(room), faults };
      return addLogLine(updatedRoom, event.at, { type: 'begun', request: event.fault.request });
    }
    case 'proof':
      return recordVerification(room, event);
    case 'ended':
      return markFaultHealed(room, event.id, event.at);
    case 'runningCommands':
      return { ...room, runningCommands: event.runningCommands };
    case 'tour':
      return updateTour(room, event.tour);
    case 'books':
      return updateLedger(room, event.books, event.at);
    case 'drill':
      return { ...room, drill: event.drill };
    case 'session-opening':
      return { ...room, traffic: [] };
    case 'session-audited':
      return recordAudit(room, event);
    case 'zeca':
      return { ...clearOldResults(room), zeca: event.zeca };
    case 'conflict':
      return { ...room, conflict: event.conflict };
    case 'fact': {
      // A `fact` is a ready-made log entry. The entry `started` also clears the log and the payment counts, to hide
      // what happened while the nodes were starting.
      const isDemoStart = event.fact.type === 'started';
      const baseRoom = isDemoStart ? { ...room, log: [], traffic: [] } : room;
      return addLogLine(baseRoom, event.at, event.fact);
    }
    case 'write':
      return { ...room, traffic: updateTraffic(room.traffic, toEpochSeconds(event.at), event.outcome) };
    case 'reach': {
      // A node's `reach` is `up` or `down`, depending on whether the demo's server can reach the node.
      const previousReach = room.cluster.nodes.find((node) => node.name === event.node)?.reach;
      const updatedRoom = { ...room, cluster: reduceClusterView(room.cluster, event) };

      const isFirstReport = previousReach === undefined || previousReach === 'unknown';
      if (isFirstReport || previousReach === event.reach) return updatedRoom;
      return addLogLine(updatedRoom, event.at, { type: 'reach', node: event.node, reach: event.reach });
    }
    case 'lattice': {
      // A node has reported an event. `dated` has the form `{ id, at, event }`.
      const nodeEvent = event.dated.event;
      const cluster = reduceClusterView(room.cluster, event);
      const updatedRoom = { ...room, cluster };

      // The cluster's reducer ignores an event that a node has sent before. The log must ignore it too.
      const isNewEvent = findLastEventId(cluster, event.node) !== findLastEventId(room.cluster, event.node);
      if (!isNewEvent) return updatedRoom;
      return logNodeEvent(updatedRoom, event.node, event.at, nodeEvent);
    }
    case 'clock': {
      // The chart of a closed ledger ends with its last payment, and not with the idle time of the audit.
      const isClosed = room.books?.isClosed === true;
      return logSyncChange({
        ...room,
        cluster: reduceClusterView(room.cluster, event),
        traffic: isClosed ? room.traffic : updateTraffic(room.traffic, toEpochSeconds(event.at), null),
      });
    }
    case 'node':
    case 'status':
      return { ...room, cluster: reduceClusterView(room.cluster, event) };
  }
}

/** Lists the faults that have not been healed. `until` is the time at which a fault was healed. */
export function listActiveFaults(room: RoomView): readonly FaultView[] {
  return room.faults.filter((fault) => fault.until === null);
}

/** Returns the figures of the ledger that the chart, the measures and the drill's result show. */
export function getShownFigures(room: RoomView): SessionFigures {
  return room.closedSession ?? room;
}

/** Lists the faults that belong in the chart, which are those that have not ended before its first second. */
export function listChartFaults(room: RoomView): readonly FaultView[] {
  const firstSecond = getShownFigures(room).traffic[0]?.second ?? Infinity;
  return room.faults.filter(({ until }) => until === null || toEpochSeconds(until) >= firstSecond);
}

/** Removes the results of a finished tour and of an audited session, which must not be mistaken for what follows. */
function clearOldResults(room: RoomView): RoomView {
  const tour = room.tour?.running === true ? room.tour : null;
  const zeca = room.closedSession === null ? room.zeca : null;
  return { ...room, tour, zeca, closedSession: null };
}

/** Stores the progress of the tour. A step on a new ledger does not appear beside the figures of the audited ledger. */
function updateTour(room: RoomView, tour: TourView): RoomView {
  const isStart = tour.running && room.tour?.running !== true;
  if (isStart) return { ...clearOldResults(room), evidencePacks: [], tour };

  const hasOpenStep = tour.steps.some(({ state }) => state === 'announced' || state === 'running');
  const isLedgerOpen = room.books?.isClosed === false;
  return { ...(hasOpenStep && isLedgerOpen ? clearOldResults(room) : room), tour };
}

/**
 * Keeps the final figures and the evidence pack of the audited session. The audit's list of lost payments replaces the
 * takeover's first list, so that the page agrees with the pack.
 */
function recordAudit(
  room: RoomView,
  event: Extract<RoomEvent, { readonly type: 'session-audited' }>,
): RoomView {
  const { books, traffic, drill } = room;
  const finalDrill = drill?.result ? { ...drill, result: { ...drill.result, ...event.losses } } : drill;

  // A tour uses two ledgers, and its proof consists of the packs of both.
  const earlierPacks = room.tour?.running === true ? room.evidencePacks : [];
  const pack = { fileName: event.packFileName, verdict: event.verdict, siteLoss: drill?.how ?? null };

  const updatedRoom = {
    ...clearOldResults(room),
    closedSession: { books, traffic, drill: finalDrill },
    evidencePacks: [...earlierPacks, pack],
  };
  return addLogLine(updatedRoom, event.at, { type: 'audited', verdict: event.verdict });
}

/** Stores the result of a check of whether a fault has taken effect. */
function recordVerification(room: RoomView, event: Extract<RoomEvent, { readonly type: 'proof' }>): RoomView {
  const checkedFault = room.faults.find((fault) => fault.id === event.id);
  if (checkedFault === undefined) return room;

  // `proven` is the result of the check, and `dropped` counts the packets that the fault has dropped.
  const { proven, dropped } = event;
  const faults = room.faults.map((fault) => (fault === checkedFault ? { ...fault, proven, dropped } : fault));
  const updatedRoom = { ...room, faults };

  // A fault is checked repeatedly while it lasts, so only a change of the result is logged.
  if (checkedFault.proven === proven) return updatedRoom;
  return addLogLine(updatedRoom, event.at, { type: 'proof', request: checkedFault.request, proven, dropped });
}

function markFaultHealed(room: RoomView, faultId: number, healedAt: number): RoomView {
  const healedFault = room.faults.find((fault) => fault.id === faultId && fault.until === null);
  if (healedFault === undefined) return room;

  const faults = room.faults.map((fault) => (fault === healedFault ? { ...fault, until: healedAt } : fault));
  return addLogLine({ ...room, faults }, healedAt, { type: 'ended', request: healedFault.request });
}

/** Stores the new state of the payment ledger, and logs each site that has stopped or resumed settling payments. */
function updateLedger(room: RoomView, ledger: LedgerView, time: number): RoomView {
  const previousSites = room.books?.sites ?? [];
  let updatedRoom: RoomView = { ...room, books: ledger };

  for (const [index, site] of ledger.sites.entries()) {
    const wasPaying = previousSites[index]?.isPaying ?? true;
    if (site.isPaying === wasPaying) continue;
    updatedRoom = addLogLine(updatedRoom, time, { type: 'paying', site: site.name, isPaying: site.isPaying });
  }
  return updatedRoom;
}

function findLastEventId(cluster: RoomView['cluster'], nodeName: string): number | null {
  return cluster.nodes.find((node) => node.name === nodeName)?.lastEventId ?? null;
}

/** Logs an event that a node has reported, if the event is of interest to visitors. */
function logNodeEvent(room: RoomView, nodeName: string, time: number, event: LatticeEvent): RoomView {
  switch (event.type) {
    case 'mode':
      return logModeChange(room, time, nodeName, event.from, event.to);
    case 'reconciliation': {
      // Nodes reconcile all the time, so only the records that they recover after a fault are logged.
      const isRecovering = room.faults.some(
        ({ until: healedAt }) => healedAt !== null && time - healedAt < RECOVERY_WINDOW_MS,
      );
      const hasReceivedRecords = event.outcome !== 'failed' && event.pulled !== 0;
      if (!isRecovering || !hasReceivedRecords) return room;

      // A record that one node pulls is pushed by another node. Only pulled records count, so that none counts twice.
      return logReconciliation(room, time, nodeName, event.pulled);
    }
    case 'conflict': {
      // The ledger may write the same value on two nodes, so conflicts on its keys are expected.
      if (event.key.startsWith('ledger/')) return room;

      const isAlreadyLogged = room.log.some(({ fact }) => fact.type === 'conflict' && fact.key === event.key);
      if (isAlreadyLogged) return room;
      return addLogLine(room, time, { type: 'conflict', key: event.key, siblings: event.siblings });
    }
    // The remaining events are not logged.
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
    case 'deleted_again':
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

/** Logs a node's change of mode. Nodes that make the same change at nearly the same time share one line. */
function logModeChange(
  room: RoomView,
  time: number,
  nodeName: string,
  from: SyncMode,
  to: SyncMode,
): RoomView {
  const lastLine = room.log.findLast((line) => line.fact.type === 'mode');

  if (lastLine?.fact.type === 'mode') {
    const lastChange = lastLine.fact;
    const isSameChange = lastChange.from === from && lastChange.to === to;
    const isRecent = time - lastLine.at <= MODE_CHANGE_MERGE_WINDOW_MS;
    if (isSameChange && isRecent && !lastChange.nodes.includes(nodeName)) {
      return replaceLogEntry(room, lastLine, { ...lastChange, nodes: [...lastChange.nodes, nodeName] });
    }
  }

  return addLogLine(room, time, { type: 'mode', nodes: [nodeName], from, to });
}

/** Logs that a node has received missing records. If a recent line reports the same, the records are added to it. */
function logReconciliation(room: RoomView, time: number, nodeName: string, recordCount: number): RoomView {
  const lastLine = room.log.findLast((line) => line.fact.type === 'reconciled');

  if (lastLine?.fact.type === 'reconciled' && time - lastLine.at <= RECONCILIATION_MERGE_WINDOW_MS) {
    const nodeNames = new Set([...lastLine.fact.nodes, nodeName]);
    const totalCount = lastLine.fact.records + recordCount;
    return replaceLogEntry(room, lastLine, {
      type: 'reconciled',
      nodes: [...nodeNames],
      records: totalCount,
    });
  }

  return addLogLine(room, time, { type: 'reconciled', nodes: [nodeName], records: recordCount });
}

/**
 * Logs when the number of different states among the nodes has changed. No single node can report that the cluster has
 * diverged or converged, so this function compares the Merkle roots of all nodes.
 */
function logSyncChange(room: RoomView): RoomView {
  const stateCount = groupNodesByState(room.cluster).length;
  const lastEntry = room.log.findLast((line) => line.fact.type === 'states')?.fact;
  // Until the log reports otherwise, the nodes are assumed to be in sync.
  const loggedCount = lastEntry?.type === 'states' ? lastEntry.count : 1;

  // A count of 0 means that no node is responding.
  if (stateCount === 0 || stateCount === loggedCount) return room;
  return addLogLine(room, room.cluster.now, { type: 'states', count: stateCount });
}

/** Inserts a line at the position that its time requires, because events may arrive out of order. */
function addLogLine(room: RoomView, time: number, entry: LogEntry): RoomView {
  const newLine: LogLine = { id: room.lastLogId + 1, at: time, fact: entry };
  const insertionIndex = room.log.findLastIndex((line) => line.at <= time) + 1;
  const log = room.log.toSpliced(insertionIndex, 0, newLine).slice(-MAX_LOG_LINES);
  return { ...room, lastLogId: newLine.id, log };
}

function replaceLogEntry(room: RoomView, targetLine: LogLine, entry: LogEntry): RoomView {
  const log = room.log.map((line) => (line === targetLine ? { ...line, fact: entry } : line));
  return { ...room, log };
}

/**
 * Extends the payment counts up to the given second, and counts a payment in that second. Seconds without payments get
 * counts of zero, so that an outage is visible in the chart.
 *
 * @param outcome The outcome of the payment, or null to extend the counts without counting a payment.
 */
function updateTraffic(
  traffic: readonly TrafficSecond[],
  second: number,
  outcome: 'acknowledged' | 'failed' | null,
): readonly TrafficSecond[] {
  const lastSample = traffic.at(-1);
  const isInThePast = lastSample !== undefined && second < lastSample.second;
  if (isInThePast) return traffic;

  if (lastSample?.second === second) {
    if (outcome === null) return traffic;
    const updatedSample = { ...lastSample, [outcome]: lastSample[outcome] + 1 };
    return [...traffic.slice(0, -1), updatedSample];
  }

  // The given second is later than all samples, so empty samples are appended up to and including that second.
  const missingCount =
    lastSample === undefined ? 1 : Math.min(second - lastSample.second, MAX_TRAFFIC_SECONDS);
  const firstMissingSecond = second - missingCount + 1;
  const emptySamples = Array.from({ length: missingCount }, (_, index) => ({
    second: firstMissingSecond + index,
    acknowledged: 0,
    failed: 0,
  }));
  const extendedTraffic = [...traffic, ...emptySamples].slice(-MAX_TRAFFIC_SECONDS);

  // The given second now has a sample, in which the payment can be counted.
  return outcome === null ? extendedTraffic : updateTraffic(extendedTraffic, second, outcome);
}

function toEpochSeconds(epochMs: number): number {
  return Math.floor(epochMs / 1000);
}
