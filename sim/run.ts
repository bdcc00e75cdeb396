/**
 * One run of a schedule: a safety phase with its faults; then only a core of hosts is healed, which must converge while
 * the others stay away; then all are healed and all must converge; then some may be revoked. The promises are checked
 * all along (checks.ts).
 */
import { CORE_DEFAULTS, type CoreOptions } from '../node/protocol/defaults.ts';
import { Checks, type Violation } from './checks.ts';
import { allIn, haveEqualRoots, makeHosts } from './cluster.ts';
import { checkOverdueValues } from './expiry-checker.ts';
import { ScheduleRunner } from './schedule-runner.ts';
import { Faults } from './faults.ts';
import type { Host, PlantedBugs } from './host.ts';
import type { Overrides, Schedule } from './schedule.ts';
import { statsOf, type RunStats } from './stats.ts';
import { topologyOf } from './topology.ts';
import { World } from './world.ts';

export type SimVerdict = 'pass' | Violation['kind'];

export interface RunReport {
  readonly seed: number;
  readonly verdict: SimVerdict;
  readonly violations: readonly Violation[];
  /** unique facts */
  readonly acknowledged: number;
  /** virtual ms from the heal of the core, and of all, to one root with a fresh write; null when it never came */
  readonly coreConvergedMs: number | null;
  readonly convergedMs: number | null;
  readonly traceHash: string;
  /** events of the world */
  readonly events: number;
  /** virtual ms */
  readonly tookMs: number;
  readonly stats: RunStats;
}

export interface RunExtras {
  /** planted bugs of the machine, so that the checks can be seen failing */
  readonly sabotage?: PlantedBugs;
  /** called now and then while there are faults: a large world takes minutes. @param doneMs virtual */
  readonly onProgress?: (doneMs: number) => void;
}

/** Plays a schedule through all phases, and returns the verdict and the trace hash. */
export function run(schedule: Schedule, extras: RunExtras = {}): RunReport {
  return new Run(schedule, extras).report();
}

/** Delay before retrying a fresh write that a node refused because its clock is still wrong, in ms. */
const RETRY_MS = 500;
/** Interval between two comparisons of all roots, in ms. */
const LOOK_MS = 10;
const LOOK_LARGE_MS = 50;
/** Time after convergence for the slowest disk to sync and for heartbeats to report it, in ms. */
const SETTLE_MS = 500;
/** Time for a revocation to spread, and then for a write to show that it has not, in ms. */
const REVOKED_MS = 3_000;
const LARGE = 64;
/** Interval between two progress reports, in virtual ms. */
const PROGRESS_MS = 10_000;

class Run {
  readonly #schedule: Schedule;
  readonly #world: World;
  readonly #hosts: readonly Host[];
  readonly #checks: Checks;
  readonly #faults: Faults;
  readonly #runner: ScheduleRunner;
  readonly #lookMs: number;
  readonly #onProgress: (doneMs: number) => void;
  #coreConvergedMs: number | null = null;
  #convergedMs: number | null = null;
  #healing: { readonly sessions: number; readonly bytes: number } = { sessions: 0, bytes: 0 };

  constructor(schedule: Schedule, { sabotage = {}, onProgress = () => {} }: RunExtras) {
    this.#schedule = schedule;
    this.#onProgress = onProgress;
    const { seed, options } = schedule;
    const core = coreOptions(options.overrides);
    this.#world = new World({ seed, quality: options.quality });
    this.#checks = new Checks(this.#world, () => this.#hosts, { core, isFullMesh: options.degree === null });
    const { hosts, degree, wire, nodes } = options;
    this.#hosts = makeHosts(this.#world, {
      seed,
      hosts,
      topology: topologyOf(seed, nodes, degree),
      wire,
      core,
      sabotage,
      watch: this.#checks,
      keepsEvents: false,
    });
    this.#faults = new Faults(nodes);
    this.#world.rule = this.#faults.rule;
    this.#world.isDeaf = this.#faults.isDeaf;
    this.#lookMs = nodes > LARGE ? LOOK_LARGE_MS : LOOK_MS;
    const [world, checks, faults] = [this.#world, this.#checks, this.#faults];
    this.#runner = new ScheduleRunner({ world, hosts: this.#hosts, faults, checks }, schedule);
  }

  report(): RunReport {
    try {
      this.#go();
    } catch (error) {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#checks.fail('broken', null, text);
    }
    const { violations, acknowledged } = this.#checks;
    const [world, hosts] = [this.#world, this.#hosts];
    for (const host of hosts) world.note(host.core.state.root());
    return {
      seed: this.#schedule.seed,
      verdict: violations[0]?.kind ?? 'pass',
      violations,
      acknowledged,
      coreConvergedMs: this.#coreConvergedMs,
      convergedMs: this.#convergedMs,
      traceHash: world.traceHash,
      events: world.steps,
      tookMs: world.now,
      stats: statsOf(world, hosts, this.#runner.written, this.#healing.sessions, this.#healing.bytes),
    };
  }

  #go(): void {
    const { faultsMs, core } = this.#schedule.options;
    for (const host of this.#hosts) host.start();
    this.#runner.begin();
    for (let at = PROGRESS_MS; at < faultsMs && !this.#world.isHalted; at += PROGRESS_MS) {
      this.#world.runTo(at);
      this.#onProgress(at);
    }
    this.#world.runTo(faultsMs);
    if (this.#world.isHalted) return;

    this.#runner.finish();
    const members = this.#hosts.filter(({ number }) => core.includes(number));
    const rest = this.#hosts.filter(({ number }) => !core.includes(number));
    const rejoin = this.#sendAway(rest);
    this.#coreConvergedMs = this.#converge(members, 'core');
    rejoin();
    if (this.#world.isHalted) return;

    this.#convergedMs = this.#converge(this.#hosts, 'all');
    if (this.#world.isHalted) return;
    this.#awaitExpiries();
    if (this.#world.isHalted) return;
    this.#world.runTo(this.#world.now + SETTLE_MS);
    // Hosts collect tombstones at slightly different times, so the roots may differ briefly.
    const isSettled = (): boolean =>
      haveEqualRoots(this.#hosts) && this.#hosts.every(({ disk }) => disk.isIdle);
    if (this.#world.pollUntil(isSettled, this.#world.now + this.#schedule.options.budgetMs, this.#lookMs))
      this.#checks.settled(this.#hosts);
    else if (!this.#world.isHalted)
      this.#checks.fail('liveness', 'P2', 'the roots were equal, and are not any more');
    for (let i = 1; i <= (this.#schedule.options.revocations ?? 0) && !this.#world.isHalted; i += 1)
      this.#revoke(this.#hosts.slice(0, -i), this.#hosts.at(-i));
  }

  /** P2: once all hosts are connected, every value ends whose time has passed on all clocks. */
  #awaitExpiries(): void {
    const world = this.#world;
    const [first] = this.#hosts;
    if (first === undefined) return;

    const dueAtMs = Math.min(...this.#hosts.map((host) => host.wallMs()));
    const findViolation = (): string | null => checkOverdueValues(first, dueAtMs);
    world.pollUntil(() => findViolation() === null, world.now + this.#schedule.options.budgetMs, RETRY_MS);
    const violation = findViolation();
    if (violation !== null && !world.isHalted) this.#checks.fail('liveness', 'P2', violation);
  }

  /** P6: after the members have revoked a host, no new write passes between them in either direction. */
  #revoke(members: readonly Host[], revoked: Host | undefined): void {
    const [world, [member]] = [this.#world, members];
    if (revoked === undefined || member === undefined) return;
    const { budgetMs } = this.#schedule.options;
    this.#checks.revoking(revoked);
    const countsIt = ({ core }: Host): boolean => core.members().counted > members.length;
    const told = (): boolean => {
      for (const host of members.filter(countsIt)) host.judge({ word: 'revoke', about: [revoked.id] });
      return !members.some(countsIt);
    };
    if (!world.pollUntil(told, world.now + budgetMs, RETRY_MS) && !world.isHalted)
      return this.#checks.fail('liveness', 'P6', `host ${revoked.number} still counts after its revocation`);
    world.runTo(world.now + REVOKED_MS);
    const keyOf = ({ number }: Host): string => `revoked/${revoked.number}/${number}`;
    for (const host of [member, revoked]) this.#runner.write(host, [keyOf(host)], '1', null);
    world.runTo(world.now + REVOKED_MS);
    const has = (reader: Host, writer: Host): boolean => reader.core.state.get(keyOf(writer)) !== null;
    if (has(revoked, member) || members.some((host) => has(host, revoked)))
      this.#checks.fail('safety', 'P6', `host ${revoked.number} is revoked, and still replicates`);
  }

  /** @returns a function that reconnects these hosts */
  #sendAway(rest: readonly Host[]): () => void {
    this.#world.note(`healing ${rest.length === 0 ? 'all' : 'a core'}`);
    const { nodes, others } = this.#schedule.options;
    const away = rest.map(({ number }) => number);
    const all = Array.from({ length: nodes }, (_, number) => number);
    const heal = this.#faults.cut({ from: away, to: all, lungs: ['p2p', 'http'], oneWay: false });
    if (others === 'dead') for (const host of rest) if (host.isUp) host.kill();
    return heal;
  }

  /**
   * @returns virtual ms until these hosts had one root with a fresh write in it, and all were in P2P; null: not in time
   */
  #converge(hosts: readonly Host[], name: string): number | null {
    const { budgetMs } = this.#schedule.options;
    const [world, checks] = [this.#world, this.#checks];
    const begunAt = world.now;
    for (const host of hosts) if (!host.isUp) host.start();
    const held = checks.held(hosts);
    const before = statsOf(world, this.#hosts, 0, 0, 0);
    const key = `fresh/${name}`;
    this.#writeFresh(hosts, key);
    const isDone = (): boolean =>
      hosts.every((host) => host.core.state.get(key) !== null) &&
      haveEqualRoots(hosts) &&
      allIn(hosts, 'P2P');
    const isConverged = world.pollUntil(isDone, begunAt + budgetMs, this.#lookMs);
    if (world.isHalted) return null;
    if (!isConverged) {
      checks.fail('liveness', 'P2', this.#unconverged(hosts, name, key));
      return null;
    }
    const after = statsOf(world, this.#hosts, 0, 0, 0);
    this.#healing = { sessions: after.sessions - before.sessions, bytes: after.bytes - before.bytes };
    checks.settledCore(hosts, held);
    return world.now - begunAt;
  }

  #writeFresh(hosts: readonly Host[], key: string): void {
    const [first] = hosts;
    if (first === undefined) return;
    const again = (): void => {
      if (first.core.state.get(key) !== null) return;
      this.#runner.write(first, [key], '"fresh"', null);
      this.#world.after(RETRY_MS, again);
    };
    again();
  }

  #unconverged(hosts: readonly Host[], name: string, key: string): string {
    const roots = new Set(hosts.map((host) => host.core.state.root()));
    const lacking = hosts.filter((host) => host.core.state.get(key) === null);
    const modes = hosts.map((host) => host.core.mode().mode).join(' ');
    return (
      `${name}: ${roots.size} roots ${this.#schedule.options.budgetMs} ms after the heal, ` +
      `${lacking.length} of ${hosts.length} lack the fresh write, modes ${modes}`
    );
  }
}

/** The failure detector's time limits scale with the heartbeat interval. */
function coreOptions(overrides: Overrides): CoreOptions {
  const { policy, detector } = CORE_DEFAULTS;
  const pace = (overrides.beatMs ?? policy.beatMs) / policy.beatMs;
  return {
    ...CORE_DEFAULTS,
    policy: { ...policy, restBeatMs: policy.restBeatMs * pace, ...overrides },
    detector: {
      ...detector,
      suspicionMs: detector.suspicionMs * pace,
      suspectMs: detector.suspectMs * pace,
      restingSuspectMs: detector.restingSuspectMs * pace,
    },
  };
}
