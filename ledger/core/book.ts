/**
 * Defines the book of a ledger site. Each site records its operations in a hash chain of entries, and its book is the
 * result of applying those entries in order. The book holds the site's state, its shares (the part of each account's
 * money that the site holds), and the outcomes of recent transfers. Every process of the ledger keeps one book for each
 * site, and the audit replays chains into books.
 *
 * The id of a transfer contains a deadline, after which no site accepts the transfer. Until then, the book must
 * remember the id in order to recognise a repetition.
 *
 * A chain is divided into segments. The newest segment, `state.tail`, is open. Each older segment is closed, and ends
 * with a checkpoint (a snapshot of the book). The book forgets a segment once the deadlines of all its transfers have
 * passed and enough newer segments exist. This limits both the memory that a site needs and the time that it takes to
 * start.
 */
import { toSiteConfig, Draft, type DraftBase } from './draft.ts';
import { parseDeadlineMs, parseTransferName, sum } from './schema.ts';
import type { Decision, Entry, Genesis, SealedEntry } from './schema.ts';
import { getOldestRetainedSequence, type Segment, type SiteState } from './state.ts';

/**
 * The size of a segment is measured as a weight, to which each operation adds 1 and each entry adds this value. An
 * entry costs about as much memory and start-up time as this many transfers.
 */
const ENTRY_WEIGHT = 20;
/** The book keeps at least this many closed segments, so that a payer can still look up an outcome after a delay. */
const MIN_RETAINED_SEGMENTS = 5;
/**
 * The limit on the total weight of the closed segments that cannot be forgotten yet. This weight takes about 70 MB of
 * memory. It is enough for 6,000 transfers a second if each must be remembered for 40 s.
 */
const MAX_RETAINED_WEIGHT = 250_000;

/** The data from which a book can be created. A checkpoint stores it as JSON. */
export interface BookSnapshot {
  readonly state: SiteState;
  readonly shares: readonly (readonly [account: string, share: number])[];
  /**
   * The time of the last entry, in ms since the epoch. It is missing before the first entry, and in the checkpoints of
   * release 2.0.
   */
  readonly time?: number | undefined;
}

/**
 * An entry as the book retains it. `sealed` is the stored form of the entry, with its operations as JSON texts. The
 * parsed operations are left out, because they would double the memory.
 */
export type RetainedEntry = Pick<Entry, 'sequence' | 'hash' | 'time' | 'sealed'>;

/** The place in the chain that records the decision (the outcome) of a transfer. */
export interface DecisionLocation {
  readonly entry: RetainedEntry;
  /** The position of the decision among the entry's operations. */
  readonly index: number;
}

export class Book implements DraftBase {
  /** The ledger's initial configuration. */
  readonly genesis: Genesis;
  /** The site's share of each account, in centavos, keyed by the account's name. */
  readonly shares: Map<string, number>;
  state: SiteState;
  /** The time of the last entry in ms since the epoch, or undefined if that time is unknown. */
  time: number | undefined;
  /** The entries that the book has not forgotten, oldest first. The list stays empty unless the book tracks ids. */
  readonly entries: RetainedEntry[] = [];
  /** Maps transfer ids to their decisions. The map's insertion order is the order of the chain. */
  readonly #decisionLocations = new Map<string, DecisionLocation>();
  /** Maps the name of each settled transfer to its decision. */
  readonly #settlementsByName = new Map<string, DecisionLocation>();
  readonly #tracksIds: boolean;

  /**
   * @param tracksIds Whether the book retains entries and their transfer ids. A process passes false for the chains of
   *   other sites. Such a book does not notice when an entry repeats the id of an earlier entry.
   */
  constructor(genesis: Genesis, snapshot: BookSnapshot, tracksIds: boolean) {
    this.genesis = genesis;
    this.state = snapshot.state;
    this.#tracksIds = tracksIds;
    this.shares = new Map(snapshot.shares);
    this.time = snapshot.time;
  }

  get snapshot(): BookSnapshot {
    return { state: this.state, shares: [...this.shares], time: this.time };
  }

  /** Whether the last entry has closed a segment, so that the open segment is still empty. */
  get isAtCheckpoint(): boolean {
    return this.state.head.sequence > 0 && this.state.tail.weight === 0;
  }

  /** The retained entries, with one list for each segment. The open segment is left out while it is empty. */
  get segments(): readonly (readonly RetainedEntry[])[] {
    const { segments: closedSegments, tail: openSegment } = this.state;
    const oldestSequence = getOldestRetainedSequence(this.state);

    // `from` is the sequence number of a segment's first entry. `entries` begins at `oldestSequence`.
    const startIndexes = [...closedSegments, openSegment].map(({ from }) => from - oldestSequence);
    const entriesPerSegment = startIndexes.map((start, i) => this.entries.slice(start, startIndexes[i + 1]));
    return entriesPerSegment.filter((entries) => entries.length > 0);
  }

  /** Finds where a transfer was decided. Returns undefined if it is undecided, or if the book has forgotten it. */
  findDecisionLocation(id: string): DecisionLocation | undefined {
    return this.#decisionLocations.get(id);
  }

  /** Finds the decision that applies to an id: its own, or else the settlement of its name under another deadline. */
  findOutcomeLocation(id: string): DecisionLocation | undefined {
    return this.findDecisionLocation(id) ?? this.#settlementsByName.get(parseTransferName(id));
  }

  /** Returns the retained entry with this sequence number, or undefined if the book does not have that entry. */
  findEntry(sequence: number): RetainedEntry | undefined {
    return this.entries[sequence - getOldestRetainedSequence(this.state)];
  }

  /**
   * Returns whether the site may still decide a transfer with this id. A settled name rules out all ids with that name.
   * That is no rule for readers of a chain, because stored chains may have settled one name several times.
   */
  isOpenId(id: string): boolean {
    return !this.isTransferIdUsed(id) && !this.#settlementsByName.has(parseTransferName(id));
  }

  /**
   * Returns whether a transfer with this id has been decided, or may have been. The book has forgotten transfers with
   * deadlines up to `forgottenUntil`, so it treats every id with such a deadline as used.
   */
  isTransferIdUsed(id: string): boolean {
    return this.findDecisionLocation(id) !== undefined || parseDeadlineMs(id) <= this.state.forgottenUntil;
  }

  /**
   * Returns whether the book has reached its memory limit. The site must then decide no more transfers until enough
   * deadlines have passed for old segments to be forgotten.
   */
  isFull(nowMs: number): boolean {
    const { segments } = this.state;
    const requiredSegments = segments.slice(countForgettableSegments(segments, nowMs));
    const requiredWeight = sum(requiredSegments.map((segment) => segment.weight));
    return requiredWeight >= MAX_RETAINED_WEIGHT;
  }

  /**
   * Applies the next entry of the chain. An invalid entry changes nothing.
   *
   * @returns The reason why the entry is invalid, or null if it was applied.
   */
  apply(entry: Entry): string | null {
    const { sequence, previous: previousHash, hash, time, key, operations } = entry;
    const { head, tail: openSegment } = this.state;
    const isNextEntry = sequence === head.sequence + 1 && previousHash === head.hash;
    if (!isNextEntry)
      return `its sequence number or previous hash does not continue from entry ${head.sequence}`;

    // The operations are checked in a draft, which does not change the book.
    const draft = new Draft(this, time);
    // A segment's deadline is the latest deadline of its transfers.
    let latestDeadline = openSegment.deadline;
    for (const operation of operations) {
      const problem = draft.add(operation);
      if (problem !== null) return problem;
      if (operation.type === 'transfer')
        latestDeadline = Math.max(latestDeadline, parseDeadlineMs(operation.id));
    }
    // The key is checked after the operations, because an entry that replaces the key is signed with the new key.
    if (key !== draft.state.key) return 'it is not signed with the current key of its site';

    for (const [account, share] of draft.changedShares) this.shares.set(account, share);
    const weight = openSegment.weight + ENTRY_WEIGHT + operations.length;
    this.state = {
      ...draft.state,
      head: { sequence, hash },
      tail: { ...openSegment, weight, deadline: latestDeadline },
    };
    this.time = time;
    this.retainEntry(entry);

    // Despite its name, `checkpoint_every` is a weight.
    if (weight >= this.genesis.checkpoint_every) this.#closeSegment(time);
    return null;
  }

  /**
   * Retains an entry and its transfer ids without applying it.
   *
   * A snapshot contains no entries. After creating a book from a checkpoint, call this method for each entry of the
   * retained segments, oldest first.
   */
  retainEntry({ sequence, hash, time, sealed, operations }: Entry): void {
    if (!this.#tracksIds) return;

    const entry = { sequence, hash, time, sealed };
    this.entries.push(entry);
    for (const [index, operation] of operations.entries()) {
      if (operation.type !== 'transfer') continue;

      const location = { entry, index };
      this.#decisionLocations.set(operation.id, location);
      if (operation.outcome === 'settled')
        this.#settlementsByName.set(parseTransferName(operation.id), location);
    }
  }

  /** Closes the open segment, begins a new one, and forgets the old segments that are no longer needed. */
  #closeSegment(nowMs: number): void {
    const { head, tail: openSegment, forgottenUntil } = this.state;
    const previousOldestSequence = getOldestRetainedSequence(this.state);

    const closedSegments = [...this.state.segments, openSegment];
    const forgottenCount = countForgettableSegments(closedSegments, nowMs);
    const forgottenDeadlines = closedSegments.slice(0, forgottenCount).map((segment) => segment.deadline);
    this.state = {
      ...this.state,
      segments: closedSegments.slice(forgottenCount),
      tail: { from: head.sequence + 1, weight: 0, deadline: 0 },
      forgottenUntil: Math.max(forgottenUntil, ...forgottenDeadlines),
    };

    const oldestSequence = getOldestRetainedSequence(this.state);
    this.entries.splice(0, oldestSequence - previousOldestSequence);
    for (const [id, location] of this.#decisionLocations) {
      const { entry } = location;
      // mutation point: ledger-checkpoint
      if (entry.sequence >= oldestSequence) break;
      this.#decisionLocations.delete(id);

      const name = parseTransferName(id);
      if (this.#settlementsByName.get(name) === location) this.#settlementsByName.delete(name);
    }
  }
}

/**
 * Creates the snapshot that each site has before its first entry.
 *
 * @param genesis The ledger's initial configuration, which lists the original sites and their shares.
 * @param firstSiteState The state of the first site in the genesis, which records the sites that were added later. If
 *   it is omitted, the result covers only the original sites.
 */
export function createInitialSnapshots(
  genesis: Genesis,
  genesisHash: string,
  firstSiteState?: SiteState,
): readonly BookSnapshot[] {
  // The fields are documented at `SiteState` in ./state.ts.
  const emptyChainState = {
    head: { sequence: 0, hash: genesisHash },
    epoch: 0,
    orders: 0,
    lastOrder: '',
    issued: 0,
    forgottenUntil: 0,
    added: [],
    channels: [],
    segments: [],
    tail: { from: 1, weight: 0, deadline: 0 },
  };

  const originalSiteSnapshots = genesis.sites.map(
    ({ name: site, public_key: key, witnesses }, siteIndex) => ({
      state: { site, key, witnesses, authority: null, ...emptyChainState },
      shares: genesis.accounts.map((account) => [account.name, account.shares[siteIndex] ?? 0] as const),
    }),
  );

  const addSiteOrders = firstSiteState?.added ?? [];
  const addedSiteSnapshots = addSiteOrders.map((signedOrder) => ({
    state: { site: signedOrder.order.name, ...toSiteConfig(signedOrder), ...emptyChainState },
    shares: [],
  }));

  return [...originalSiteSnapshots, ...addedSiteSnapshots];
}

/** Parses the operation at this index of a stored entry. The operation must be the decision of a transfer. */
export function parseDecision({ operations }: SealedEntry, index: number): Decision {
  return JSON.parse(operations[index] ?? '') as Decision;
}

/** Counts how many of the oldest segments the book may forget. */
function countForgettableSegments(segments: readonly Segment[], nowMs: number): number {
  const firstRequiredIndex = segments.findIndex((segment, index) => {
    const isAmongNewest = index >= segments.length - MIN_RETAINED_SEGMENTS;
    const hasOpenDeadline = segment.deadline >= nowMs;
    return isAmongNewest || hasOpenDeadline;
  });
  // The index is -1 only if there are no segments.
  return Math.max(0, firstRequiredIndex);
}
