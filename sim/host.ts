/**
 * A simulated machine: the real core, a disk that keeps only what was synced, a clock that drifts and jumps, and both
 * lungs over the world's networks. It does the driver's duties: persist first, then reply and send.
 */
import { hash } from 'node:crypto';
import type {
  AckDemand,
  Beacon,
  Effect,
  Input,
  Loss,
  Now,
  Precondition,
  RecoveryPlan,
  StartConditions,
  TimerName,
  WriteEntry,
  WriteOutcome,
} from '../node/protocol/inputs-effects.ts';
import { Core } from '../node/protocol/core.ts';
import type { CoreOptions } from '../node/protocol/defaults.ts';
import type { LatticeEvent } from '../node/protocol/events.ts';
import type { Digest, NodeId } from '../node/protocol/ids.ts';
import type { MemberVerdict } from '../node/protocol/members/certificate.ts';
import type { ShutdownState } from '../node/protocol/members/shutdown.ts';
import type { ReadView } from '../node/protocol/read-view.ts';
import { keptForm } from '../node/protocol/state/kept-record.ts';
import { verifyRecord, type VerifiedRecord } from '../node/protocol/state/record.ts';
import { identityFromSeed, type SigningIdentity } from '../node/protocol/state/signature.ts';
import type { SharedRecords } from './shared-records.ts';
import type { Batches } from './batches.ts';
import { Disk, type DiskImage } from './disk.ts';
import { Exchanges, type ExchangeMachine } from './exchanges.ts';
import type { Planned } from './heap.ts';
import { HttpLung, type HttpMachine } from './http.ts';
import type { Liar } from './liar.ts';
import { P2pLung } from './p2p.ts';
import { rngOf } from './rng.ts';
import type { Topology } from './topology.ts';
import type { Wire } from './wire.ts';
import { polledVector } from '../node/protocol/sync/gossip-progress.ts';
import type { World } from './world.ts';

/** The checks, which observe every host. */
export interface HostWatch {
  /** after each step of a host's core */
  stepped(host: Host, input: Input): void;
  /** `put` is on this host's disk now, or was replaced in the same flush; `removed` was deleted from it */
  durable(host: Host, put: readonly VerifiedRecord[], removed: readonly VerifiedRecord[]): void;
  emitted(host: Host, event: LatticeEvent): void;
  /** a step has thrown. Absent: the error goes on to the caller */
  crashed?(host: Host, error: unknown): void;
}

export interface HostModules {
  readonly world: World;
  /** every host of the world, this one included; filled before the first start */
  readonly hosts: readonly Host[];
  readonly byId: Map<NodeId, Host>;
  readonly batches: Batches;
  readonly wire: Wire;
  /** null: hosts share no record objects */
  readonly sharedRecords: SharedRecords | null;
  readonly topology: Topology;
  readonly watch: HostWatch | null;
}

export interface PlantedBugs {
  /** acknowledges a write before the disk has it */
  readonly repliesEarly?: boolean;
  /** a kill loses the newest half of the records on disk */
  readonly forgetsOnKill?: boolean;
}

export interface HostOptions {
  readonly number: number;
  readonly seed: number;
  readonly core: CoreOptions;
  /** a disk sync, in ms */
  readonly flushMs: number;
  /** planted bugs, so that the checks can be seen failing */
  readonly sabotage: PlantedBugs;
  /** how often the P2P lung dials a lost peer, in ms */
  readonly redialMs: number;
  /** time limit of an exchange or a poll, in ms */
  readonly timeoutMs: number;
  /** how much faster than the world its clock runs, in millionths */
  readonly driftPpm: number;
  /** keeps every event of the core with its time; else they are only counted */
  readonly keepsEvents: boolean;
}

/** How many of each kind of event, and the round trips of its sessions. */
export interface HostCounters {
  readonly events: Map<LatticeEvent['type'], number>;
  sessions: number;
  roundTrips: number;
}

/** 2026-01-01, so that stamps look like stamps */
export const EPOCH_MS = 1_767_225_600_000;

const INPUT_CODES: Readonly<Record<Input['type'], number>> = {
  start: 1,
  timer: 2,
  lung: 3,
  link: 4,
  'peer-seen': 5,
  silent: 6,
  write: 7,
  gossip: 8,
  'request-received': 9,
  'response-received': 10,
  'request-failed': 11,
  force: 12,
  'request-arriving': 13,
  'response-arriving': 14,
  twin: 15,
  certified: 18,
  acknowledged: 17,
  relayed: 19,
};

/** One simulated machine: a core with its disk, clock and both lungs. */
export class Host implements ExchangeMachine, HttpMachine {
  readonly id: NodeId;
  readonly number: number;
  readonly p2p: P2pLung;
  readonly http: HttpLung;
  readonly exchanges: Exchanges;
  readonly disk: Disk;
  /** its clock offset, not counting drift, in ms; may be changed at any time */
  clockOffsetMs = 0;
  /** how many more records of other members fit on its disk; may be changed at any time */
  room = Infinity;
  readonly events: { readonly at: number; readonly event: LatticeEvent }[] = [];
  /** alters this machine's outgoing messages; null: it is honest */
  liar: Liar | null = null;
  readonly counters: HostCounters = { events: new Map(), sessions: 0, roundTrips: 0 };
  readonly #modules: HostModules;
  readonly #options: HostOptions;
  readonly #identity: SigningIdentity;
  /** its milliseconds per millisecond of the world */
  readonly #rate: number;
  #life = 0;
  #isUp = false;
  #core: Core;
  readonly #timers = new Map<TimerName, Planned>();
  #writes = new Map<number, (outcome: WriteOutcome) => void>();
  #stalled: (() => void)[] | null = null;
  #next = 1;
  /** the unfinished recovery, which a real node keeps in a file */
  #recovery: RecoveryPlan | null = null;

  constructor(modules: HostModules, options: HostOptions) {
    this.#modules = modules;
    this.#options = options;
    this.number = options.number;
    this.#rate = 1 + options.driftPpm / 1e6;
    this.#identity = identityFromSeed(
      Buffer.from(hash('sha256', `host ${options.seed} ${options.number}`, 'hex'), 'hex'),
    );
    this.id = this.#identity.id;
    modules.byId.set(this.id, this);
    const { world, batches, wire, hosts, topology } = modules;
    const { redialMs, timeoutMs } = options;
    this.exchanges = new Exchanges({ world, wire }, { timeoutMs }, this);
    this.http = new HttpLung(
      { world, beacon: (known) => this.#beacon(known), root: () => this.#core.state.root() },
      { timeoutMs },
      this,
    );
    this.p2p = new P2pLung(
      {
        world,
        batches,
        wire,
        machine: (number) => hostOf(hosts, number),
        onDown: (peer) => this.exchanges.failAll(peer, 'p2p'),
      },
      { neighbours: topology.p2p[this.number] ?? [], redialMs },
      this,
    );
    this.disk = new Disk({
      metadata: () => this.#core.metadata(),
      sync: (done) => void this.later(options.flushMs, done),
      durable: (put, removed) => this.#durable(put, removed),
      perform: (effect) => this.#perform(effect),
    });
    this.#core = this.#newCore();
  }

  get core(): ReadView {
    return this.#core;
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  get isStalled(): boolean {
    return this.#stalled !== null;
  }

  get life(): number {
    return this.#life;
  }

  /** The core's local health multiplier. */
  get health(): number {
    return this.#core.healthAt(this.#modules.world.now * this.#rate);
  }

  /** ms since the epoch, by this host's own clock */
  wallMs(): number {
    return EPOCH_MS + Math.floor(this.#modules.world.now * this.#rate) + this.clockOffsetMs;
  }

  start(loss: Loss | null = null, conditions: Omit<StartConditions, 'loss' | 'recovery'> = {}): void {
    this.#life += 1;
    this.#isUp = true;
    this.#core = this.#newCore();
    const { records, meta } = this.disk.image;
    const kept = [...records].map(([serial, record]) => ({ serial, bytes: keptForm(record) }));
    this.#core.load(meta, kept, this.wallMs());
    this.step({ type: 'start', loss, recovery: this.#recovery, ...conditions });
    this.step({ type: 'lung', lung: 'http', state: 'up', reason: 'simulated' });
    this.step({ type: 'lung', lung: 'p2p', state: 'up', reason: 'simulated' });
    for (const number of this.#modules.topology.http[this.number] ?? []) {
      const { id } = hostOf(this.#modules.hosts, number);
      this.step({ type: 'link', peer: id, lung: 'http', state: 'up', reason: 'simulated' });
    }
    this.p2p.start();
  }

  /**
   * SIGKILL or a power cut: memory, timers and links are gone at once, the disk keeps what was synced. Peers see their
   * connections reset if packets pass.
   *
   * @param keepsSyncing whether a sync under way had reached the disk
   */
  kill(keepsSyncing = false): void {
    this.#life += 1;
    this.#isUp = false;
    this.#stalled = null;
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    this.#writes = new Map();
    this.exchanges.stop();
    this.http.stop();
    this.p2p.stop();
    const { put, removed } = this.disk.crash(keepsSyncing);
    this.#modules.watch?.durable(this, put, removed);
    if (this.#options.sabotage.forgetsOnKill === true) this.#forgetHalf();
  }

  /**
   * SIGTERM: the host signs a record that it is stopping. It exits once all reachable members have it, or after 1 s.
   */
  stop(shutdown: ShutdownState = 'stopped'): void {
    const request = this.#next++;
    this.#writes.set(request, () => void this.later(0, () => this.kill()));
    const acks: AckDemand = { need: Math.max(2, this.#core.members().reachable), timeoutMs: 1_000 };
    const writes = [{ request, entries: [], precondition: null, acks, shutdown }];
    this.receive(() => this.step({ type: 'write', writes }));
  }

  /** Applies an operator's verdict about other members. */
  judge(verdict: MemberVerdict): void {
    const writes = [{ request: this.#next++, entries: [], precondition: null, acks: null, verdict }];
    this.receive(() => this.step({ type: 'write', writes }));
  }

  /** This host's own signature, for records that an honest host would not make. */
  signAs(bytes: Uint8Array): Uint8Array {
    return this.#identity.sign(bytes);
  }

  /** Hands records to this host as if a member had gossiped them. */
  plant(records: readonly VerifiedRecord[]): void {
    const [peer] = this.#core.peers();
    if (peer !== undefined) this.step({ type: 'gossip', peer: peer.id, records });
  }

  /** Takes a backup of the disk, for a later `restore`. */
  backup(): DiskImage {
    return this.disk.backup();
  }

  /** Puts a backup in place of a stopped host's disk. */
  restore(backup: DiskImage): void {
    this.disk.restore(backup);
  }

  /** Kills the host and starts it with an empty store. The copy of its member list survives by default. */
  restartWithoutStore({ keepsMemberFile } = { keepsMemberFile: true }): void {
    const saved = keepsMemberFile ? this.#core.getMemberSnapshot() : null;
    this.kill();
    this.restore({ records: new Map(), meta: null });
    this.#recovery = { formerMembers: saved?.counting ?? [], isMemberListCurrent: saved !== null };

    const savedCertificates = saved?.certificates.flatMap((record) => verifyRecord(record) ?? []) ?? [];
    this.start({ atMs: this.wallMs(), members: saved?.heard ?? null }, { savedCertificates });
  }

  /** Kills the host and starts it from a copy of its whole state directory. */
  restartFromCopy(backup: DiskImage): void {
    this.kill();
    this.restore(backup);
    this.#recovery = { formerMembers: [], isMemberListCurrent: false };
    this.start();
  }

  /** SIGSTOP, then SIGCONT after `ms`. The host then handles everything that arrived in the meantime. */
  stall(ms: number): void {
    this.#modules.world.after(ms, this.freeze());
  }

  /** SIGSTOP. @returns a function that resumes the host; it does nothing if the host was down or stopped already */
  freeze(): () => void {
    if (!this.#isUp || this.#stalled !== null) return () => {};
    this.#stalled = [];
    const life = this.#life;
    return () => {
      if (this.#life !== life) return;
      const waiting = this.#stalled ?? [];
      this.#stalled = null;
      for (const run of waiting) if (this.#life === life) run();
    };
  }

  /** @param acknowledged called once the write is durable here, or refused */
  write(
    entries: readonly WriteEntry[],
    acknowledged: (outcome: WriteOutcome) => void,
    acks: AckDemand | null = null,
    precondition: Precondition | null = null,
  ): void {
    const request = this.#next++;
    this.#writes.set(request, acknowledged);
    const writes = [{ request, entries, precondition, acks }];
    this.receive(() => this.step({ type: 'write', writes }));
  }

  force(mode: 'P2P' | 'HTTP' | null): void {
    this.receive(() => this.step({ type: 'force', mode }));
  }

  receive(run: () => void): void {
    if (!this.#isUp) return;
    if (this.#stalled === null) run();
    else this.#stalled.push(run);
  }

  later(ms: number, run: () => void): Planned {
    const life = this.#life;
    return this.#modules.world.after(ms / this.#rate, () => {
      if (this.#life === life) this.receive(run);
    });
  }

  step(input: Input): void {
    const { world, watch, topology } = this.#modules;
    if (!this.#isUp) return;
    world.trace.step(world.now, this.number, INPUT_CODES[input.type]);
    if (input.type === 'request-received') this.liar?.asked(input);
    const seeds = topology.http[this.number]?.length ?? 0;
    const now = { wallMs: this.wallMs(), monotonicMs: world.now * this.#rate, seeds };
    for (const effect of this.#effectsOf(input, now)) this.#take(effect);
    if (this.#isUp) watch?.stepped(this, input);
  }

  #effectsOf(input: Input, now: Now): readonly Effect[] {
    try {
      return this.#core.step(input, now);
    } catch (error) {
      const { watch } = this.#modules;
      if (watch?.crashed === undefined) throw error;
      watch.crashed(this, error);
      return [];
    }
  }

  #newCore(): Core {
    const { seed, number, core } = this.#options;
    const rng = rngOf(seed * 100_000 + number);
    const sign = (bytes: Uint8Array): Uint8Array => this.#identity.sign(bytes);
    const { sharedRecords } = this.#modules;
    const shared = sharedRecords === null ? {} : { sharedRecords: sharedRecords.find };
    const hasHeadroom = (): boolean => this.room > 0;
    const disk = { hasHeadroom, tryReserve: (): boolean => hasHeadroom() && (this.room -= 1) >= 0 };
    return new Core({ self: this.id, sign, rng, disk, ...shared }, core);
  }

  #take(effect: Effect): void {
    switch (effect.type) {
      case 'persist':
        return this.disk.persist(effect);
      case 'reply':
        if (this.#options.sabotage.repliesEarly === true) return this.#perform(effect);
        return this.disk.afterDurable(effect);
      case 'publish':
      case 'acknowledge':
      case 'relay':
      case 'send-request':
      case 'send-response':
        return this.disk.afterDurable(effect);
      case 'beat':
      case 'poll':
      case 'reset':
      case 'view':
      case 'timer':
      case 'emit':
        return this.#perform(effect);
    }
  }

  #perform(truth: Effect): void {
    const effect = this.liar?.told(truth) ?? truth;
    switch (effect.type) {
      case 'persist':
        return;
      case 'reply': {
        const acknowledged = this.#writes.get(effect.request);
        this.#writes.delete(effect.request);
        return acknowledged?.(effect.outcome);
      }
      case 'publish':
        return this.p2p.publish(effect.records, effect.awaited);
      case 'acknowledge':
        return this.p2p.acknowledge(this.#host(effect.peer), effect);
      case 'relay':
        return this.p2p.relay(this.#host(effect.peer), effect);
      case 'view':
        return this.p2p.want(effect.peers?.map((id) => this.#host(id).number) ?? null);
      case 'beat':
        return this.p2p.beat(this.#host(effect.peer), effect.beacon);
      case 'poll':
        return this.http.poll(this.#host(effect.peer), effect.root, effect.waitMs);
      case 'send-request':
        return this.exchanges.ask(this.#host(effect.peer), effect.lung, effect.exchange, effect.message);
      case 'send-response':
        return this.exchanges.answer(effect.exchange, effect.message);
      case 'reset':
        return this.p2p.reset(this.#host(effect.peer).number);
      case 'timer':
        return this.#setTimer(effect.timer, effect.afterMs);
      case 'emit':
        return this.#note(effect.event);
    }
  }

  #durable(put: readonly VerifiedRecord[], removed: readonly VerifiedRecord[]): void {
    const { sharedRecords, watch } = this.#modules;
    if (sharedRecords !== null) for (const record of put) sharedRecords.add(record);
    watch?.durable(this, put, removed);
    this.http.wake(this.#core.state.root());
  }

  #note(event: LatticeEvent): void {
    const { events } = this.counters;
    events.set(event.type, (events.get(event.type) ?? 0) + 1);
    if (event.type === 'recovered') this.#recovery = null;
    if (event.type === 'reconciliation') {
      this.counters.sessions += 1;
      this.counters.roundTrips += event.roundTrips;
    }
    this.#modules.watch?.emitted(this, event);
    if (this.#options.keepsEvents) this.events.push({ at: this.#modules.world.now, event });
  }

  #setTimer(timer: TimerName, afterMs: number | null): void {
    this.#timers.get(timer)?.cancel();
    if (afterMs === null) {
      this.#timers.delete(timer);
      return;
    }
    this.#timers.set(
      timer,
      this.later(afterMs, () => this.step({ type: 'timer', timer })),
    );
  }

  /** @param known the root that the asker has */
  #beacon(known: Digest): Beacon {
    const { state } = this.#core;
    const truth = {
      root: state.root(),
      records: state.recordCount(),
      wallMs: this.wallMs(),
      isWatching: false,
      isResting: false,
      ...this.#core.syncFlags,
      vector: state.root() === known ? null : polledVector(state.vector),
    };
    return this.liar?.beacon(truth, null) ?? truth;
  }

  #forgetHalf(): void {
    const { records, meta } = this.disk.backup();
    const serials = [...records.keys()].toSorted((a, b) => a - b);
    const kept = new Set(serials.slice(0, serials.length / 2));
    this.disk.restore({ records: new Map([...records].filter(([serial]) => kept.has(serial))), meta });
  }

  #host(id: NodeId): Host {
    const host = this.#modules.byId.get(id);
    if (host === undefined) throw new RangeError(`no host ${id}`);
    return host;
  }
}

function hostOf(hosts: readonly Host[], number: number): Host {
  const host = hosts[number];
  if (host === undefined) throw new RangeError(`no host ${number}`);
  return host;
}
