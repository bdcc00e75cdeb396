/**
 * Spreads fresh records. It gossips to the members that gossip reaches, pushes over HTTP to the others, and asks
 * members for the acknowledgements that writes wait for.
 */
import { always, sometimes } from '../assertions.ts';
import type { AckDemand } from '../inputs-effects.ts';
import type { Cause, LungName, SyncMode } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { isAcknowledgement, type Acknowledge } from '../state/acknowledgement.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Written } from '../state/write.ts';
import type { Step } from '../step.ts';
import type { AckFailure } from './ack-requests.ts';
import { Announcements } from './announcements.ts';
import { Acks, type Done, type Named, type ZonesOf } from './acks.ts';
import type { Awaited, BatchAcknowledgement, Relayed } from './batch.ts';
import { ACK_PATIENCE_MS, FED_MS, type QueuesOptions, type GossipOptions } from './options.ts';
import { Pushes } from './pushes.ts';
import { Relays } from './relays.ts';
import { Rumors } from './rumors.ts';
import { Signatures } from './signatures.ts';

export interface GossipModules {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  /** all known members, in the order first met */
  readonly ids: () => Iterable<NodeId>;
  /** whether its acknowledgement counts */
  readonly isMember: (id: NodeId) => boolean;
  readonly zonesOf: ZonesOf;
  /** the passive members of a large cluster, in which most members have no link to this node */
  readonly passive: {
    isThere(): boolean;
    has(id: NodeId): boolean;
    /** members that count, this one excluded */
    count(): number;
    /** those that are presumed to be up, and have a URL */
    askable(): readonly NodeId[];
    /** adds the member to `ids` for a few seconds */
    invite(id: NodeId): void;
  };
  readonly reach: {
    mayUse(lung: LungName): boolean;
    isLinked(id: NodeId): boolean;
    isAssisted(id: NodeId): boolean;
    httpAnswers(id: NodeId): boolean;
    lungFor(id: NodeId): LungName | null;
    reachesOthers(than: NodeId | null): boolean;
  };
  readonly exchanges: {
    offer(id: NodeId, lung: LungName, records: readonly SignedRecord[], kind: 'push' | 'ack'): void;
    limitsFor(
      id: NodeId,
      lung: LungName,
    ): { readonly push: number; readonly mayPush: (record: SignedRecord) => boolean };
  };
  readonly acknowledge: Acknowledge;
  /** whether a member may lack this record, by what it last said */
  readonly isLacked: (record: SignedRecord) => boolean;
  readonly mode: () => { readonly mode: SyncMode };
  /** requests a tick soon */
  readonly requestTick: () => void;
}

/** A write that was applied here, and what it waits for. */
export interface WaitingWrite {
  readonly request: number;
  /** members that must have it, this one included */
  readonly need: number;
  /** what the client asked for */
  readonly acks: AckDemand | null;
  readonly result: { readonly written: readonly Written[]; readonly records: readonly SignedRecord[] };
}

/** A received batch. */
interface Batch {
  /** who sent or forwarded it */
  readonly peer: NodeId;
  readonly records: readonly SignedRecord[];
  readonly awaited?: Awaited | null;
}

/** Sends fresh records to the members, and answers writes once enough members have acknowledged them. */
export class Gossip {
  readonly #modules: GossipModules;
  readonly #options: GossipOptions;
  readonly #rumors: Rumors;
  readonly #announcements: Announcements;
  readonly #pushes: Pushes;
  readonly #acks: Acks;
  readonly #relays: Relays;
  /** pushed since the last tick although the mode is P2P */
  #hedged = { records: 0, members: new Set<NodeId>() };
  /** ms, monotonic */
  #fedAt = Number.NEGATIVE_INFINITY;

  constructor(modules: GossipModules, options: GossipOptions & QueuesOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#rumors = new Rumors(options.rumors);
    this.#announcements = new Announcements(options.announcements, modules.rng);
    this.#pushes = new Pushes(modules.step, options.pushes);
    this.#acks = new Acks(Math.floor(modules.rng() * 2 ** 32), modules.zonesOf);
    this.#relays = new Relays(options.relayGatherMs);
  }

  forget(id: NodeId): void {
    this.#pushes.drop(id);
    this.#acks.forget(id);
  }

  /** No write waits for a member. */
  get isIdle(): boolean {
    return this.#acks.isIdle;
  }

  /** Gossip or a push brought a fresh record lately. */
  get isFed(): boolean {
    return this.#modules.step.now - this.#fedAt < FED_MS;
  }

  /** The health of a member changed: records may stop arriving unasked. */
  doubtFeed(): void {
    this.#fedAt = Number.NEGATIVE_INFINITY;
  }

  /**
   * Gossip relays its own messages. Records from a push or a session (`announce`) are announced by gossip; members that
   * gossip misses poll for them.
   *
   * @param from who sent the records; null: written here
   */
  spread(records: readonly SignedRecord[], cause: Cause, from: NodeId | null): void {
    const { reach, exchanges, ids } = this.#modules;
    const { announceMax, pushFanoutMax } = this.#options;
    if (cause === 'gossip' || cause === 'push') this.#fedAt = this.#modules.step.now;
    if (cause === 'write' || cause === 'push') this.#pushes.count(records.length);
    const isAnnounced = cause === 'write' || (cause === 'push' && records.length <= announceMax);
    if (isAnnounced && reach.mayUse('p2p') && reach.reachesOthers(from)) {
      this.#rumors.offer(records, this.#modules.step.now);
      this.pump();
    }
    if (cause === 'sync') this.announce(records, from);
    if (cause !== 'write') return;
    let pushed = 0;
    for (const id of ids()) {
      const asked = this.askForAcks(id);
      if (pushed >= pushFanoutMax || id === from || !reach.isAssisted(id) || !reach.httpAnswers(id)) continue;
      const { mayPush } = exchanges.limitsFor(id, 'http');
      const sent = new Set(asked);
      const rest = records.filter((record) => mayPush(record) && !sent.has(record));
      this.#pushes.enqueue(id, rest);
      pushed += 1;
    }
    if (pushed > 0) this.pump();
  }

  /**
   * Announces records learnt in a session, if they are few; others reconcile larger differences themselves. In a large
   * cluster only the author's neighbours announce a record. Otherwise every member that learns it would tell all
   * others.
   */
  announce(learnt: readonly SignedRecord[], from: NodeId | null): void {
    const { step, reach, passive } = this.#modules;
    const records = passive.isThere() ? learnt.filter(({ dot }) => dot.author === from) : learnt;
    if (records.length === 0 || records.length > this.#options.announceMax) return;
    if (!reach.mayUse('p2p') || !reach.reachesOthers(from)) return;
    this.#announcements.offer(records, step.now);
    this.pump();
  }

  /** Gossip brought these: they need no announcement. */
  heard(records: readonly SignedRecord[]): void {
    this.#announcements.heard(records);
    this.#rumors.heard(records.length, this.#modules.step.now);
  }

  /** Publishes and pushes what is due, and sets a timer for the rest. */
  pump(): void {
    const { step, self, reach, exchanges, isLacked } = this.#modules;
    if (this.#announcements.dueInMs(step.now) === 0)
      this.#rumors.offer(this.#announcements.drain().filter(isLacked), step.now);
    if (!reach.mayUse('p2p')) this.#rumors.clear();
    if (this.#acks.isHeldUp) this.#rumors.hurry();
    const { batch, againMs } = this.#rumors.due(step.now, step.health.multiplier);
    if (batch !== null) {
      const number = this.#acks.publish(batch);
      step.output({
        type: 'publish',
        records: batch,
        awaited: number === null ? null : { by: self, number },
      });
    }
    if (this.#relays.dueInMs(step.now) === 0)
      for (const { back, ...relayed } of this.#relays.drain())
        step.output({ type: 'relay', peer: reach.isLinked(relayed.by) ? relayed.by : back, ...relayed });
    for (const [id, records] of this.#pushes.due((peer) => exchanges.limitsFor(peer, 'http').push))
      this.#push(id, records);
    const dueInMs = Math.min(
      this.#pushes.dueInMs,
      this.#announcements.dueInMs(step.now),
      this.#relays.dueInMs(step.now),
    );
    const nextMs = Math.min(againMs ?? Infinity, dueInMs);
    if (nextMs < Infinity) step.setTimer('gossip', nextMs);
  }

  /** The push under way was answered: sends the next one. */
  pushed(id: NodeId): void {
    this.#pushes.answered(id);
    this.pump();
  }

  /** The push under way failed, or gossip reaches this member again. */
  stopPushing(id: NodeId): void {
    this.#pushes.drop(id);
  }

  /**
   * A write is answered once `need` members have it, this one included, or after its time limit. Call it before
   * `spread`, so that its records ask for acknowledgements as they leave.
   */
  await(write: WaitingWrite): void {
    const { request, need, result } = write;
    const { zones = 0, timeoutMs = 0 } = write.acks ?? {};
    const { step, self, ids, reach, passive, isMember } = this.#modules;
    const signatures = this.#ownSignature(write);
    this.#acks.open(
      request,
      { ...result, need, zones, signatures },
      self,
      step.now,
      this.#patienceMs(timeoutMs),
    );
    step.setTimer(`acks:${request}`, timeoutMs);
    // The mesh reaches passive members. A question would keep them in contact, so that the next write asks them again.
    for (const id of ids())
      if (isMember(id) && !reach.isLinked(id) && !passive.has(id)) this.#acks.ask(id, request);
  }

  /** Answers a write that waits for no other member. */
  answerAlone(write: WaitingWrite): void {
    const { step, self } = this.#modules;
    const { written } = write.result;
    const acknowledgements = this.#ownSignature(write)?.of(new Set([self]));
    const outcome = { ok: true, written, acks: 1, ...(acknowledgements && { acknowledgements }) } as const;
    step.output({ type: 'reply', request: write.request, outcome });
  }

  /** This node signs like every other member: the answer leaves only when the records are durable here. */
  #ownSignature({ acks, result: { records } }: WaitingWrite): Signatures | null {
    if (acks?.withSignatures !== true || records.length === 0) return null;
    const { self, acknowledge } = this.#modules;
    return new Signatures().add(
      self,
      records.map(({ id }) => id),
      acknowledge(records, 0),
    );
  }

  /** Verifies an acknowledgement, and keeps a genuine one for the clients that want it. */
  #verify(member: NodeId, records: readonly Named[], signature: Uint8Array): boolean {
    const isGenuine = isAcknowledgement(signature, member, records);
    if (isGenuine) this.#acks.keep(member, records, signature);
    return isGenuine;
  }

  /** Acknowledges a batch if its author waits for that. @param refused how many of its records were refused */
  acknowledge({ peer, records, awaited = null }: Batch, { refused }: { readonly refused: number }): void {
    const { step, self, reach, passive, acknowledge } = this.#modules;
    if (awaited === null || awaited.by === self || records.length === 0) return;
    const { by, number } = awaited;
    if (passive.isThere()) {
      this.#relays.cameFrom(awaited, peer, step.now);
      this.pump();
    }
    // After a refusal the author finds out by questions which writes were taken.
    if (refused > 0) return;
    const signature = acknowledge(records, 0);
    if (passive.isThere() && !reach.isLinked(by))
      this.relayed({ peer: self, by, number, signatures: [{ member: self, signature }] });
    else step.output({ type: 'acknowledge', peer: by, number, signature });
  }

  /** Acknowledgements that travel along the mesh: they are counted here, or passed on. */
  relayed({ peer, by, number, signatures }: Relayed & { readonly peer: NodeId }): void {
    const { step, self, passive, isMember } = this.#modules;
    if (by !== self && passive.isThere())
      this.#relays.offer(peer, { by, number, signatures }, passive.count(), step.now);
    for (const { member, signature } of by === self ? signatures : []) {
      if (!this.#acks.mayRelay(peer, number)) break;
      const records = isMember(member) ? this.#acks.published(member, number) : null;
      if (records === null) continue;
      if (this.#verify(member, records, signature))
        this.#finish(this.#acks.acknowledged(member, number, true));
      else this.#acks.recordBadRelay(peer, number);
    }
    this.pump();
  }

  /**
   * Where the mesh has not brought enough acknowledgements in time, passive members are asked directly: twice as many
   * as are missing, because some may be down.
   */
  inviteLate(): void {
    const { step, rng, passive } = this.#modules;
    const late = passive.isThere() ? this.#acks.drainLate(step.now) : [];
    if (late.length === 0) return;
    const askable = passive.askable();
    const first = Math.floor(rng() * askable.length);
    const inTurn = [...askable.slice(first), ...askable.slice(0, first)];
    for (const [request, { need, zones, have, asked }] of late) {
      const others = inTurn.filter((id) => !have.has(id) && !asked.has(id));
      for (const id of zones > 0 ? others : others.slice(0, 2 * (need - have.size))) {
        passive.invite(id);
        this.#acks.ask(id, request);
      }
    }
  }

  /** How long a write with this time limit waits for the acknowledgements of gossip before members are asked. */
  #patienceMs(timeoutMs: number): number {
    const { step, reach, passive } = this.#modules;
    if (!passive.isThere())
      return Math.min(step.scaledMs(ACK_PATIENCE_MS), Math.max(ACK_PATIENCE_MS, timeoutMs / 2));
    if (!reach.mayUse('p2p') || !reach.reachesOthers(null)) return 0;
    return Math.min(step.scaledMs(this.#options.relayPatienceMs), timeoutMs / 2);
  }

  /** A member has a batch of ours on its disk, if the signature is genuine. */
  acknowledged(id: NodeId, { number, signature }: BatchAcknowledgement): void {
    const records = this.#modules.isMember(id) ? this.#acks.published(id, number) : null;
    if (records === null) return;
    // A bad signature is not reported: a third member may have sent it other records under this number.
    const isGenuine = this.#verify(id, records, signature);
    this.#finish(this.#acks.acknowledged(id, number, isGenuine));
    this.pump();
  }

  /** Pushes what writes wait for; the answer says that the records are on that member's disk. @returns them */
  askForAcks(id: NodeId): readonly SignedRecord[] | null {
    if (this.#acks.isIdle || !this.#modules.isMember(id)) return null;
    const { step, reach, exchanges } = this.#modules;
    this.#acks.askLate(id, step.now);
    const lung = reach.lungFor(id);
    const records =
      lung === null ? null : this.#acks.requests.next(id, step.now, exchanges.limitsFor(id, lung));
    if (lung !== null && records !== null) exchanges.offer(id, lung, records, 'ack');
    return records;
  }

  /**
   * The question of `askForAcks` was answered.
   *
   * @param answer null: with a refusal
   */
  answered(
    id: NodeId,
    lung: LungName,
    answer: { readonly refused: number; readonly acknowledgement: Uint8Array } | null,
  ): void {
    if (answer === null) return this.failedToAcknowledge(id);
    const awaited = this.#acks.requests.awaited(id);
    sometimes(answer.refused > 0, 'a member refuses a record that a write waits for');
    const isGiven =
      awaited === null ? answer.refused === 0 : this.#verify(id, awaited, answer.acknowledgement);
    // mutation point: check-acknowledgement
    if (!isGiven) {
      // A member that refused some of the records does not acknowledge; that is not misbehaviour.
      if (answer.refused > 0) return this.askAgain(id, answer);
      const reason = 'bad_acknowledgement';
      this.#modules.step.emit({ type: 'refused', peer: id, lung, what: 'message', reason });
      return this.failedToAcknowledge(id);
    }
    this.#finish(this.#acks.answered(id));
    this.askForAcks(id);
  }

  /** The next tick asks again, over whichever lung is right then, until the write's time limit. */
  failedToAcknowledge(id: NodeId): void {
    this.#acks.requests.failed(id, this.#modules.step.now, 'unanswered');
  }

  /** The question under way has failed, but the next one need not wait for a tick. */
  askAgain(id: NodeId, failure: AckFailure): void {
    this.#acks.requests.failed(id, this.#modules.step.now, failure);
    this.askForAcks(id);
  }

  /** A write has timed out. */
  expire(request: number): void {
    const late = this.#acks.expire(request);
    if (late === null) return;
    const { need, have } = late;
    always(have.size < need || late.zones > 0, 'a write that enough members have does not time out');
    sometimes(have.size > 1, 'a write times out although another member has it');
    const zones = late.zones > 0 && { zones: { have: this.#modules.zonesOf(have), need: late.zones } };
    const outcome = { ok: false, reason: 'acks', acks: have.size, need, ...zones } as const;
    this.#modules.step.output({ type: 'reply', request, outcome });
  }

  emitHedged(): void {
    const { records, members } = this.#hedged;
    if (records === 0) return;
    this.#modules.step.emit({ type: 'hedged', records, members: members.size });
    this.#hedged = { records: 0, members: new Set() };
  }

  #finish(writes: readonly Done[]): void {
    const { step } = this.#modules;
    for (const { request, waiting } of writes) {
      step.setTimer(`acks:${request}`, null);
      const { written, have, signatures } = waiting;
      always(have.size >= waiting.need, 'a write succeeds only when enough members have it');
      const signed = signatures && { acknowledgements: signatures.of(have) };
      step.output({ type: 'reply', request, outcome: { ok: true, written, acks: have.size, ...signed } });
    }
  }

  #push(id: NodeId, records: readonly SignedRecord[]): void {
    const { mode, requestTick, exchanges } = this.#modules;
    if (mode().mode === 'P2P') {
      requestTick();
      this.#hedged.records += records.length;
      this.#hedged.members.add(id);
    }
    exchanges.offer(id, 'http', records, 'push');
  }
}
