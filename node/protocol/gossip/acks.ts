/**
 * Writes that wait for other members (`w=`). Gossip brings their records to everybody, with a number under which
 * members acknowledge the whole batch (ADR 33). Members that gossip misses are asked directly. After a while, so are
 * members that have not acknowledged.
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId, RecordId } from '../ids.ts';
import type { WriteOutcome } from '../inputs-effects.ts';
import type { SignedRecord } from '../state/record.ts';
import { AckRequests } from './ack-requests.ts';
import { ACK_PATIENCE_MS, ACK_REQUESTS_DEFAULTS } from './options.ts';
import type { Signatures } from './signatures.ts';

export interface Waiting {
  /** members that must have it, this one included */
  readonly need: number;
  /** how many zones they must span; 0: anywhere */
  readonly zones: number;
  readonly have: Set<NodeId>;
  /** for the reply */
  readonly written: Extract<WriteOutcome, { readonly ok: true }>['written'];
  readonly records: readonly SignedRecord[];
  /** null: the client did not ask for them */
  readonly signatures: Signatures | null;
  /** how many of the records are not published yet */
  unsent: number;
  /** numbers of the batches that carried the published records */
  readonly batches: Set<number>;
  /** ms, monotonic: members that have not acknowledged by then are asked */
  readonly askAt: number;
  readonly asked: Set<NodeId>;
  /** ms, monotonic: when passive members are next contacted and asked */
  inviteAt: number;
}

/** A write with enough acknowledgements. */
export interface Done {
  readonly request: number;
  readonly waiting: Waiting;
}

/** What an acknowledgement signs of a record. */
export type Named = Pick<SignedRecord, 'id'>;

/** A batch that was published by gossip. */
interface Batch {
  /** only their ids: a small write that waits must not keep the large values of other writes in memory */
  readonly records: readonly Named[];
  /** writes that wait for some of them */
  readonly requests: Set<number>;
  /** members that answered, and whether their signature was genuine */
  readonly answers: Map<NodeId, boolean>;
  /** members that relayed a false signature; nothing more that they relay is verified */
  readonly badRelays: Set<NodeId>;
}

/** How many zones these members span. */
export type ZonesOf = (members: Iterable<NodeId>) => number;

/** Counts the acknowledgements of waiting writes, by the number of their request. */
export class Acks {
  /** oldest first */
  readonly #waiting = new Map<number, Waiting>();
  readonly #batches = new Map<number, Batch>();
  /** records that writes wait for and that are not published yet, with their write */
  readonly #unsent = new Map<RecordId, number>();
  /** records of the writes that keep signatures */
  readonly #toSign = new Map<RecordId, Signatures>();
  #lastNumber: number;
  readonly #zonesOf: ZonesOf;
  readonly requests = new AckRequests((request) => this.#waiting.has(request), ACK_REQUESTS_DEFAULTS);

  /**
   * @param lastNumber the last batch number. Random, so that answers to an earlier process of this node match no batch
   */
  constructor(lastNumber: number, zonesOf: ZonesOf) {
    this.#zonesOf = zonesOf;
    this.#lastNumber = lastNumber;
  }

  /** No write waits for a member. */
  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /** Whether writes wait to be published while no earlier batch is pending. The next batch can then leave at once. */
  get isHeldUp(): boolean {
    return this.#unsent.size > 0 && this.#batches.size === 0;
  }

  open(
    request: number,
    {
      need,
      zones,
      written,
      records,
      signatures,
    }: Pick<Waiting, 'need' | 'zones' | 'written' | 'records' | 'signatures'>,
    self: NodeId,
    now: number,
    patienceMs = ACK_PATIENCE_MS,
  ): void {
    always(!this.#waiting.has(request), 'a write waits only once');
    this.#waiting.set(request, {
      need,
      zones,
      written,
      records,
      signatures,
      have: new Set([self]),
      unsent: records.length,
      batches: new Set(),
      askAt: now + patienceMs,
      inviteAt: now + patienceMs,
      asked: new Set(),
    });
    for (const { id } of records) this.#unsent.set(id, request);
    if (signatures !== null) for (const { id } of records) this.#toSign.set(id, signatures);
  }

  /** Gives a genuine signature to the writes that keep theirs. Call it before the member is counted. */
  keep(member: NodeId, records: readonly Named[], signature: Uint8Array): void {
    if (this.#toSign.size === 0) return;
    const ids = records.map(({ id }) => id);
    for (const one of new Set(ids.map((id) => this.#toSign.get(id)))) one?.add(member, ids, signature);
  }

  /** Notes that these records are being published. @returns the number of the batch; null when no write waits for it */
  publish(records: readonly SignedRecord[]): number | null {
    if (this.#unsent.size === 0) return null;
    const number = this.#lastNumber + 1;
    const requests = new Set<number>();
    for (const { id } of records) {
      const request = this.#unsent.get(id);
      const waiting = request === undefined ? undefined : this.#waiting.get(request);
      if (request === undefined || waiting === undefined) continue;
      this.#unsent.delete(id);
      waiting.unsent -= 1;
      always(waiting.unsent >= 0, "a waiting write's records are counted once when they are published");
      waiting.batches.add(number);
      sometimes(waiting.batches.size > 1, 'a write waits for the acknowledgements of several batches');
      requests.add(request);
    }
    if (requests.size === 0) return null;
    this.#lastNumber = number;
    this.#batches.set(number, {
      records: records.map(({ id }) => ({ id })),
      requests,
      answers: new Map(),
      badRelays: new Set(),
    });
    return number;
  }

  /** The records of this batch; null if no write waits for it any more, or if this member has answered already. */
  published(member: NodeId, number: number): readonly Named[] | null {
    const batch = this.#batches.get(number);
    return batch === undefined || batch.answers.has(member) ? null : batch.records;
  }

  /** Whether what this member relays for this batch is worth verifying. */
  mayRelay(relay: NodeId, number: number): boolean {
    return this.#batches.get(number)?.badRelays.has(relay) === false;
  }

  /** Notes that this relay passed on a false signature. That says nothing about the supposed signer. */
  recordBadRelay(relay: NodeId, number: number): void {
    this.#batches.get(number)?.badRelays.add(relay);
  }

  /** The member answered a batch that `published` knows. @returns writes that now have all they need */
  acknowledged(member: NodeId, number: number, isGenuine: boolean): readonly Done[] {
    const batch = this.#batches.get(number);
    batch?.answers.set(member, isGenuine);
    return [...(batch?.requests ?? [])].flatMap((request) => {
      const { unsent = 1, batches = [] } = this.#waiting.get(request) ?? {};
      const hasAll = [...batches].every((one) => this.#batches.get(one)?.answers.get(member) === true);
      return unsent === 0 && hasAll ? this.#count(request, member) : [];
    });
  }

  /** Queues a request that this member acknowledge this write. */
  ask(member: NodeId, request: number): void {
    const waiting = this.#waiting.get(request);
    if (waiting === undefined) return;
    waiting.asked.add(member);
    this.requests.offer(member, request, waiting.records);
  }

  /** Queues requests for the writes that this member should have acknowledged by now. */
  askLate(member: NodeId, now: number): void {
    for (const [request, { askAt, have, asked }] of this.#waiting) {
      if (askAt > now) return;
      if (!have.has(member) && !asked.has(member)) this.ask(member, request);
    }
  }

  /** Writes that are late, each at most once in `ACK_PATIENCE_MS`. */
  drainLate(now: number): readonly (readonly [request: number, Waiting])[] {
    const late = [...this.#waiting].filter(([, { inviteAt }]) => inviteAt <= now);
    for (const [, waiting] of late) waiting.inviteAt = now + ACK_PATIENCE_MS;
    return late;
  }

  /** The member answered the question under way. @returns writes that now have all they need */
  answered(member: NodeId): readonly Done[] {
    return this.requests.answered(member).flatMap((request) => this.#count(request, member));
  }

  /** Drops the member's requests, so it may be asked again. */
  forget(member: NodeId): void {
    this.requests.forget(member);
    for (const { asked } of this.#waiting.values()) asked.delete(member);
  }

  /** Times a write out. @returns the write, if it still waited */
  expire(request: number): Waiting | null {
    const waiting = this.#waiting.get(request) ?? null;
    if (waiting !== null) this.#close(request, waiting);
    return waiting;
  }

  /** The member has this write. @returns the write, if that was all it needed */
  #count(request: number, member: NodeId): readonly Done[] {
    const waiting = this.#waiting.get(request);
    if (waiting === undefined) return [];
    waiting.have.add(member);
    // mutation point: wait-for-acknowledgements
    if (waiting.have.size < waiting.need) return [];
    if (waiting.zones > 0 && this.#zonesOf(waiting.have) < waiting.zones) return [];
    this.#close(request, waiting);
    return [{ request, waiting }];
  }

  #close(request: number, { records, batches, signatures }: Waiting): void {
    this.#waiting.delete(request);
    for (const { id } of records) this.#unsent.delete(id);
    if (signatures !== null) for (const { id } of records) this.#toSign.delete(id);
    for (const number of batches) {
      const requests = this.#batches.get(number)?.requests;
      requests?.delete(request);
      if (requests?.size === 0) this.#batches.delete(number);
    }
    always(
      !this.isIdle || this.#batches.size + this.#unsent.size + this.#toSign.size === 0,
      'nothing is kept for writes that no longer wait',
    );
  }
}

/** @param members all that are known, this one included */
export function needOf(demand: number | 'majority' | 'all', members: number): number {
  switch (demand) {
    case 'majority':
      return Math.floor(members / 2) + 1;
    case 'all':
      return members;
    default:
      return demand;
  }
}
