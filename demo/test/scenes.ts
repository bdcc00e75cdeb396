/** The states of the control room that need the most space, as events. The figures are as long as real ones get. */
import { LEDGER_CHECKERS } from '../../gate/workloads/ledger/checkers.ts';
import { TOUR_STEPS } from '../room/model.ts';
import type {
  DrillView,
  FaultRequest,
  LedgerView,
  PaymentAttempt,
  RoomEvent,
  SiteView,
  StepDetail,
  TakeoverResult,
  TourStep,
  TourStepName,
} from '../room/model.ts';
import { createClusterEvents, STAGED_PACK_FILES } from './staged-room.ts';

const at = Date.now();
const NODES = ['node1', 'node2', 'node3', 'node4', 'node5'];
const PAYMENT = { from: 'Aurora', to: 'Benedito', amount: 123_456 };
const TAKEOVER: TakeoverResult = {
  recoveryMs: 12_300,
  outageMs: 62_000,
  lostCount: 1_234,
  lostAmount: 12_345_678,
  firstLostPayments: [{ id: 'north.1.1', ...PAYMENT }],
};
const LOSSLESS_TAKEOVER: TakeoverResult = { ...TAKEOVER, lostCount: 0, lostAmount: 0, firstLostPayments: [] };
const STEP_DETAILS: Partial<Record<TourStepName, StepDetail>> = {
  takeOver: { type: 'takeover', result: LOSSLESS_TAKEOVER },
  destroyCutOff: { type: 'takeover', result: TAKEOVER },
  audit: { type: 'audited', transfers: 16_027 },
};

export const STEADY: readonly RoomEvent[] = [
  ...createClusterEvents(NODES, 'a'.repeat(64)),
  { type: 'fact', at, fact: { type: 'started', nodes: NODES.length } },
  createLedgerEvent(),
  ...Array.from({ length: 600 }, (_, index): RoomEvent => ({
    type: 'write',
    at: at - 30_000 + index * 50,
    node: 'node1',
    outcome: 'acknowledged',
  })),
];

/** The sites are cut apart, Zeca has tried to pay twice, and a visitor has created a conflict. */
export const SPLIT: readonly RoomEvent[] = [
  ...STEADY,
  createFaultEvent(1, { kind: 'partition', groups: [NODES.slice(0, 2), NODES.slice(2)], lung: 'both' }),
  {
    type: 'zeca',
    at,
    zeca: {
      kind: 'twice',
      amount: 100_000,
      attempts: [createAttempt('north', 'settled'), createAttempt('south', 'funds-unreachable')],
      isOver: true,
    },
  },
  {
    type: 'conflict',
    at,
    conflict: { key: 'item/1', winner: 'node1', siblings: ['node5'], agreeing: NODES, settled: false },
  },
];

/** Both lungs are cut everywhere, and the server has run into an error. */
export const OUTAGE: readonly RoomEvent[] = [
  ...STEADY,
  createFaultEvent(1, { kind: 'cut', nodes: NODES, everywhere: true, lung: 'both' }),
  createFaultEvent(2, { kind: 'kill', node: 'node5' }),
  { type: 'reach', at, node: 'node5', reach: 'down' },
  { type: 'fact', at, fact: { type: 'error', detail: 'the connection was refused' } },
  createLedgerEvent({ isPaying: false }),
];

export const SITE_LOST: readonly RoomEvent[] = [
  ...STEADY,
  createFaultEvent(1, { kind: 'partition', groups: [NODES.slice(0, 2), NODES.slice(2)], lung: 'both' }),
  createFaultEvent(2, { kind: 'kill', node: 'node1' }),
  createFaultEvent(3, { kind: 'kill', node: 'node2' }),
  createDrillEvent({ how: 'destroyed', stage: 'lost', result: null }),
];

export const TAKEN_OVER: readonly RoomEvent[] = [
  ...SITE_LOST,
  createDrillEvent({ how: 'isolated', stage: 'taken-over', result: TAKEOVER }),
];

/** The tour has audited both of its ledgers, and a new ledger has started. */
export const AUDITED: readonly RoomEvent[] = [
  ...SITE_LOST,
  createTourEvent('takeOver', 'running'),
  createDrillEvent({ how: 'connected', stage: 'taken-over', result: LOSSLESS_TAKEOVER }),
  {
    type: 'session-audited',
    at,
    verdict: 'pass',
    losses: LOSSLESS_TAKEOVER,
    packFileName: STAGED_PACK_FILES[0],
  },
  createDrillEvent({ how: 'destroyed', stage: 'taken-over', result: TAKEOVER }),
  ...[1, 2, 3].map((id): RoomEvent => ({ type: 'ended', at, id })),
  createTourEvent('audit', 'running'),
  { type: 'session-audited', at, verdict: 'pass', losses: TAKEOVER, packFileName: STAGED_PACK_FILES[1] },
  createTourEvent('audit', 'pass', { isRunning: false }),
  { type: 'session-opening', at },
  { type: 'drill', at, drill: null },
  createLedgerEvent({ settledCount: 20, lateCount: 0 }),
];

/** Creates the event of a tour whose earlier steps have passed. If it no longer runs, the later steps are skipped. */
export function createTourEvent(
  stepName: TourStepName,
  state: TourStep['state'],
  { isRunning = true } = {},
): RoomEvent {
  const currentIndex = TOUR_STEPS.indexOf(stepName);
  const steps = TOUR_STEPS.map((name, index): TourStep => {
    const step = { name, node: 'node1', detail: null };
    if (index < currentIndex) return { ...step, state: 'pass' };
    if (index > currentIndex) return { ...step, state: isRunning ? 'waiting' : 'skipped' };
    if (state === 'inconclusive') return { ...step, state, detail: { type: 'undecided' } };
    return {
      ...step,
      state,
      detail: state === 'pass' ? (STEP_DETAILS[name] ?? { type: 'pause', ms: 1_230 }) : null,
    };
  });
  return { type: 'tour', at, tour: { running: isRunning, steps } };
}

export function createLedgerEvent({
  isPaying = true,
  settledCount = 16_027,
  lateCount = 1_234,
} = {}): RoomEvent {
  const createSite = (name: string, nodes: readonly string[]): SiteView => ({
    name,
    nodes,
    processes: [1, 2].map((number) => ({
      name: `${name}-${number}`,
      state: isPaying ? 'serving' : 'waiting',
    })),
    recent: ['1', '2', '3'].map((id) => ({ id, ...PAYMENT })),
    waiting: isPaying ? 0 : 1_200,
    isPaying,
    pauseMs: isPaying ? 0 : 62_000,
    longestPauseMs: 62_000,
  });
  const books: LedgerView = {
    sites: [createSite('north', NODES.slice(0, 2)), createSite('south', NODES.slice(2, 4))],
    shared: 'node5',
    money: { bySite: { north: 2_000_000_000, south: 2_000_002_000 }, inTransit: 1_000, total: 4_000_003_000 },
    measures: {
      settledCount,
      lateCount,
      availability: 0.9123,
      availabilityTarget: 0.999,
      latency: { p50Ms: 123, p95Ms: 12_300, p99Ms: 62_000 },
      latencyLimitMs: 40_000,
      overLimitShare: 0.1234,
      systemRefusalShare: 0.1234,
      payerRefusalShare: 0.1234,
      inDoubtCount: 1_234,
      expiredCount: 1_234,
    },
    checks: LEDGER_CHECKERS.map(({ name }) => ({ name, verdict: 'unknown' })),
    isFrozen: false,
    isClosed: false,
  };
  return { type: 'books', at, books };
}

function createFaultEvent(id: number, request: FaultRequest): RoomEvent {
  return {
    type: 'begun',
    at,
    fault: { id, request, from: at - 20_000, until: null, proven: true, dropped: 1_234 },
  };
}

function createDrillEvent(drill: Omit<DrillView, 'site'>): RoomEvent {
  return { type: 'drill', at, drill: { site: 'north', ...drill } };
}

function createAttempt(site: string, outcome: PaymentAttempt['outcome']): PaymentAttempt {
  const receipt = { id: `${site}.1.1`, from: 'Zeca', amount: 100_000, entry: 1, acceptedAt: at, json: '{}' };
  return { site, to: 'Aurora', outcome, receipt: { ...receipt, isSiteOnly: true, isValid: true } };
}
