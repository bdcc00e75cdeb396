/**
 * One round: injects a fault on a node and times the failover, then lifts the fault and times the failback.
 * Times come from the nodes' own events and from the write probe.
 *
 *   fault ─ detected ─ mode switched ─ first write crosses          lifted ─ first link ─ back in P2P ─ roots equal
 */
import type { InjectionTimes } from '../../chaos/core/fault.ts';
import { Nemesis } from '../../chaos/core/nemesis/nemesis.ts';
import { standaloneLab } from '../../chaos/core/standalone-lab.ts';
import type { FaultWatch } from '../../chaos/core/workload.ts';
import type { SyncMode } from '../../node/protocol/events.ts';
import type { ProbeWrite } from './write-probe.ts';
import { unseenMs } from './write-probe.ts';
import { specOf } from './faults.ts';
import type { FaultName } from './faults.ts';
import type { ObservedCluster } from './observed-cluster.ts';
import { isSteady, type Watch } from './watch.ts';

/** What is timed, in the order in which it happens; all in ms. */
export const MEASURES = {
  suspected: 'fault → first suspicion',
  detect: 'fault → noticed',
  decide: 'noticed → sync_mode',
  failover: 'fault → sync_mode',
  crossed: 'fault → first new write crosses',
  unseen: 'longest a fresh write stayed unseen',
  ready: 'launched → P2P',
  firstLink: 'lifted → first P2P link',
  relinked: 'lifted → all P2P links',
  failback: 'lifted → sync_mode P2P',
  equal: 'lifted → equal roots, fresh writes',
  recovered: 'lifted → P2P (or all links), equal roots',
} as const;
export type Measure = keyof typeof MEASURES;

export interface Round {
  readonly fault: FaultName;
  readonly number: number;
  readonly victim: string;
  /** without those that do not apply to the fault */
  readonly ms: Readonly<Partial<Record<Measure, number>>>;
  /** mode changes that the fault does not explain (on other nodes, or flapping); one line each */
  readonly falseSwitches: readonly string[];
  /** writes refused by nodes that run */
  readonly refused: number;
  /** failed checks of the fault itself: it did not take effect, or did not heal */
  readonly failedChecks: readonly string[];
  /** conditions that timed out; their times are then the time limit */
  readonly timedOut: readonly string[];
}

const STEADY_LIMIT_MS = 60_000;
const NOTICE_LIMIT_MS = 15_000;
const WRITE_LIMIT_MS = 10_000;
const RECOVERY_LIMIT_MS = 30_000;
/** Writes to wait for before the fault, and again once it is noticed, so that each node writes about twice. */
const WRITES_BEFORE = 6;
const WRITES_AFTER = 10;
/** A write acknowledged this shortly before the fault may still have been in flight. */
const IN_FLIGHT_MS = 100;

interface RoundOptions {
  readonly fault: FaultName;
  readonly number: number;
  /** an index into the nodes, modulo their number */
  readonly victim: number;
  /** also probes every port from every node, before and after; this takes a second or two, and is not timed */
  readonly probes: boolean;
}

export async function runRound(observed: ObservedCluster, options: RoundOptions): Promise<Round> {
  const { fault: kind, number, probes } = options;
  const { cluster, watches, probe } = observed;
  const victim = watches.all[options.victim % watches.all.length];
  if (victim === undefined) throw new RangeError('the cluster has no nodes');
  const timeline = new Timeline(observed, victim, kind);
  await timeline.reachSteadyState();
  await timeline.awaitWrites(WRITES_BEFORE + Math.random() * WRITES_BEFORE, 'before');
  const beganAt = Date.now();
  const refusedBefore = probe.refused;

  const lab = standaloneLab(cluster);
  const { history } = lab;
  const timedOut: string[] = [];
  const inTime = async (what: string, claim: () => boolean, limitMs: number): Promise<void> => {
    if (!(await watches.until(claim, limitMs))) timedOut.push(what);
  };
  let localWrite: ProbeWrite | null | undefined;
  let times: Round['ms'] = {};
  const timing: FaultWatch = {
    inForce: async ({ begunAt, completeAt }) => {
      const injected = { beganAt: history.epochMsOf(begunAt), completeAt: history.epochMsOf(completeAt) };
      await inTime('the fault is noticed', () => timeline.hasNoticed(injected.beganAt), NOTICE_LIMIT_MS);
      await timeline.awaitWrites(WRITES_AFTER, 'after');
      if (kind === 'both-cut') localWrite = await probe.write(victim.name);
      probe.pause();
      await inTime('every write is seen', () => probe.allSeen, WRITE_LIMIT_MS);
      times = timeline.timesOf(injected);
    },
    healed: async (liftedAt) => {
      const at = history.epochMsOf(liftedAt);
      probe.rotate([], watches.names);
      const fresh = await timeline.writeFresh();
      await inTime('everything is as before', () => timeline.hasRecovered(at, fresh), RECOVERY_LIMIT_MS);
      times = { ...times, ...timeline.recoveryTimes(at, fresh) };
    },
  };
  const nemesis = new Nemesis(lab, [{ watch: () => timing, checksHealLate: true }], {
    probes,
    proofLimitMs: 0,
  });
  const spec = specOf(kind, cluster.backend, watches.names, victim.name);
  const fault = await nemesis.inject({ do: 'fault', id: number, at: 0, holdMs: 0, spec });
  const { doubts } = await fault.heal();
  if (!('recovered' in times)) throw new Error(`the fault ${kind} failed: ${doubts.join('; ')}`);
  return {
    fault: kind,
    number,
    victim: victim.name,
    ms: times,
    falseSwitches: timeline.falseSwitches(beganAt),
    refused: probe.refused - refusedBefore + (localWrite === null ? 1 : 0),
    failedChecks: doubts,
    timedOut,
  };
}

/** The victim's expected mode under each fault; null: its mode is not checked. */
const MODES: Readonly<Record<FaultName, SyncMode | null>> = {
  'black-hole': 'HTTP',
  'one-way': 'HTTP',
  'both-cut': 'NONE',
  kill: null,
  freeze: null,
};

/** How often the victim's mode may change: out of P2P and back; a change to NONE, or a start, passes through HTTP. */
const SWITCHES: Readonly<Record<FaultName, number>> = {
  'black-hole': 2,
  'one-way': 2,
  'both-cut': 4,
  kill: 2,
  freeze: 2,
};

/** Reads the times of one round from the watches and the probe. */
class Timeline {
  readonly #observed: ObservedCluster;
  readonly #victim: Watch;
  readonly #others: readonly Watch[];
  readonly #kind: FaultName;

  constructor(observed: ObservedCluster, victim: Watch, kind: FaultName) {
    this.#observed = observed;
    this.#kind = kind;
    this.#victim = victim;
    this.#others = observed.watches.all.filter((watch) => watch !== victim);
  }

  /** Waits for the steady state, and then starts the writes on the nodes that the fault leaves connected. */
  async reachSteadyState(): Promise<void> {
    const { watches, probe } = this.#observed;
    probe.rotate([], watches.names);
    const steady = await watches.until(() => isSteady(watches.all) && probe.allSeen, STEADY_LIMIT_MS);
    if (!steady) throw new Error(`no steady state within ${STEADY_LIMIT_MS} ms: ${describe(watches.all)}`);
    const isIsolated = MODES[this.#kind] !== 'HTTP';
    const connected = isIsolated ? this.#others.map(({ name }) => name) : watches.names;
    probe.rotate(connected, connected);
  }

  async awaitWrites(count: number, when: string): Promise<void> {
    const { watches, probe } = this.#observed;
    const from = probe.writes.length;
    if (!(await watches.until(() => probe.writes.length >= from + count, WRITE_LIMIT_MS)))
      throw new Error(`nobody takes writes ${when} the fault: ${describe(watches.all)}`);
  }

  /** Whether all running nodes report the victim's links as dead, and the victim is in the expected mode. */
  hasNoticed(since: number): boolean {
    const mode = MODES[this.#kind];
    if (!this.#others.every((other) => isDead(other, this.#victim, since))) return false;
    if (mode === null) return true;
    const { value, at } = this.#victim.mode;
    return value === mode && at >= since && this.#others.every((other) => isDead(this.#victim, other, since));
  }

  timesOf({ beganAt, completeAt }: InjectionTimes): Round['ms'] {
    const { probe } = this.#observed;
    const from = (at: number): number => Math.max(0, at - beganAt);
    const now = Date.now();
    const mode = MODES[this.#kind];
    const observers = mode === null ? this.#others : [this.#victim];
    const unseen = probe.writes.filter((write) => write.ackedAt >= beganAt - IN_FLIGHT_MS);
    const common = {
      suspected: from(
        Math.min(now, ...observers.flatMap((observer) => this.#suspicionsOf(observer, beganAt))),
      ),
      detect: from(Math.max(...observers.flatMap((observer) => this.#deathsSeenBy(observer, beganAt)))),
      unseen: Math.max(0, ...unseen.map((write) => unseenMs(write, now))),
    };
    if (mode === null) return common;
    const failover = from(this.#victim.mode.value === mode ? this.#victim.mode.at : now);
    const both = { ...common, failover, decide: Math.max(0, failover - common.detect) };
    if (mode === 'NONE') return both;
    return {
      ...both,
      crossed: from(this.#firstCrossing(unseen.filter((write) => write.ackedAt > completeAt))),
    };
  }

  async writeFresh(): Promise<readonly ProbeWrite[]> {
    const written: ProbeWrite[] = [];
    for (const { name } of [this.#victim, ...this.#others.slice(0, 1)]) {
      const write = await this.#observed.probe.write(name);
      if (write !== null) written.push(write);
    }
    return written;
  }

  hasRecovered(liftedAt: number, fresh: readonly ProbeWrite[]): boolean {
    const { watches, probe } = this.#observed;
    return fresh.length > 0 && probe.allSeen && isSteady(watches.all) && this.#victim.root.at >= liftedAt;
  }

  recoveryTimes(liftedAt: number, fresh: readonly ProbeWrite[]): Round['ms'] {
    const { all } = this.#observed.watches;
    const from = (at: number): number => Math.max(0, at - liftedAt);
    const now = Date.now();
    const { mode } = this.#victim;
    const links = this.#others.flatMap((other) => [
      other.links.get(this.#victim.id),
      this.#victim.links.get(other.id),
    ]);
    const alive = links.flatMap((link) => (link?.value === 'alive' ? [link.at] : []));
    const seen = fresh.flatMap((write) => [...write.seenAt.values()].map((at) => at ?? now));
    const isOneRoot = new Set(all.map(({ root }) => root.value)).size === 1;
    const relinked = from(alive.length === links.length ? Math.max(...alive) : now);
    const equal = from(isOneRoot ? Math.max(...all.map(({ root }) => root.at), ...seen) : now);
    const firstLink = from(Math.min(now, ...alive.filter((at) => at >= liftedAt)));
    const returned = from(mode.value === 'P2P' ? mode.at : now);
    const common = { firstLink, relinked, equal };
    if (MODES[this.#kind] !== null)
      return { ...common, failback: returned, recovered: Math.max(returned, equal) };
    // Others may have stayed in P2P all the time, and a frozen node never knew that it had left.
    const recovered = Math.max(relinked, equal);
    return this.#kind === 'kill' ? { ...common, recovered, ready: returned } : { ...common, recovered };
  }

  /** Mode changes beyond the expected ones, which are the victim's failover and failback. */
  falseSwitches(since: number): readonly string[] {
    return this.#observed.watches.all.flatMap((watch) => {
      const switches = switchesOf(watch, since);
      return watch === this.#victim ? switches.slice(SWITCHES[this.#kind]) : switches;
    });
  }

  /** When this node first suspected a link to or from the victim. */
  #suspicionsOf(observer: Watch, since: number): readonly number[] {
    const peers = this.#peersOf(observer);
    return observer
      .eventsSince(since)
      .flatMap(({ at, event }) =>
        event.type === 'peer' && event.lung === 'p2p' && event.to !== 'alive' && peers.includes(event.peer)
          ? [at]
          : [],
      )
      .slice(0, 1);
  }

  #deathsSeenBy(observer: Watch, since: number): readonly number[] {
    return this.#peersOf(observer).map((peer) => {
      const link = observer.links.get(peer);
      return link?.value === 'dead' && link.at >= since ? link.at : Date.now();
    });
  }

  #peersOf(observer: Watch): readonly string[] {
    return observer === this.#victim ? this.#others.map(({ id }) => id) : [this.#victim.id];
  }

  /** When a write had crossed in both directions, from and to the victim; now, if none has. */
  #firstCrossing(writes: readonly ProbeWrite[]): number {
    const { name } = this.#victim;
    const outward = writes
      .filter(({ writer }) => writer === name)
      .flatMap(({ seenAt }) => [...seenAt.values()]);
    const inward = writes.map(({ seenAt }) => seenAt.get(name));
    const earliest = (times: readonly (number | null | undefined)[]): number =>
      Math.min(Date.now(), ...times.filter((at) => typeof at === 'number'));
    return Math.max(earliest(outward), earliest(inward));
  }
}

/** Changes of mode, in words. */
export function switchesOf(watch: Watch, since: number): readonly string[] {
  return watch
    .eventsSince(since)
    .flatMap(({ at, event }) =>
      event.type === 'mode'
        ? [`${watch.name} ${event.from} → ${event.to} after ${at - since} ms (${event.reason})`]
        : [],
    );
}

function isDead(observer: Watch, of: Watch, since: number): boolean {
  const link = observer.links.get(of.id);
  return link !== undefined && link.value === 'dead' && link.at >= since;
}

function describe(all: readonly Watch[]): string {
  return all
    .map(({ name, mode, root, links }) => {
      const alive = [...links.values()].filter(({ value }) => value === 'alive').length;
      return `${name} ${mode.value}, ${alive} links, root ${root.value.slice(0, 8)}`;
    })
    .join('; ');
}
