/**
 * Checks the promises from outside, during a run and after it has settled. The first broken promise halts the world,
 * because what follows proves nothing.
 */
import type { Input, WriteOutcome } from '../node/protocol/inputs-effects.ts';
import type { CoreOptions } from '../node/protocol/defaults.ts';
import type { LatticeEvent } from '../node/protocol/events.ts';
import type { Digest, NodeId, RecordId } from '../node/protocol/ids.ts';
import { isExpiry } from '../node/protocol/state/expiry.ts';
import type { SignedRecord, VerifiedRecord } from '../node/protocol/state/record.ts';
import { CausalHistory } from './causal-history.ts';
import type { DiskImage } from './disk.ts';
import { checkEndedValue, checkExpiryTime } from './expiry-checker.ts';
import { ModeChecker } from './mode-checker.ts';
import { EPOCH_MS, type Host, type HostWatch } from './host.ts';
import { compareShown, covers, isWrittenAnew, knows, mustLive, RecordLog } from './record-log.ts';
import type { Wait } from './schedule.ts';
import type { World } from './world.ts';

/** DESIGN section 1. */
export type PromiseId = 'P1' | 'P2' | 'P3' | 'P4' | 'P5' | 'P6' | 'P8';

export interface Violation {
  readonly kind: 'liveness' | 'safety' | 'broken';
  /** null: the core or the simulator itself failed */
  readonly promise: PromiseId | null;
  /** virtual ms */
  readonly at: number;
  readonly text: string;
}

type Write = Extract<WriteOutcome, { readonly ok: true }>;

export interface CheckOptions {
  readonly core: CoreOptions;
  /** whether everyone knows everyone */
  readonly isFullMesh: boolean;
}

/** A grace period this long outlasts any run, in ms. */
const LONG_MS = 3_600_000;
/** Time for syncs and heartbeats after a clock jumped, in ms. */
const MARGIN_MS = 3_000;
/** Correct clocks differ by at most this, in ms. */
const SKEW_MS = 30_000;

/** Watches all hosts, and records the first violation of a promise. */
export class Checks implements HostWatch {
  readonly violations: Violation[] = [];
  readonly #world: World;
  readonly #hosts: () => readonly Host[];
  readonly #modeChecker: ModeChecker;
  readonly #log = new RecordLog();
  readonly #history = new CausalHistory();
  /** acknowledged unique facts: key to value and record */
  readonly #facts = new Map<string, { readonly value: string; readonly id: RecordId }>();
  readonly #deletes = new Set<string>();
  /** dots that were signed twice on purpose */
  readonly #doubled = new Set<string>();
  readonly #options: CheckOptions;
  /** hosts that were restored from a backup: they may have forgotten something */
  readonly #restored = new Set<number>();
  /** hosts whose revocation has begun: no tombstone waits for them */
  readonly #revoked = new Set<number>();
  /** by host: how far its clock was ever ahead */
  readonly #aheadMs = new Map<number, number>();
  #restores = 0;
  #clockMoves = 0;
  /** each root that a host ever had, with the checksum of its records, and the reverse */
  readonly #checksums = new Map<Digest, bigint>();
  readonly #roots = new Map<bigint, Digest>();
  /** by host: the members it has met, and whether each is stored on its disk */
  readonly #membersOf = new Map<number, Map<NodeId, { isKept: boolean }>>();

  constructor(world: World, hosts: () => readonly Host[], options: CheckOptions) {
    this.#world = world;
    this.#options = options;
    this.#hosts = hosts;
    this.#modeChecker = new ModeChecker(options.core);
  }

  get acknowledged(): number {
    return this.#facts.size;
  }

  /** Number of disk restores so far. A restore invalidates any earlier count of copies. */
  get restores(): number {
    return this.#restores;
  }

  fail(kind: Violation['kind'], promise: PromiseId | null, text: string): void {
    this.violations.push({ kind, promise, at: this.#world.now, text });
    this.#world.halt();
  }

  // ── while it goes on ─────────────────────────────────────────────────────────────────────────────────────────────

  stepped(host: Host, input: Input): void {
    const wrong = this.#modeChecker.stepped(host, input, this.#world.now);
    if (wrong !== null) this.fail('safety', 'P3', wrong);
  }

  emitted(host: Host, event: LatticeEvent): void {
    if (event.type === 'member' && event.counts) this.#met(host, event.peer);
    const wrong = this.#modeChecker.accused(host, event, this.#world.now);
    if (wrong !== null) this.fail('safety', 'P3', wrong);
  }

  /** The clock of a host was moved. */
  clockMoved(host: Host): void {
    this.#clockMoves += 1;
    this.#noteClock(host);
    this.#modeChecker.clockMoved(host, this.#world.now);
  }

  durable(host: Host, put: readonly VerifiedRecord[], removed: readonly VerifiedRecord[]): void {
    this.#noteKept(host);
    for (const record of put) {
      this.#checkStamp(host, record);
      this.#checkContext(host, record);
      this.#checkExpiry(host, record);
      const other = this.#log.add(record, host.number, EPOCH_MS + this.#world.now);
      if (this.#doubled.has(dotOf(record))) this.#log.excuse(record.id, 'signed-twice');
      else if (other !== null)
        this.fail(
          'safety',
          'P1',
          `host ${host.number} has ${nameOf(record)} with the dot of ${nameOf(other)}`,
        );
    }
    // Last, because a record of this flush may have replaced a tombstone.
    for (const record of removed) this.#checkCollected(host, record);
    this.#checkRoot(host);
  }

  /**
   * @param restores number of disk restores when the write began
   * @param wait the acknowledgements that the write asked for
   */
  acknowledge(host: Host, outcome: Write, restores: number, wait: Wait | null): void {
    const need = this.#needOf(host, wait);
    if (outcome.acks < need)
      return this.fail('safety', 'P1', `a write that needed ${need} was acknowledged by ${outcome.acks}`);
    this.#checkClock(host);
    for (const { key, version } of outcome.written) {
      const id = version as RecordId;
      if (!this.#hasOrReplaced(host, id))
        return this.fail(
          'safety',
          'P1',
          `${key} was acknowledged and is not on the disk of host ${host.number}`,
        );
      if (outcome.acks < 2 || restores !== this.#restores) continue;
      const having = this.#hosts().filter((one) => this.#hasOrReplaced(one, id)).length;
      if (having < outcome.acks)
        return this.fail(
          'safety',
          'P1',
          `${key} was acknowledged by ${outcome.acks} and is on ${having} disks`,
        );
    }
  }

  /** Call this when a write is requested. @returns a function that checks when the acknowledged records expire */
  expectLifetime(host: Host, ttlMs: number | undefined): (outcome: Write) => void {
    const requestedAtMs = host.wallMs();
    const clockMoves = this.#clockMoves;

    return ({ written }) => {
      // If a clock has jumped meanwhile, the time from which the host counted is unknown.
      const countedFromMs = clockMoves === this.#clockMoves ? requestedAtMs : -Infinity;
      for (const { version } of written) {
        const logged = this.#log.find(version as RecordId);
        const violation = logged && checkExpiryTime(logged.record, ttlMs, countedFromMs);
        if (violation !== null) return this.fail('safety', 'P1', violation);
      }
    };
  }

  fact(key: string, value: string, id: RecordId): void {
    this.#facts.set(key, { value, id });
  }

  /** A client tried to delete the key, so it may be gone even if the delete was not acknowledged. */
  deleting(key: string): void {
    this.#deletes.add(key);
  }

  willSignTwice(record: SignedRecord): void {
    this.#doubled.add(dotOf(record));
    this.#log.excuse(record.id, 'signed-twice');
  }

  /** Losing records that only this disk had breaks no promise. Call this before the disk is replaced. */
  restoring(host: Host, backup: DiskImage): void {
    this.#restores += 1;
    this.#restored.add(host.number);
    this.#membersOf.delete(host.number);
    this.#history.restore(host.id, backup.records.values());
    this.#log.wipe(host.number, new Set([...backup.records.values()].map(({ id }) => id)));
  }

  /** Call this before the first member is told to revoke the host. */
  revoking(host: Host): void {
    this.#revoked.add(host.number);
  }

  /** Checks that the host rejected a forged record. */
  forged(host: Host, key: string, wasTaken: boolean): void {
    if (wasTaken || host.core.state.get(key) !== null)
      this.fail('safety', 'P6', `host ${host.number} took ${key}, which its author never signed`);
  }

  // ── once it has settled ──────────────────────────────────────────────────────────────────────────────────────────

  /** Records on these hosts' disks that nothing covers: after the hosts have settled, each must have them. */
  held(hosts: readonly Host[]): readonly RecordId[] {
    const held = new Set(hosts.flatMap((host) => [...host.disk.ids()]));
    return [...held].filter((id) => {
      const logged = this.#log.find(id);
      return logged !== null && mustLive(logged);
    });
  }

  /** @param held the records that any of these hosts had before the heal */
  settledCore(hosts: readonly Host[], held: readonly RecordId[]): void {
    for (const id of held) {
      const logged = this.#log.find(id);
      if (logged === null || !mustLive(logged) || this.#log.isCovered(logged.record)) continue;
      const { record } = logged;
      for (const host of hosts) {
        if (record.value === null || host.core.state.record(id) !== null) continue;
        return this.fail(
          'safety',
          'P1',
          `host ${host.number} lacks ${nameOf(record)}, which a member of its core had`,
        );
      }
    }
  }

  /** All hosts are up, connected, and have had time to write to their disks. */
  settled(hosts: readonly Host[]): void {
    const [first] = hosts;
    if (first === undefined || this.violations.length > 0) return;
    for (const host of hosts) this.#checkDisk(host);
    for (const key of this.#log.keys) {
      this.#checkKey(first, key);
      // The other hosts have the same records, but each resolves conflicts on its own.
      if (this.#log.of(key).length > 1) for (const host of hosts.slice(1)) this.#checkKey(host, key);
    }
    this.#checkFacts(first);
  }

  /** P8: equal roots ⇔ equal live records, among all hosts and all moments. An idle disk has the live records. */
  #checkRoot({ isUp, disk, core, number }: Host): void {
    if (!isUp || !disk.isIdle) return;
    const [root, { checksum }] = [core.state.root(), disk];
    if ((this.#checksums.get(root) ?? checksum) !== checksum)
      this.fail('safety', 'P8', `host ${number} has a root that other records had before`);
    else if ((this.#roots.get(checksum) ?? root) !== root)
      this.fail('safety', 'P8', `host ${number} has records that had another root before`);
    this.#checksums.set(root, checksum);
    this.#roots.set(checksum, root);
  }

  #checkKey(host: Host, key: string): void {
    const expected = this.#log.expected(key);
    const view = host.core.state.get(key);
    const live = view === null ? [] : [view.winner, ...view.siblings];
    const have = new Set(live.map(({ id }) => id));
    const hasValues = expected.some(({ value }) => value !== null);
    for (const record of expected) {
      if (have.has(record.id) || (record.value === null && (!hasValues || live.length === 0))) continue;
      const why = live.length === 0 ? 'nothing' : live.map(nameOf).join(', ');
      return this.fail(
        'safety',
        'P5',
        `host ${host.number} shows ${why} of ${key} and not ${nameOf(record)}`,
      );
    }
    for (const record of live) {
      const logged = this.#log.find(record.id);
      if (logged === null || !mustLive(logged) || !this.#log.isCovered(record)) continue;
      return this.fail(
        'safety',
        'P5',
        `host ${host.number} still shows ${nameOf(record)}, which was replaced`,
      );
    }
    const ranked = [...live].sort((a, b) => compareShown(b, a));
    if (ranked.some(({ id }, i) => live[i]?.id !== id))
      this.fail('safety', 'P5', `host ${host.number} shows the wrong winner of ${key}`);
  }

  #checkFacts(host: Host): void {
    for (const [key, { value, id }] of this.#facts) {
      const logged = this.#log.find(id);
      const isExcused = logged?.isWiped === true || logged?.excuse === 'signed-twice';
      if (isExcused || this.#deletes.has(key)) continue;
      // The tombstone of an expiry was checked when it was written.
      if (this.#log.of(key).some(({ record }) => isExpiry(record))) continue;
      const view = host.core.state.get(key);
      const values = view === null ? [] : [view.winner, ...view.siblings].map((record) => record.value);
      if (!values.includes(value)) return this.fail('safety', 'P1', `${key} was acknowledged and is lost`);
    }
  }

  /** P1: a member counts as soon as it is met; every majority must take it into account. */
  #met(host: Host, member: NodeId): void {
    const met = this.#membersOf.get(host.number) ?? new Map<NodeId, { isKept: boolean }>();
    this.#membersOf.set(host.number, met);
    if (met.get(member)?.isKept === true && this.#options.core.policy.absenceMs >= LONG_MS)
      this.fail('safety', 'P1', `host ${host.number} had met ${member.slice(-4)} and forgot it`);
    met.set(member, { isKept: false });
  }

  /** An idle disk has stored everything that the core asked for. A killed host has lost its pending writes. */
  #noteKept(host: Host): void {
    if (!host.isUp || !host.disk.isIdle) return;
    for (const member of this.#membersOf.get(host.number)?.values() ?? []) member.isKept = true;
  }

  /**
   * P5: a write replaces no live record that its author did not know, and its stamp lets it replace those that it
   * names. The other checks believe both. An author whose clock is far off cannot tell which stamps are real.
   */
  #checkContext(host: Host, record: SignedRecord): void {
    const known = this.#history.add(host.id, record);
    if (known === null) return;
    const isStampedNow =
      Math.abs(this.#noteClock(host).offsetMs) < SKEW_MS &&
      !this.#doubled.has(dotOf(record)) &&
      !this.#log.of(record.key).some((old) => isWrittenAnew(old.record, record));
    for (const one of this.#log.expected(record.key)) {
      const [isKnown, isReplaced] = [known.has(one.id), covers(record, one)];
      if (!isKnown && isReplaced)
        this.fail('safety', 'P5', `${nameOf(record)} replaces ${nameOf(one)}, which its author did not know`);
      if (isKnown && !isReplaced && isStampedNow && knows(record, one))
        this.fail('safety', 'P5', `${nameOf(record)} loses against ${nameOf(one)}, which its author knew`);
    }
  }

  /** P1: an expiry ends only values whose time has come. */
  #checkExpiry(host: Host, record: SignedRecord): void {
    const isNewExpiry =
      isExpiry(record) && record.dot.author === host.id && this.#log.find(record.id) === null;
    if (!isNewExpiry) return;

    const latestClockMs = EPOCH_MS + this.#world.now + this.#noteClock(host).aheadMs;
    for (const ended of this.#log.expected(record.key)) {
      const violation = covers(record, ended) ? checkEndedValue(ended, latestClockMs) : null;
      if (violation !== null) return this.fail('safety', 'P1', `on host ${host.number}, ${violation}`);
    }
  }

  /** P5: a tombstone is collected only after every member has seen it; else its value could come back. */
  #checkCollected(host: Host, record: VerifiedRecord): void {
    const { isFullMesh, core } = this.#options;
    if (record.value !== null || !isFullMesh || core.policy.graceMs < LONG_MS) return;
    const logged = this.#log.find(record.id);
    if (logged === null || !mustLive(logged) || this.#log.isCovered(record)) return;
    const without = this.#hosts().find(
      (one) =>
        !this.#restored.has(one.number) &&
        !this.#revoked.has(one.number) &&
        !this.#hasOrReplaced(one, record.id) &&
        !one.core.state.vector.has(record.dot),
    );
    if (without === undefined) return;
    this.fail(
      'safety',
      'P5',
      `host ${host.number} collected ${nameOf(record)}, which host ${without.number} lacks`,
    );
  }

  /**
   * P5: a future stamp would win its key until that time, so only hosts whose clocks are as far ahead may accept it.
   */
  #checkStamp(host: Host, record: VerifiedRecord): void {
    if (record.dot.author === host.id) return;
    const limit = EPOCH_MS + this.#world.now + this.#options.core.aheadMaxMs + this.#noteClock(host).aheadMs;
    const tooFarMs = record.stamp.wallMs - limit;
    if (tooFarMs > MARGIN_MS)
      this.fail(
        'safety',
        'P5',
        `host ${host.number} took ${nameOf(record)}, ${Math.round(tooFarMs)} ms too far ahead`,
      );
  }

  /** P5: a host whose clock disagrees with everybody's takes no writes. */
  #checkClock(host: Host): void {
    const { offsetMs } = this.#noteClock(host);
    const others = this.#hosts().filter((one) => one !== host);
    const areRight = others.every((one) => Math.abs(one.clockOffsetMs) < SKEW_MS);
    const isWrong = Math.abs(offsetMs) > this.#options.core.aheadMaxMs + 2 * SKEW_MS;
    if (isWrong && areRight && this.#modeChecker.hasAskedTheTime(host, this.#world.now))
      this.fail(
        'safety',
        'P5',
        `host ${host.number} took a write with its clock ${Math.round(offsetMs)} ms off`,
      );
  }

  /** Returns the host's clock offset from world time, and records the furthest that it has ever been ahead. */
  #noteClock(host: Host): { readonly aheadMs: number; readonly offsetMs: number } {
    const offsetMs = host.wallMs() - EPOCH_MS - this.#world.now;
    const aheadMs = Math.max(offsetMs, this.#aheadMs.get(host.number) ?? 0);
    this.#aheadMs.set(host.number, aheadMs);
    return { aheadMs, offsetMs };
  }

  /** The fewest acknowledgements that a successful write may report; 1 if the host may not know all members. */
  #needOf(host: Host, wait: Wait | null): number {
    if (wait === null) return 1;
    if (typeof wait.need === 'number') return wait.need;
    const nodes = this.#hosts().length;
    const { activeView, counted } = host.core.members();
    const known = activeView === null ? host.core.peers().length + 1 : counted;
    const knowsAll = known === nodes && this.#options.core.policy.graceMs >= LONG_MS;
    if (!knowsAll) return 1;
    return wait.need === 'all' ? nodes : Math.floor(nodes / 2) + 1;
  }

  /** An idle disk has each live record once, and no other. */
  #checkDisk({ disk, core, number }: Host): void {
    if (!disk.isIdle || (disk.size === core.state.recordCount() && disk.size === disk.idCount)) return;
    this.fail('safety', 'P8', `host ${number} has ${disk.size} records on disk and others in memory`);
  }

  /** Whether the record is on this host's disk, or was replaced there before or after it arrived. */
  #hasOrReplaced(host: Host, id: RecordId): boolean {
    if (host.disk.has(id)) return true;
    const logged = this.#log.find(id);
    if (logged === null || !this.#log.isCovered(logged.record)) return false;
    const { record } = logged;
    const view = host.core.state.get(record.key);
    const live = view === null ? [] : [view.winner, ...view.siblings];
    return host.core.state.vector.has(record.dot) || live.some((one) => covers(one, record));
  }
}

function dotOf({ dot }: SignedRecord): string {
  return `${dot.author} ${dot.sequence}`;
}

function nameOf({ key, value, dot, id }: SignedRecord): string {
  const what = value === null ? 'deleted' : value.slice(0, 20);
  return `${key}=${what} (${dot.author.slice(-4)}:${dot.sequence}, ${id.slice(0, 6)})`;
}
