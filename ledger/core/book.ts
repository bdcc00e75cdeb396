/**
 * One site's chain, applied: its state, its shares, and the outcomes of its recent ids.
 *
 * The chain falls into segments, and each ends with a checkpoint. The book forgets a segment when all its deadlines
 * have passed and enough newer ones exist. That bounds the memory of a site and the time of its start.
 */
import { configOf, Draft, type Base } from './draft.ts';
import { deadlineOf, sum } from './schema.ts';
import type { Decision, Entry, Genesis, Sealed } from './schema.ts';
import { oldestOf, type Segment, type State } from './state.ts';

/** An entry takes as much memory, and as much of a start, as about this many transfers. */
const ENTRY_WEIGHT = 20;
/** So that a payer who asks late still gets the outcome. */
const SEGMENTS_KEPT = 5;
/** About 70 MB. It allows 6,000 transfers a second at each site with deadlines of 40 s. */
const WEIGHT_MAX = 250_000;

export interface Snapshot {
  readonly state: State;
  readonly shares: readonly (readonly [account: string, share: number])[];
  /** The time of the last entry. The genesis and the checkpoints of release 2.0 have none. */
  readonly time?: number | undefined;
}

/** An entry without its parsed operations, which would double the memory. */
export type Kept = Pick<Entry, 'sequence' | 'hash' | 'time' | 'sealed'>;

/** Where an id was decided. */
export interface Place {
  readonly entry: Kept;
  readonly index: number;
}

export class Book implements Base {
  readonly genesis: Genesis;
  readonly shares: Map<string, number>;
  state: State;
  /** The time of the last entry in epoch ms, if that is known. */
  time: number | undefined;
  /** from `oldestOf(state)` on; empty unless it keeps ids */
  readonly entries: Kept[] = [];
  readonly #places = new Map<string, Place>();
  readonly #keepsIds: boolean;

  /** @param keepsIds false for another site's chain. Then it does not notice a repeated id */
  constructor(genesis: Genesis, { state, shares, time }: Snapshot, keepsIds: boolean) {
    [this.genesis, this.state, this.#keepsIds] = [genesis, state, keepsIds];
    this.shares = new Map(shares);
    this.time = time;
  }

  get snapshot(): Snapshot {
    return { state: this.state, shares: [...this.shares], time: this.time };
  }

  /** Whether the last entry has ended a segment. */
  get isAtCheckpoint(): boolean {
    return this.state.head.sequence > 0 && this.state.tail.weight === 0;
  }

  /** The entries of each segment that has its checkpoint. */
  get closedSegments(): readonly (readonly Kept[])[] {
    const { segments, tail } = this.state;
    const at = ({ from }: Segment): number => from - oldestOf(this.state);
    return segments.map((one, i) => this.entries.slice(at(one), at(segments[i + 1] ?? tail)));
  }

  placeOf(id: string): Place | undefined {
    return this.#places.get(id);
  }

  isUsed(id: string): boolean {
    return this.placeOf(id) !== undefined || deadlineOf(id) <= this.state.forgottenUntil;
  }

  /** Whether no id may be decided before some deadlines have passed. */
  isFull(now: number): boolean {
    const { segments } = this.state;
    return sum(segments.slice(forgettable(segments, now)).map(({ weight }) => weight)) >= WEIGHT_MAX;
  }

  /** Applies all of the entry, or nothing. @returns what is wrong with it; null: it is applied */
  apply(entry: Entry): string | null {
    const { sequence, previous, hash, time, key, operations } = entry;
    const { head, tail } = this.state;
    if (sequence !== head.sequence + 1 || previous !== head.hash)
      return `it does not follow entry ${head.sequence}`;
    const draft = new Draft(this, time);
    let { deadline } = tail;
    for (const operation of operations) {
      const problem = draft.add(operation);
      if (problem !== null) return problem;
      if (operation.type === 'transfer') deadline = Math.max(deadline, deadlineOf(operation.id));
    }
    if (key !== draft.state.key) return 'it lacks the signature of its site';
    for (const [account, share] of draft.shares) this.shares.set(account, share);
    const weight = tail.weight + ENTRY_WEIGHT + operations.length;
    this.state = { ...draft.state, head: { sequence, hash }, tail: { ...tail, weight, deadline } };
    this.time = time;
    this.remember(entry);
    if (weight >= this.genesis.checkpoint_every) this.#closeSegment(time);
    return null;
  }

  /** A book that begins at a checkpoint gets the entries of its segments this way, in their order. */
  remember({ sequence, hash, time, sealed, operations }: Entry): void {
    if (!this.#keepsIds) return;
    const entry = { sequence, hash, time, sealed };
    this.entries.push(entry);
    for (const [index, one] of operations.entries())
      if (one.type === 'transfer') this.#places.set(one.id, { entry, index });
  }

  #closeSegment(now: number): void {
    const { head, tail, forgottenUntil } = this.state;
    const segments = [...this.state.segments, tail];
    const forgotten = segments.splice(0, forgettable(segments, now));
    const before = oldestOf(this.state);
    this.state = {
      ...this.state,
      segments,
      tail: { from: head.sequence + 1, weight: 0, deadline: 0 },
      forgottenUntil: Math.max(forgottenUntil, ...forgotten.map(({ deadline }) => deadline)),
    };
    const oldest = oldestOf(this.state);
    this.entries.splice(0, oldest - before);
    for (const [id, { entry }] of this.#places) {
      // mutation point: ledger-checkpoint
      if (entry.sequence >= oldest) break;
      this.#places.delete(id);
    }
  }
}

/** The sites of the genesis and those added since, each before its first entry. @param first the first site's state */
export function beginnings(genesis: Genesis, hash: string, first?: State): readonly Snapshot[] {
  const blank = {
    head: { sequence: 0, hash },
    epoch: 0,
    orders: 0,
    lastOrder: '',
    issued: 0,
    forgottenUntil: 0,
  };
  const empty = {
    ...blank,
    added: [],
    channels: [],
    segments: [],
    tail: { from: 1, weight: 0, deadline: 0 },
  };
  return [
    ...genesis.sites.map(({ name: site, public_key: key, witnesses }, i) => ({
      state: { site, key, witnesses, authority: null, ...empty },
      shares: genesis.accounts.map(({ name, shares }) => [name, shares[i] ?? 0] as const),
    })),
    ...(first?.added ?? []).map((one) => ({
      state: { site: one.order.name, ...configOf(one), ...empty },
      shares: [],
    })),
  ];
}

export function decisionAt({ operations }: Sealed, index: number): Decision {
  return JSON.parse(operations[index] ?? '') as Decision;
}

/** How many of the oldest segments may go. */
function forgettable(segments: readonly Segment[], now: number): number {
  const count = segments.findIndex((one, i) => i >= segments.length - SEGMENTS_KEPT || one.deadline >= now);
  return Math.max(0, count);
}
