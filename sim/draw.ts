/**
 * Turns a seed into a schedule: everything about a run is drawn here, nothing later. Most runs are harmless in most
 * respects and bad in one or two, because a run that is bad in all of them rarely gets anywhere.
 */
import type { LungName } from '../node/protocol/events.ts';
import type { Paths } from './faults.ts';
import { drawNumberText, drawText, drawTtlMs, TTL_MAX_MS } from './generated-values.ts';
import { below, pick, rngOf, type Rng } from './rng.ts';
import {
  FORGERIES,
  KEY_TEXT_BYTES_MAX,
  LIES,
  type Schedule,
  type ScheduleOptions,
  type Step,
} from './schedule.ts';
import { neighbourhood, topologyOf } from './topology.ts';
import { WORLD_DEFAULTS, type Quality } from './world.ts';

/** Values set by the caller; a null value is drawn from the seed. */
export interface DrawOptions {
  readonly nodes: number | null;
  readonly faultsMs: number | null;
  readonly writesPerSecond: number | null;
  readonly beatMs: number | null;
  readonly wire: boolean | null;
  /** null: every node links with all members that it knows */
  readonly fullMeshMax: number | null;
}

export const NO_WISHES: DrawOptions = {
  nodes: null,
  faultsMs: null,
  writesPerSecond: null,
  beatMs: null,
  wire: null,
  fullMeshMax: null,
};

/** Above this many nodes gossip is a partial mesh, and few hosts write. */
const FULL_MESH_MAX = 32;
const WRITERS_MAX = 16;
/**
 * Above this many nodes nearly all events are heartbeats, so the heartbeat interval is 4 times longer and the tick
 * interval 2.5 times longer.
 */
const HUGE = 500;
/** The most hosts that are restored from a backup in one run. */
const RESTORED_MAX = 4;
/** Links per host of a partial mesh: gossipsub's mesh has 6 to 12. */
const DEGREE = 8;
/** Nodes start, link and find P2P before the first fault. */
const CALM_MS = 1_500;
const SHARED_KEYS = 5;
/**
 * Few writes: merging takes more than half of a run's time, and failures depend on when writes come, not on how many.
 */
const WRITES_PER_SECOND = [0.5, 1, 1, 2, 4];
/** Earlier faults end this long before a one-lung period, so that the links are up again. */
const SETTLE_MS = 4_000;
const ONE_LUNG_MS = 9_000;
/** Long enough for a failover and some writes. */
const EPISODE_MS = 4_000;
/** Each revocation takes seconds, in which all hosts beat. */
const REVOKING_MAX = 9;
/** A clock this far off is refused by the others. */
const FAR_MS = 60_000;
/** Offset of the seed of the generated values. No other random stream of any run starts from such a seed. */
const VALUE_STREAM = 2 ** 50;
/** The shares of a run's writes that have a time-to-live. A run without any keeps all its facts for the last checks. */
const TTL_SHARES = [0, 0.1, 0.1, 0.5];
/** Values that expire while they spread, values that expire during later faults, and any values. */
const TTL_RANGES_MS = [
  { min: 1, max: 1_000 },
  { min: 1, max: 60_000 },
  { min: 1, max: TTL_MAX_MS },
];

/** A random schedule. The same seed and wishes give the same schedule. */
export function draw(seed: number, wishes: DrawOptions = NO_WISHES): Schedule {
  // The world uses the same seed. Use a separate random stream, so that the schedule and the jitter are independent.
  const rng = rngOf(seed * 4 + 3);
  const nodes = wishes.nodes ?? 5 + below(rng, 5);
  const drawn = drawOptions(rng, seed, nodes, wishes);
  const common = drawSteps(rng, drawn, wishes.writesPerSecond ?? pick(rng, WRITES_PER_SECOND));
  const rare = rngOf(seed * 4 + 1);
  const plainSteps = withLoad(withEpisodes(common, rare, drawn), rare);
  const steps = addGeneratedValues(plainSteps, rngOf(seed * 4 + VALUE_STREAM));
  const isRevoking = nodes <= REVOKING_MAX && wishes.fullMeshMax === null && chance(rare, 0.15);
  const isSlow = steps.some((step) => step.do === 'clock');
  const options = {
    ...drawn,
    budgetMs: isSlow ? SLOW_BUDGET_MS : drawn.budgetMs,
    ...(isRevoking && { revocations: Math.min(nodes - 2, 1 + below(rare, 3)) }),
  };
  return { version: 1, seed, options, steps };
}

const BUDGET_MS = 30_000;
/** Stamps of a clock that was ahead are refused for a minute (aheadMaxMs), and a session may wait for half of one. */
const SLOW_BUDGET_MS = 120_000;

function drawOptions(rng: Rng, seed: number, nodes: number, wishes: DrawOptions): ScheduleOptions {
  const isLarge = nodes > FULL_MESH_MAX;
  const isDrifting = chance(rng, 0.1);
  const isSkewed = chance(rng, 0.15);
  const flush = pick(rng, [0.5, 0.5, 1, 1, 5, 50]);
  const hosts = Array.from({ length: nodes }, () => ({
    flushMs: round(flush * between(rng, 0.5, 1.5)),
    driftPpm: Math.round((isDrifting ? 20_000 : 100) * between(rng, -1, 1)),
    offsetMs: Math.round((isSkewed ? 12_000 : 200) * between(rng, -1, 1)),
  }));
  const degree = isLarge ? DEGREE : null;
  const coreSize = chance(rng, 0.5) ? Math.floor(nodes / 2) + 1 : 2 + below(rng, Math.max(1, nodes - 2));
  return {
    nodes,
    faultsMs: wishes.faultsMs ?? 60_000,
    budgetMs: BUDGET_MS,
    quality: drawQuality(rng),
    degree,
    wire: wishes.wire ?? (!isLarge && chance(rng, 0.15)),
    hosts,
    overrides: {
      ...drawOverrides(rng, nodes, wishes.beatMs),
      ...(wishes.fullMeshMax !== null && { fullMeshMax: wishes.fullMeshMax }),
    },
    core:
      degree === null
        ? sample(rng, nodes, coreSize)
        : neighbourhood(topologyOf(seed, nodes, degree), below(rng, nodes), coreSize),
    others: chance(rng, 0.5) ? 'cut' : 'dead',
  };
}

function drawOverrides(rng: Rng, nodes: number, wishedMs: number | null): ScheduleOptions['overrides'] {
  // An unused draw: without it, the seeds that tests name would get other schedules.
  if (nodes <= FULL_MESH_MAX) rng();
  const beatMs = wishedMs ?? (nodes > HUGE ? 1_000 : null);
  return {
    // As on real nodes. In a large cluster, certificates would dominate the run time.
    ...(nodes > FULL_MESH_MAX ? {} : { admission: 'key' as const }),
    ...(beatMs === null ? {} : { beatMs }),
    ...(nodes > HUGE ? { tickMs: 250 } : {}),
    ...(chance(rng, 0.2) ? { forgetMs: 5_000 + below(rng, 10_000) } : {}),
    ...(chance(rng, 0.1) ? { graceMs: 20_000 + below(rng, 20_000) } : {}),
    ...(chance(rng, 0.3) ? { collectAfterMs: 1_000 + below(rng, 5_000) } : {}),
  };
}

function drawQuality(rng: Rng): Readonly<Record<LungName, Quality>> {
  const { p2p, http } = WORLD_DEFAULTS.quality;
  const kind = rng();
  if (kind < 0.6) return WORLD_DEFAULTS.quality;
  const latencyMs = [between(rng, 2, 20), between(rng, 20, 80)].map(round) as [number, number];
  if (kind < 0.75) return { p2p: { ...p2p, latencyMs }, http: { ...http, latencyMs } };
  const bad = {
    loss: round(0.03 * rng()),
    duplicate: round(0.03 * rng()),
    reorder: round(0.1 * rng()),
  };
  if (kind < 0.9) return { p2p: { ...p2p, ...bad }, http: { ...http, ...bad } };
  return { p2p: { ...bad, latencyMs }, http: { ...bad, latencyMs } };
}

function drawSteps(rng: Rng, options: ScheduleOptions, writesPerSecond: number): readonly Step[] {
  const quiet = drawQuiet(rng, options);
  const bare = [
    ...drawFaults(rng, options, quiet),
    ...drawWrites(rng, options, writesPerSecond),
    ...(quiet === null ? [] : [quiet.step]),
  ];
  // Break ties by position, so that the order and the ids do not depend on the sort algorithm.
  const sorted = bare.map((step, i) => ({ step, i })).sort((a, b) => a.step.at - b.step.at || a.i - b.i);
  return numbered(
    sorted.map(({ step }) => step),
    rng,
  );
}

/** A step without an id. Deletes and restores do not yet refer to an earlier step. */
type Bare = DistributiveOmit<Step, 'id'>;
type DistributiveOmit<T, K extends keyof never> = T extends unknown ? Omit<T, K> : never;

/** Assigns ids, and points each delete at an earlier fact and each restore at an earlier backup. */
function numbered(bare: readonly Bare[], rng: Rng): readonly Step[] {
  const facts: number[] = [];
  const backups = new Map<number, number>();
  return bare.map((step, id): Step => {
    switch (step.do) {
      case 'facts':
        facts.push(id);
        return { ...step, id };
      case 'delete':
        // Prefer recent facts, so that the delete spreads while the fact is still spreading.
        return { ...step, id, fact: facts[facts.length - 1 - Math.floor(facts.length * rng() * rng())] ?? 0 };
      case 'backup':
        if (!backups.has(step.host)) backups.set(step.host, id);
        return { ...step, id };
      case 'kill':
        return { ...step, id, backup: step.backup === null ? null : (backups.get(step.host) ?? null) };
      case 'share':
      case 'cut':
      case 'delay':
      case 'full':
      case 'stall':
      case 'clock':
      case 'force':
      case 'forge':
      case 'impersonate':
      case 'equivocate':
      case 'one-lung':
        return { ...step, id };
    }
  });
}

// ── writes ─────────────────────────────────────────────────────────────────────────────────────────────────────────

function drawWrites(
  rng: Rng,
  { nodes, faultsMs, degree }: ScheduleOptions,
  perSecond: number,
): readonly Bare[] {
  const writers = degree === null ? nodes : Math.min(nodes, WRITERS_MAX);
  const steps: Bare[] = [];
  const isWordy = chance(rng, 0.1);
  for (let at = CALM_MS; at < faultsMs; at = round(at + (2_000 * rng()) / perSecond)) {
    const kind = rng();
    const host = below(rng, writers);
    const bytes = isWordy ? below(rng, 4_000) : below(rng, 60);
    if (kind < 0.6)
      steps.push({ do: 'facts', at, host, count: 1, gapMs: 0, bytes, wait: drawWait(rng, degree === null) });
    else if (kind < 0.63) {
      const count = 5 + below(rng, 20);
      steps.push({ do: 'facts', at, host, count, gapMs: round(5 * rng()), bytes, wait: null });
      at += (500 * count) / perSecond;
    } else if (kind < 0.77) steps.push({ do: 'share', at, hosts: [host], key: below(rng, SHARED_KEYS) });
    else if (kind < 0.87) {
      const hosts = sample(rng, writers, 2 + below(rng, 2));
      steps.push({ do: 'share', at, hosts, key: below(rng, SHARED_KEYS) });
    } else steps.push({ do: 'delete', at, host, fact: 0 });
  }
  return steps;
}

/** Gives each write a generated key and number, and some writes a time-to-live. */
function addGeneratedValues(steps: readonly Step[], rng: Rng): readonly Step[] {
  const ttlShare = pick(rng, TTL_SHARES);
  const sharedKeyTexts = Array.from({ length: SHARED_KEYS + 1 }, () => drawText(rng, KEY_TEXT_BYTES_MAX));

  return steps.map((step) => {
    if (step.do !== 'facts' && step.do !== 'share') return step;

    const sharedKeyText = step.do === 'share' ? sharedKeyTexts[step.key] : undefined;
    const keyText = sharedKeyText ?? drawText(rng, KEY_TEXT_BYTES_MAX);
    const numberText = drawNumberText(rng);
    const expiry = chance(rng, ttlShare) && { ttlMs: drawTtlMs(rng, pick(rng, TTL_RANGES_MS)) };
    return { ...step, keyText, numberText, ...expiry };
  });
}

function drawWait(rng: Rng, isSmall: boolean) {
  if (!isSmall || !chance(rng, 0.15)) return null;
  return { need: pick(rng, [2, 'majority', 'majority', 'all'] as const), timeoutMs: 200 + below(rng, 3_000) };
}

// ── faults ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** A period whose only fault is one lung cut everywhere, so that the promise for that case (P4) can be checked. */
interface Quiet {
  readonly from: number;
  readonly to: number;
  readonly step: Bare;
}

function drawQuiet(rng: Rng, { nodes, faultsMs }: ScheduleOptions): Quiet | null {
  if (!chance(rng, 0.5) || faultsMs < 3 * (SETTLE_MS + ONE_LUNG_MS)) return null;
  const at = Math.round(between(rng, CALM_MS + SETTLE_MS, faultsMs - ONE_LUNG_MS));
  const lung = pick(rng, ['p2p', 'http'] as const);
  const deaf = lung === 'http' && chance(rng, 0.5) ? below(rng, nodes) : null;
  const step: Bare = { do: 'one-lung', at, forMs: ONE_LUNG_MS, lung, host: below(rng, nodes), deaf };
  return { from: at - SETTLE_MS, to: at + ONE_LUNG_MS, step };
}

function drawFaults(rng: Rng, options: ScheduleOptions, quiet: Quiet | null): readonly Bare[] {
  const { nodes, faultsMs } = options;
  const cast: Cast = {
    nodes,
    // A restore loses data. Restore fewer than half of the hosts, or the loss may be permanent.
    restorable: chance(rng, 0.4)
      ? sample(rng, nodes, 1 + below(rng, Math.min(RESTORED_MAX, Math.floor((nodes - 1) / 2))))
      : [],
    clockless: chance(rng, 0.25) ? below(rng, nodes) : null,
    liar: chance(rng, 0.1) ? below(rng, nodes) : null,
  };
  const steps: Bare[] = cast.restorable.map((host) => ({
    do: 'backup' as const,
    at: round(between(rng, CALM_MS, faultsMs / 2)),
    host,
  }));
  const meanMs = 500 + 5_000 * rng();
  for (let at = CALM_MS + meanMs * rng(); at < faultsMs; at += 2 * meanMs * rng()) {
    const lastsMs = chance(rng, 0.15) ? between(rng, 5_000, 25_000) : between(rng, 100, 5_000);
    const forMs = Math.min(
      lastsMs,
      faultsMs - at,
      quiet !== null && at < quiet.from ? quiet.from - at : Infinity,
    );
    // Always draw the fault, so that the quiet period removes faults without changing the others.
    const fault = drawFault(rng, cast, round(at), round(forMs));
    const writes = [...drawAfterJump(rng, fault, nodes), ...writesAroundRestore(fault, faultsMs)];
    if (quiet === null || at < quiet.from || at >= quiet.to) steps.push(fault, ...writes);
  }
  return steps;
}

/**
 * Writes on a host whose clock has jumped far: right after the jump, when the host has not noticed and they can do
 * harm, and near the end of the fault, when it must have noticed.
 */
function drawAfterJump(rng: Rng, fault: Bare, nodes: number): readonly Bare[] {
  if (fault.do !== 'clock' || Math.abs(fault.byMs) < FAR_MS) return [];
  const { host } = fault;
  const at = round(fault.at + between(rng, 1, 60));
  const wait = { need: pick(rng, [2, nodes, 'all'] as const), timeoutMs: 1_000 };
  return [
    { do: 'facts', at, host, count: 1, gapMs: 0, bytes: 0, wait },
    { do: 'facts', at, host, count: 2, gapMs: 20, bytes: 0, wait: null },
    { do: 'facts', at: round(fault.at + 0.9 * fault.forMs), host, count: 1, gapMs: 0, bytes: 0, wait: null },
  ];
}

/** A host writes a key, forgets that in a restore, and writes the key twice more before it hears from anybody. */
function writesAroundRestore(fault: Bare, faultsMs: number): readonly Bare[] {
  if (fault.do !== 'kill' || fault.backup === null) return [];
  const startedAt = fault.at + fault.forMs;
  return [fault.at - 100, startedAt + 0.1, startedAt + 0.2]
    .filter((at) => at >= CALM_MS && at < faultsMs)
    .map((at) => ({ do: 'share', at: round(at), hosts: [fault.host], key: SHARED_KEYS }));
}

/** Who plays which part in a run. */
interface Cast {
  readonly nodes: number;
  readonly restorable: readonly number[];
  readonly clockless: number | null;
  readonly liar: number | null;
}

function drawFault(rng: Rng, cast: Cast, at: number, forMs: number): Bare {
  const { nodes } = cast;
  const host = below(rng, nodes);
  const kind = rng();
  if (kind < 0.42) return { do: 'cut', at, forMs, paths: drawPaths(rng, nodes) };
  if (kind < 0.47) {
    const byMs = Math.round(between(rng, 50, 1_500));
    return { do: 'delay', at, forMs, paths: drawPaths(rng, nodes), byMs };
  }
  if (kind < 0.67) {
    const isRestored = cast.restorable.length > 0 && chance(rng, 0.4);
    const victim = isRestored ? pick(rng, cast.restorable) : host;
    // A placeholder: `numbered` replaces it with this host's first backup, if there is an earlier one.
    const backup = isRestored ? 0 : null;
    return { do: 'kill', at, forMs, host: victim, keepsSyncing: chance(rng, 0.5), backup };
  }
  if (kind < 0.75) return { do: 'stall', at, forMs, host };
  if (kind < 0.81) {
    if (cast.clockless !== null && chance(rng, 0.5)) {
      const byMs = pick(rng, [3_600_000, -3_600_000, 100_000, -100_000]);
      return { do: 'clock', at, forMs, host: cast.clockless, byMs };
    }
    return { do: 'clock', at, forMs, host, byMs: Math.round(between(rng, -15_000, 15_000)) };
  }
  if (kind < 0.84) return { do: 'force', at, forMs, host, mode: pick(rng, ['P2P', 'HTTP'] as const) };
  if (kind < 0.9) return { do: 'forge', at, host, how: pick(rng, FORGERIES) };
  if (kind < 0.94 && cast.liar !== null) {
    return { do: 'equivocate', at, host: cast.liar, to: (cast.liar + 1 + below(rng, nodes - 1)) % nodes };
  }
  return { do: 'cut', at, forMs: Math.min(forMs, 700), paths: drawPaths(rng, nodes) };
}

function drawPaths(rng: Rng, nodes: number): Paths {
  const all = Array.from({ length: nodes }, (_, i) => i);
  const lungs = pick<readonly LungName[]>(rng, [
    ['p2p'],
    ['p2p'],
    ['http'],
    ['p2p', 'http'],
    ['p2p', 'http'],
  ]);
  const oneWay = chance(rng, 0.2);
  const kind = rng();
  if (kind < 0.4) return { from: [below(rng, nodes)], to: all, lungs, oneWay };
  if (kind < 0.75) {
    const side = sample(rng, nodes, 1 + below(rng, nodes - 1));
    return { from: side, to: all.filter((one) => !side.includes(one)), lungs, oneWay };
  }
  if (kind < 0.9) return { from: [below(rng, nodes)], to: [below(rng, nodes)], lungs, oneWay };
  return { from: all, to: all, lungs, oneWay: true };
}

/** A fault of one host that matters only while another host's writes wait for it. */
type Episode = (rng: Rng, host: number, nodes: number) => readonly DistributiveOmit<Bare, 'at'>[];

const EPISODES: readonly (readonly [Episode, writes: { count: number; gapMs: number }])[] = [
  // The host is cut off from P2P, and an impostor answers for it over HTTP.
  [
    (rng, host, nodes) => {
      const to = Array.from({ length: nodes }, (_, i) => i);
      return [
        { do: 'cut', forMs: EPISODE_MS, paths: { from: [host], to, lungs: ['p2p'], oneWay: false } },
        { do: 'impersonate', forMs: EPISODE_MS, host, how: pick(rng, LIES) },
      ];
    },
    { count: 3, gapMs: 300 },
  ],
  // Its disk fills up in the middle of a message.
  [(rng, host) => [{ do: 'full', forMs: EPISODE_MS, host, room: below(rng, 8) }], { count: 8, gapMs: 0 }],
];

/**
 * Some runs get episodes. Halfway through each, another host writes with `w=all`.
 *
 * @param rng a separate stream, so that the other draws do not change
 */
function withEpisodes(steps: readonly Step[], rng: Rng, { nodes, faultsMs, degree }: ScheduleOptions) {
  const added = EPISODES.flatMap(([episode, writes]): readonly Bare[] => {
    if (degree !== null || !chance(rng, 0.3)) return [];
    const at = round(between(rng, CALM_MS, faultsMs - EPISODE_MS));
    const isQuiet = steps.some(
      (step) => step.do === 'one-lung' && at < step.at + step.forMs && step.at < at + EPISODE_MS + SETTLE_MS,
    );
    if (isQuiet || at < CALM_MS) return [];
    const host = below(rng, nodes);
    const faults = episode(rng, host, nodes).map((fault) => ({ ...fault, at }));
    const writer = (host + 1 + below(rng, nodes - 1)) % nodes;
    const wait = { need: 'all', timeoutMs: 500 } as const;
    return [...faults, { do: 'facts', at: at + EPISODE_MS / 2, host: writer, ...writes, bytes: 0, wait }];
  });
  const all: readonly Step[] = [...steps, ...added.map((step, i) => ({ ...step, id: steps.length + i }))];
  return all.toSorted((a, b) => a.at - b.at);
}

/** Senders batch their records only under load, so some one-lung periods get one. */
function withLoad(steps: readonly Step[], rng: Rng): readonly Step[] {
  return steps.map((step) =>
    step.do === 'one-lung' && chance(rng, 0.6) ? { ...step, perSecond: 50 + below(rng, 200) } : step,
  );
}

// ── draws ──────────────────────────────────────────────────────────────────────────────────────────────────────────

function chance(rng: Rng, share: number): boolean {
  return rng() < share;
}

function between(rng: Rng, least: number, most: number): number {
  return least + (most - least) * rng();
}

/** To the microsecond: a schedule's numbers should be readable. */
function round(value: number): number {
  return Math.round(value * 1_000) / 1_000;
}

/** @returns `size` different numbers below `count`, ascending */
function sample(rng: Rng, count: number, size: number): readonly number[] {
  const left = Array.from({ length: count }, (_, i) => i);
  const taken = Array.from(
    { length: Math.min(size, count) },
    () => left.splice(below(rng, left.length), 1)[0] ?? 0,
  );
  return taken.sort((a, b) => a - b);
}
