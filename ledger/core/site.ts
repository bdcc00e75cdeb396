/**
 * Implements one process of a ledger site as a pure state machine: `step` takes an input and returns effects, which
 * ledger/service.ts performs.
 *
 * The ledger is a payment system that stores its data in the lattice, a replicated key-value store. Its terms are:
 *
 * - A *site* records its payments in its own hash chain of *entries*. The other sites are its *peers*.
 * - A *process* follows the chains of all sites, and appends to the chain of its own site. The other processes of that
 *   site are its *rivals*.
 * - A *book* is the state that results from applying a chain. Its `head` is the last applied entry.
 * - A *witness* is a lattice node that votes on a site's entries. It stores its vote in one key, its *register*. The
 *   register is *lost* if the node loses data.
 * - An *order* is a signed command of the operator. The order `recover` gives a site new witnesses and registers, and
 *   begins a new *epoch*. Before that, the operator *fences* the lost site off, which stops its processes.
 *
 * The voting follows Paxos. A process takes a *ballot*, a number that outranks the earlier ballots of its rivals. Once
 * a quorum (a majority) of the witnesses has promised to refuse lower ballots, the process is *prepared* and may
 * propose an entry. The entry is *chosen*, and thus final, once a quorum has accepted it. It is then published in the
 * lattice for all processes to read.
 *
 * A site that needs more money writes a *request* into its chain. The peer responds with a *grant* in its own chain,
 * and the first site then records a *credit*.
 *
 * This is the main file of the folder, which is the ledger's pure core. Read schema.ts next for the data, draft.ts for
 * the rules of payments, and proposer.ts for the voting.
 */
import assert from 'node:assert/strict';
import { createInitialSnapshots, Book, type RetainedEntry, type BookSnapshot } from './book.ts';
import { CLOCK_TOLERANCE_MS, WitnessClocks, type ClockReport, type ClockVerdict } from './clocks.ts';
import { Draft } from './draft.ts';
import { createProposal, type PendingTransfer } from './proposal.ts';
import { FINAL_BALLOT, Proposer, type RegisterCall, type RegisterReading } from './proposer.ts';
import { findRecoveryOrder, getRecoveryEpoch, isConfigurationEntry, isRecoveryEntry } from './schema.ts';
import type { Entry, EntryBody, Genesis, SignedOrder, Transfer } from './schema.ts';
import { findFence, getChannel, getFirstIncarnation, getQuorumSize } from './state.ts';
import type { SiteState } from './state.ts';

export interface SiteDependencies {
  /** The ledger's initial configuration. */
  readonly genesis: Genesis;
  readonly genesisHash: string;
  /** Returns whether this process has the private key that belongs to this public key. */
  readonly hasKey: (publicKey: string) => boolean;
  /** Creates an entry and signs it with the site's key. */
  readonly signEntry: (body: EntryBody) => Entry;
  /** Returns a random number from 0 up to, but not including, 1. */
  readonly random: () => number;
}

/** An event that the state machine processes. */
export type SiteInput =
  /** Clients have submitted transfers. The caller has checked that they are for this site and their accounts exist. */
  | { readonly type: 'submit'; readonly transfers: readonly Transfer[] }
  /** The operator has sent an order, whose signature the caller has verified. It replaces any pending order. */
  | { readonly type: 'order'; readonly order: SignedOrder }
  /** Published entries of a chain were read, in order. The list may have gaps, and may contain forged entries. */
  | { readonly type: 'read'; readonly site: string; readonly entries: readonly Entry[] }
  /** A book was loaded from a site's checkpoint, which is a signed snapshot of the book. */
  | { readonly type: 'checkpoint'; readonly book: Book }
  /** This entry of the site's own chain is missing, and there is no later checkpoint from which to continue. */
  | { readonly type: 'gap'; readonly sequence: number }
  /** A `RegisterCall` effect has ended. `acceptor` is the register's name. `reading` is null if the call has failed. */
  | { readonly type: 'answered'; readonly acceptor: string; readonly reading: RegisterReading | null }
  /** A `read-clock` effect has succeeded. */
  | { readonly type: 'clock'; readonly witness: string; readonly report: ClockReport }
  /** A `publish` effect has succeeded. */
  | { readonly type: 'published'; readonly sequence: number }
  /** The lattice holds a final entry that differs from this process's entry with the same sequence number. */
  | { readonly type: 'forked'; readonly sequence: number }
  /** While the process is on hold, it writes only orders into the chain. */
  | { readonly type: 'hold'; readonly isOnHold: boolean }
  /** The caller sends a tick every `TICK_INTERVAL_MS`. */
  | { readonly type: 'tick' };

/** An action that the caller of `step` must perform. */
export type SiteEffect =
  /** Reads or writes the register of one witness. */
  | RegisterCall
  /** Stores a final entry in the lattice, on at least `copies` nodes. */
  | { readonly type: 'publish'; readonly entry: RetainedEntry; readonly copies: number }
  /** Reads the entries of this site's chain that follow the last applied entry. */
  | { readonly type: 'read'; readonly site: string }
  /** Requests the time of this witness. */
  | { readonly type: 'read-clock'; readonly witness: string }
  /** Reports that the site's own chain has advanced. `entry` is null if the book was loaded from a checkpoint. */
  | { readonly type: 'advanced'; readonly entry: Entry | null }
  /**
   * Stores the snapshot as a checkpoint of the site's own chain, and archives the segments. A segment consists of the
   * entries between two checkpoints. At a recovery, the last segment is not complete yet.
   */
  | {
      readonly type: 'checkpoint';
      readonly snapshot: BookSnapshot;
      readonly segments: readonly (readonly RetainedEntry[])[];
    };

/**
 * Whether the process can decide payments. Any status other than `serving` comes with a reason for the operator.
 *
 * - `starting`: The process is reading the chains, and querying its witnesses to learn where its own chain ends.
 * - `paused`: Too few witnesses respond or have a vote, or the last entry does not reach enough nodes.
 * - `incomplete`: The site's chain has an entry that the process cannot read or apply.
 * - `wrong-clock`: The process's clock disagrees with the witnesses' clocks, or is far behind the time of the chain.
 * - `no-key`: The process lacks the private key that the chain requires.
 * - `fenced`: The operator has declared the site lost, and other processes continue it or are about to.
 * - `forked`: The chain has continued with different entries than this process has. It never decides payments again.
 */
export type SiteStatus =
  | { readonly status: 'serving' }
  | {
      readonly status: 'starting' | 'paused' | 'incomplete' | 'wrong-clock' | 'no-key' | 'fenced' | 'forked';
      readonly reason: string;
    };

export const TICK_INTERVAL_MS = 150;
/** The limit on transfers without an outcome. It corresponds to a few seconds of full load. */
export const MAX_PENDING_TRANSFERS = 20_000;

/**
 * How often the process reads the chain of a peer (another site) and its own chain. These polls are most of the load
 * that an idle ledger causes. While the process is waiting for an entry, it reads that chain at every tick instead.
 */
const CHAIN_READ_INTERVAL_MS = { peer: 450, own: 900 };
/** How often the process reads the witnesses' clocks while they agree with its own clock, and while they do not. */
const CLOCK_READ_INTERVAL_MS = { agreed: 3_000, otherwise: 450 };
/**
 * A peer counts as unreachable once this many reads of its chain have shown no response to a request for money. The
 * limit counts reads instead of time, so that a process that was frozen or could not read does not blame its peers.
 */
const MAX_READS_WITHOUT_RESPONSE = 20;
/** A process that did not write the last entry waits this long for its rival to do work that is not urgent. */
const DEFER_TO_RIVAL_MS = 1_000;
/**
 * A process gives up its ballot after it has been idle for this long. It must then reach a quorum again before it
 * proposes anything. So if the witnesses are down, new payments expire cleanly, instead of being proposed and left with
 * an unknown outcome.
 */
const IDLE_TIMEOUT_MS = 700;
/**
 * How often an idle process reads the registers. This keeps its status current. It also finds an accepted entry whose
 * proposer died before publishing it.
 */
const REGISTER_READ_INTERVAL_MS = 3_000;
/**
 * An idle process begins an attempt to restore a lost register at this interval, and each attempt lasts
 * `RESTORATION_ATTEMPT_MS`. The pauses in between keep its ballots from constantly interrupting a busy rival.
 */
const RESTORATION_INTERVAL_MS = 4_000;
const RESTORATION_ATTEMPT_MS = 2_000;
/** The site counts as stuck if work has been pending for this long. An entry usually takes 20 to 100 ms. */
const STUCK_TIMEOUT_MS = 2_000;

/** One process of a site. All parameters named `now`, and all stored times, are in ms on a monotonic clock. */
export class Site {
  readonly name: string;
  /**
   * The book of each site, keyed by the site's name. If this site is not in the genesis, its own book is missing until
   * the process has read the order that adds the site.
   */
  readonly books = new Map<string, Book>();
  /** For each site whose chain has an invalid next entry, a description of the problem. */
  readonly chainProblems = new Map<string, string>();
  readonly proposer: Proposer;
  /**
   * Becomes true when the process first reaches the end of its site's chain. From then on, its book has all earlier
   * payments.
   */
  hasStarted = false;
  readonly #dependencies: SiteDependencies;
  /** The transfers that have no outcome yet, keyed by id, oldest first. */
  readonly #pendingTransfers = new Map<string, PendingTransfer>();
  /** For each peer with an open request, how often its chain has been read since its last response. */
  readonly #readsWithoutResponse = new Map<string, number>();
  /** For each site, when a tick last began a read of its chain. */
  readonly #chainReadTimes = new Map<string, number>();
  readonly #clocks = new WitnessClocks();
  /** The witnesses that decide the next entry. */
  #witnesses: readonly string[] = [];
  #clocksReadAt = -Infinity;
  /** The wall clock minus the monotonic clock, as of the last step. */
  #wallClockOffsetMs = 0;
  #pendingOrder: SignedOrder | null = null;
  /** The effects of the current step. */
  #effects: SiteEffect[] = [];
  /** The highest sequence number of any entry that the process has read and that is signed with the site's key. */
  #highestSeenSequence = 0;
  /** The sequence number from the last `gap` input. */
  #missingSequence = 0;
  /** The sequence number of the last entry that this process has published. */
  #publishedSequence = 0;
  #isPublishing = false;
  #isOnHold = false;
  /** Whether the chain's last entry was proposed by this process, and not by a rival. */
  #isLastWriter = false;
  /** The sequence number at which the chain has forked, or null if it has not forked. */
  #forkSequence: number | null = null;
  /** The latest epoch in which a witness has promised `FINAL_BALLOT`, or -1 if there is none. */
  #lastClosedEpoch = -1;
  /** Since when there has been work for a new entry. The value is Infinity while there is no work. */
  #workPendingSince = Infinity;
  /** The last time at which there was work. */
  #lastBusyAt = 0;
  /** When the result of a read of the site's own chain last arrived. */
  #ownChainReceivedAt = -Infinity;
  #registersReadAt = 0;
  /** When the process, while idle, last began an attempt to restore a lost register. */
  #restorationStartedAt = -Infinity;

  constructor(dependencies: SiteDependencies, name: string) {
    this.#dependencies = dependencies;
    this.name = name;
    this.proposer = new Proposer(dependencies.random);
    this.#addMissingBooks();
  }

  /** The site's own book, or undefined until the process has read the order that adds this site. */
  get book(): Book | undefined {
    return this.books.get(this.name);
  }

  /** The number of submitted transfers that have no outcome yet. */
  get pendingTransferCount(): number {
    return this.#pendingTransfers.size;
  }

  /** Whether a `publish` effect is in progress. */
  get isPublishing(): boolean {
    return this.#isPublishing;
  }

  /**
   * Whether this process belongs to a site that the operator has declared lost. A successor that is still loading the
   * lost site's entries does not, because it lacks that site's key.
   */
  get isFenced(): boolean {
    const state = this.book?.state;
    if (state === undefined) return false;

    const hasKey = this.#dependencies.hasKey(state.key);
    const isReplaced = state.epoch > 0 && !hasKey;
    // mutation point: ledger-fenced-site
    return isReplaced || (hasKey && this.#isEpochOver(state));
  }

  /** Returns whether the site responds to requests for money, as far as this process knows. */
  isReachable(site: string): boolean {
    const peerState = this.books.get(site)?.state;
    if (peerState !== undefined && this.book !== undefined && findFence(this.book.state, peerState))
      return false;

    const readCount = this.#readsWithoutResponse.get(site) ?? 0;
    return readCount < MAX_READS_WITHOUT_RESPONSE;
  }

  /** Returns the time on which the process and its witnesses agree, in ms since the epoch, or null if there is none. */
  getAgreedTime(now: number): number | null {
    const verdict = this.#evaluateClocks(now);
    return verdict.type === 'agreed' ? verdict.timeMs : null;
  }

  /**
   * Returns the time for a new entry, in ms since the epoch. It is never earlier than the time of the last entry. The
   * result is null if the clocks do not allow a new entry.
   */
  getEntryTime(now: number): number | null {
    const agreedMs = this.getAgreedTime(now);
    if (agreedMs === null) return null;

    const lastEntryMs = this.#getLastEntryTime();
    const isLastEntryInFuture = lastEntryMs > agreedMs + CLOCK_TOLERANCE_MS;
    if (isLastEntryInFuture) return null;
    return Math.max(agreedMs, lastEntryMs);
  }

  /** Returns whether the transfer with this id has been submitted to this process, and has no outcome yet. */
  isTransferPending(id: string): boolean {
    return this.#pendingTransfers.has(id);
  }

  getStatus(now: number): SiteStatus {
    const state = this.book?.state;
    if (state === undefined)
      return {
        status: 'starting',
        reason: `This process knows no site named ${this.name}. Check --site, or add the site with \`add-site\`.`,
      };

    if (this.isFenced) return { status: 'fenced', reason: this.#describeFence(state) };
    if (this.#forkSequence !== null) {
      const reason =
        `The nodes store a different version of entry ${this.#forkSequence} than this process has, ` +
        "so the site's history has forked. Stop this process.";
      return { status: 'forked', reason };
    }

    const isStuck = now - this.#workPendingSince > STUCK_TIMEOUT_MS;
    if (isStuck && this.#isBehind(state)) return this.#describeMissingEntry(state);
    if (this.#isEpochOver(state)) {
      if (this.#missingSequence > state.head.sequence) return this.#describeMissingEntry(state);
      return { status: 'starting', reason: 'The process has not yet read the takeover of its site.' };
    }

    const quorumSize = getQuorumSize(state.witnesses.length);
    if (this.proposer.reachableWitnessCount < quorumSize) {
      const reason =
        `Only ${this.proposer.reachableWitnessCount} of ${state.witnesses.length} witnesses (the nodes that vote ` +
        'on payments) respond, and a majority is needed. Check those nodes, the network and --nodes.';
      return { status: 'paused', reason };
    }
    if (this.proposer.voterCount < quorumSize)
      return { status: 'paused', reason: this.#describeLostVotes(state) };

    if (!this.hasStarted)
      return { status: 'starting', reason: 'The process is still loading the entries of its site.' };
    if (!this.#dependencies.hasKey(state.key)) {
      return {
        status: 'no-key',
        reason:
          `This process lacks the private key for the site's public key ${state.key}. ` +
          'Copy the key file into the directory given as --dir.',
      };
    }
    if (this.getEntryTime(now) === null) return this.#describeClockProblem(now);
    if (isStuck)
      return {
        status: 'paused',
        reason:
          'The witness nodes have not confirmed the next ledger entry in time. ' +
          'Check their health and the network, and retry with the same transfer ids.',
      };
    return { status: 'serving' };
  }

  /**
   * Processes one input, and returns the effects that the caller must perform.
   *
   * @param now The time on a monotonic clock, which is used for all intervals and timeouts.
   * @param wallMs The wall clock, in ms since the epoch. It is used for entries only if the witnesses confirm it.
   */
  step(input: SiteInput, now: number, wallMs: number): readonly SiteEffect[] {
    this.#wallClockOffsetMs = wallMs - now;
    this.#clocks.advance(now);
    this.#handleInput(input, now);

    const { book } = this;
    if (book !== undefined && this.#forkSequence === null) {
      this.#workOnNextEntry(book, now);

      // A register may have revealed that the chain has entries that this process lacks.
      if (input.type === 'answered' && this.#isBehind(book.state)) {
        this.#effects.push({ type: 'read', site: this.name });
      }

      const registerCalls = this.proposer.startCalls(now, this.#mayRestoreRegisters(book.state));
      this.#effects.push(...registerCalls);
    }

    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #evaluateClocks(now: number): ClockVerdict {
    const wallMs = now + this.#wallClockOffsetMs;
    return this.#clocks.evaluate(this.#witnesses, now, wallMs);
  }

  #getLastEntryTime(): number {
    return this.book?.entries.at(-1)?.time ?? 0;
  }

  /** Returns the status that explains why the clocks do not allow a new entry. */
  #describeClockProblem(now: number): SiteStatus {
    const verdict = this.#evaluateClocks(now);
    if (verdict.type === 'unknown') {
      return {
        status: 'starting',
        reason:
          'Too few witness nodes have reported their time yet. If this lasts, check that they are reachable.',
      };
    }

    if (verdict.type === 'disputed') {
      const direction = verdict.aheadMs > 0 ? 'ahead of' : 'behind';
      const seconds = Math.round(Math.abs(verdict.aheadMs) / 1_000);
      const reason =
        `This process's clock is about ${seconds} s ${direction} the clocks of its witness nodes. ` +
        'Correct the clock that is wrong.';
      return { status: 'wrong-clock', reason };
    }

    const seconds = Math.round((this.#getLastEntryTime() - verdict.timeMs) / 1_000);
    const remedy =
      'Check the clocks. If they are right, wait that long or send the order `recover` (see ledger/README.md).';
    return { status: 'wrong-clock', reason: `The last entry is dated ${seconds} s in the future. ${remedy}` };
  }

  /** Returns whether a takeover has ended this epoch of the process's own site. */
  #isEpochOver(state: SiteState): boolean {
    const isFencedByWitness = this.#lastClosedEpoch >= state.epoch;
    const isFencedByPeer = [...this.books.values()].some(
      (peer) => findFence(peer.state, state) !== undefined,
    );
    return isFencedByWitness || isFencedByPeer;
  }

  #describeMissingEntry({ head }: SiteState): SiteStatus {
    const sequence = Math.max(this.#missingSequence, head.sequence + 1);
    const defaultReason =
      `Entry ${sequence} of ${this.name} is missing or damaged on the nodes. ` +
      'Restore the entry from an export or archive, as ledger/README.md describes.';
    return { status: 'incomplete', reason: this.chainProblems.get(this.name) ?? defaultReason };
  }

  #describeFence(state: SiteState): string {
    const cause = `The operator has declared the site ${this.name} lost, so this process decides no more payments.`;
    const remedy =
      'Payments that it settled while it was cut off may be lost. Switch it off, keep its archive, and list those ' +
      'payments with `npm run ledger -- lost`.';
    const keyHint = !this.#dependencies.hasKey(state.key)
      ? ` If this process is meant to continue the site, copy the key file for ${state.key} into its --dir.`
      : '';
    return `${cause} ${remedy}${keyHint}`;
  }

  #describeLostVotes({ witnesses }: SiteState): string {
    const lostCount = this.proposer.lostRegisterNames.length;
    const canRestore = witnesses.length - lostCount >= getQuorumSize(witnesses.length);
    const remedy = canRestore
      ? 'Start the other witness nodes, from which the votes are restored automatically.'
      : 'Too few intact witnesses are left to restore the votes. ' +
        'The operator must give the order `recover` (see ledger/README.md).';
    return (
      `${lostCount} of ${witnesses.length} witnesses have lost their votes because their nodes lost data. ` +
      `${remedy}`
    );
  }

  #handleInput(input: SiteInput, now: number): void {
    switch (input.type) {
      case 'submit':
        this.#enqueueTransfers(input.transfers);
        return;
      case 'order':
        this.#pendingOrder = input.order;
        return;
      case 'read':
        if (input.site === this.name) this.#ownChainReceivedAt = now;
        this.#handleReadEntries(input.site, input.entries);
        return;
      case 'checkpoint':
        this.#adoptCheckpoint(input.book);
        return;
      case 'gap':
        this.#missingSequence = input.sequence;
        return;
      case 'answered': {
        if (input.reading?.register.promised === FINAL_BALLOT)
          this.#lastClosedEpoch = Math.max(this.#lastClosedEpoch, parseRegisterEpoch(input.acceptor));

        const reading = this.#ignoreLossKnownToOrder(input.acceptor, input.reading);
        this.proposer.handleCallResult(input.acceptor, reading, now);
        return;
      }
      case 'clock':
        this.#clocks.record(input.witness, input.report, now);
        return;
      case 'published':
        this.#publishedSequence = input.sequence;
        this.#isPublishing = false;
        return;
      case 'forked':
        this.#forkSequence = input.sequence;
        return;
      case 'hold':
        this.#isOnHold = input.isOnHold;
        return;
      case 'tick':
        this.#readChainsIfDue(now);
        this.#readClocksIfDue(now);
        this.#readRegistersIfDue(now);
        return;
    }
  }

  /**
   * Returns the reading with `isLost` cleared if the operator already knows of the loss.
   *
   * A failed `recover` order can be repeated with the same registers, and one of them may have been lost in between.
   * Each loss gives the witness's store a new id, its *incarnation*. If the pending order lists the current
   * incarnation, the operator has accepted the loss, and the register counts as empty.
   */
  #ignoreLossKnownToOrder(registerName: string, reading: RegisterReading | null): RegisterReading | null {
    const order = this.#pendingOrder?.order;
    if (reading?.isLost !== true || order?.type !== 'recover') return reading;

    const listedIncarnations = Object.entries(order.incarnations ?? {});
    const isLossKnown = listedIncarnations.some(
      ([witness, incarnation]) =>
        registerName === formatRegisterName(getRecoveryEpoch(order), witness) &&
        incarnation === reading.incarnation,
    );
    return { ...reading, isLost: !isLossKnown };
  }

  #readChainsIfDue(now: number): void {
    for (const site of this.books.keys()) {
      const intervalMs = CHAIN_READ_INTERVAL_MS[site === this.name ? 'own' : 'peer'];
      const lastReadAt = this.#chainReadTimes.get(site) ?? -Infinity;
      const isDue = now - lastReadAt >= intervalMs;
      if (!isDue && !this.#isExpectingEntry(site, now)) continue;

      this.#chainReadTimes.set(site, now);
      this.#effects.push({ type: 'read', site });
    }
  }

  /** Returns whether this process is waiting for an entry that another process writes to this site's chain. */
  #isExpectingEntry(site: string, now: number): boolean {
    if (site !== this.name) return this.#hasOpenRequestTo(site) && this.isReachable(site);

    const isWaitingForRival = this.#workPendingSince <= now && !this.proposer.hasBallot;
    if (isWaitingForRival) return true;
    return this.book !== undefined && this.#isBehind(this.book.state);
  }

  #readClocksIfDue(now: number): void {
    const doClocksAgree = this.getAgreedTime(now) !== null;
    const intervalMs = CLOCK_READ_INTERVAL_MS[doClocksAgree ? 'agreed' : 'otherwise'];
    if (this.#witnesses.length === 0 || now - this.#clocksReadAt < intervalMs) return;

    this.#clocksReadAt = now;
    for (const witness of this.#witnesses) this.#effects.push({ type: 'read-clock', witness });
  }

  #readRegistersIfDue(now: number): void {
    if (this.proposer.hasBallot || now - this.#registersReadAt < REGISTER_READ_INTERVAL_MS) return;

    this.#registersReadAt = now;
    // At the end of this step, the proposer reads every register for which it has no reading.
    this.proposer.discardReadings();
  }

  #hasOpenRequestTo(peer: string): boolean {
    return this.book !== undefined && getChannel(this.book.state, peer).requests.length > 0;
  }

  /**
   * Queues the transfers whose ids are new. If different transfers have the same id, only the first is queued. The
   * senders of the others learn of the conflict from the recorded outcome.
   */
  #enqueueTransfers(transfers: readonly Transfer[]): void {
    const { book } = this;
    assert(book !== undefined, 'a site takes transfers only after its start');

    // Note how many requests for money each peer has been sent so far: the credited ones plus the open ones. This later
    // shows which requests were made after a transfer arrived. A channel is the state of the exchange with one peer.
    const requestCountsAtArrival = new Map(
      book.state.channels.map((channel) => [channel.peer, channel.credited + channel.requests.length]),
    );
    for (const transfer of transfers) {
      const isNewId = !this.#pendingTransfers.has(transfer.id) && book.isOpenId(transfer.id);
      if (isNewId) this.#pendingTransfers.set(transfer.id, { transfer, requestCountsAtArrival });
    }
  }

  /** Applies the entries that were read from a site's chain, up to the first gap. */
  #handleReadEntries(site: string, entries: readonly Entry[]): void {
    const book = this.books.get(site);
    if (book === undefined) return;

    const entriesBySequence = Map.groupBy(entries, (entry) => entry.sequence);
    for (const [sequence, competingEntries] of entriesBySequence) {
      const { head, key } = book.state;
      const candidates = selectCandidateEntries(book.state, competingEntries);
      const [entry] = candidates;
      if (sequence <= head.sequence || entry === undefined) continue;

      if (book === this.book && entry.key === key) {
        this.#highestSeenSequence = Math.max(this.#highestSeenSequence, sequence);
      }
      const isAfterGap = sequence > head.sequence + 1;
      if (isAfterGap) break;

      const isContested = candidates.some((candidate) => candidate.hash !== entry.hash);
      const problem = isContested ? 'two different entries have this number' : this.#applyEntry(book, entry);
      if (problem !== null)
        this.chainProblems.set(site, `Entry ${sequence} of ${site} is invalid: ${problem}.`);
    }

    const previousReadCount = this.#readsWithoutResponse.get(site) ?? 0;
    this.#readsWithoutResponse.set(site, this.#hasOpenRequestTo(site) ? previousReadCount + 1 : 0);
  }

  /** Applies a final entry to a book. Returns the reason why the entry is invalid, or null if it was applied. */
  #applyEntry(book: Book, entry: Entry): string | null {
    const problem = book.apply(entry);
    if (problem !== null) return problem;

    if (book === this.book) this.#handleOwnEntry(entry);
    else this.#handlePeerEntry(entry);
    this.#handleBookAdvanced(book, entry);
    return null;
  }

  #handleOwnEntry(entry: Entry): void {
    for (const operation of entry.operations) {
      // A credit shows that the peer has responded to a request.
      if (operation.type === 'credit') this.#readsWithoutResponse.delete(operation.peer);
    }
    // A recovery abandons any later entries that were signed with the old key.
    if (isRecoveryEntry(entry)) this.#highestSeenSequence = 0;
  }

  #handlePeerEntry(entry: Entry): void {
    const hasResponded = entry.operations.some(
      (operation) => operation.type === 'grant' && operation.peer === this.name,
    );
    if (hasResponded) this.#readsWithoutResponse.delete(entry.site);
  }

  /** Replaces a site's book with a book that was loaded from a checkpoint, if the loaded book is newer. */
  #adoptCheckpoint(book: Book): void {
    const { site } = book.state;
    const currentState = this.books.get(site)?.state;
    if (currentState === undefined || !isNewerState(book.state, currentState)) return;

    this.books.set(site, book);
    if (book === this.book) this.#highestSeenSequence = 0;
    this.#removeAbandonedSites(currentState, book.state);
    this.#handleBookAdvanced(book, null);
  }

  /**
   * Forgets the sites that were added only on a branch that a takeover has abandoned. Their money came from that
   * branch, so their own processes must stop paying too.
   */
  #removeAbandonedSites(oldState: SiteState, newState: SiteState): void {
    for (const { order, signature } of oldState.added) {
      const isKept = newState.added.some((added) => added.signature === signature);
      if (!isKept) this.books.delete(order.name);
    }
  }

  /**
   * Updates the process after any book has advanced.
   *
   * @param entry The entry that was applied, or null if the book was loaded from a checkpoint.
   */
  #handleBookAdvanced(book: Book, entry: Entry | null): void {
    this.chainProblems.delete(book.state.site);
    const hasAddedUnknownSite = book.state.added.some(({ order }) => !this.books.has(order.name));
    if (hasAddedUnknownSite) this.#addMissingBooks(book.state);
    if (book !== this.book) return;

    // A transfer stops waiting if it is decided, if its name has settled, or if its id is too old to be remembered.
    for (const id of this.#pendingTransfers.keys()) {
      if (!book.isOpenId(id)) this.#pendingTransfers.delete(id);
    }

    this.#isLastWriter = this.proposer.isChosen;
    this.#workPendingSince = Infinity;
    this.proposer.handleChainAdvanced(book.state.head.hash);
    this.#effects.push({ type: 'advanced', entry });
    // A recovery gets a checkpoint at once. The nodes may still receive entries and checkpoints of the lost site, and
    // the checkpoint of the new epoch brings any process that has followed those back to the valid branch.
    const needsCheckpoint = book.isAtCheckpoint || entry === null || isRecoveryEntry(entry);
    if (needsCheckpoint)
      this.#effects.push({ type: 'checkpoint', snapshot: book.snapshot, segments: book.segments });
  }

  /**
   * Creates a book for each site that has none yet.
   *
   * @param firstSiteState The state of the first site in the genesis, which records the sites that were added later.
   */
  #addMissingBooks(firstSiteState?: SiteState): void {
    const { genesis, genesisHash } = this.#dependencies;
    for (const snapshot of createInitialSnapshots(genesis, genesisHash, firstSiteState)) {
      const { site } = snapshot.state;
      // Only the site's own book has to remember the ids of transfers.
      const tracksIds = site === this.name;
      if (!this.books.has(site)) this.books.set(site, new Book(genesis, snapshot, tracksIds));
    }
  }

  /** Does whatever is possible now towards the next entry: taking a ballot, proposing the entry, or applying it. */
  #workOnNextEntry(book: Book, now: number): void {
    const { proposer } = this;
    this.#applyProposalIfChosen(book);

    // A draft is the tentative next entry. If it increases the epoch, it contains a `recover` order. The order's new
    // witnesses then already vote on that entry.
    const orderDraft = this.#draftPendingOrder(book);
    const isRecovering = orderDraft !== null && orderDraft.state.epoch > book.state.epoch;
    const votingState = isRecovering ? orderDraft.state : book.state;
    this.#setWitnesses(book.genesis, votingState);
    if (!isRecovering && (this.isFenced || this.#isEpochOver(book.state))) {
      proposer.releaseBallot();
      this.#pendingTransfers.clear();
      this.#workPendingSince = Infinity;
      return;
    }
    if (proposer.proposal !== null) return;

    // `getEntryTime` returns null if the last entry is dated in the future, as after wrong clocks. A recovery
    // must work even then, so it uses the agreed time.
    let entryTime = this.getEntryTime(now);
    if (entryTime === null && isRecovering) entryTime = this.getAgreedTime(now);

    const isBehind = !isRecovering && this.#isBehind(book.state);
    const unfinishedEntry = this.#findUnfinishedEntry(book.state);
    const isAtEndOfChain = !isBehind && unfinishedEntry === null;
    if (isAtEndOfChain && proposer.isPrepared) this.hasStarted = true;

    const draft = entryTime === null ? null : this.#draftSignableEntry(book, entryTime);
    const isIdle = this.hasStarted && isAtEndOfChain && draft === null;
    if (isIdle) {
      this.#workPendingSince = Infinity;
      this.#handleIdleStep(now);
      return;
    }

    this.#workPendingSince = Math.min(this.#workPendingSince, now);
    this.#lastBusyAt = now;
    this.#competeForBallot({ hasOrder: orderDraft !== null, isBehind, entryTime }, now);
    if (!proposer.hasBallot || isBehind) return;

    // The registers may hold the only copy of the last entry, if its proposer died before publishing it. The next vote
    // overwrites the registers, so that entry is published first.
    this.#publishLastEntry(book, votingState.witnesses.length);
    if (!proposer.isPrepared || this.#publishedSequence < book.state.head.sequence) return;

    if (unfinishedEntry !== null) proposer.propose(unfinishedEntry);
    else if (draft !== null) proposer.propose(this.#signDraft(draft));
  }

  #applyProposalIfChosen(book: Book): void {
    const { proposal } = this.proposer;
    if (proposal === null || !this.proposer.isChosen) return;

    const problem = this.#applyEntry(book, proposal);
    assert.equal(problem, null, 'a chosen entry keeps the rules');
    this.#publishLastEntry(book, book.state.witnesses.length);
  }

  /** Makes the witnesses of this state the voters for the next entry. */
  #setWitnesses(genesis: Genesis, state: SiteState): void {
    // The proposer gets each witness's incarnation from the time when it became a witness. A different incarnation
    // later shows that the witness has lost records.
    const firstIncarnations = new Map<string, string>();
    for (const witness of state.witnesses) {
      const registerName = formatRegisterName(state.epoch, witness);
      firstIncarnations.set(registerName, getFirstIncarnation(genesis, state, witness));
    }

    this.proposer.setRegisters(firstIncarnations);
    this.#witnesses = state.witnesses;
  }

  /**
   * Finds an entry that a witness has already accepted as the next entry of the chain. Such an entry may be final, so
   * Paxos requires proposing it instead of a new entry.
   */
  #findUnfinishedEntry({ head }: SiteState): Entry | null {
    const acceptedEntry = this.proposer.newestAcceptedEntry;
    if (acceptedEntry?.sequence !== head.sequence + 1) return null;

    // A repeated takeover may have left the branch on which its first attempt has proposed a recovery.
    const isReplacedRecovery = isRecoveryEntry(acceptedEntry) && acceptedEntry.previous !== head.hash;
    return isReplacedRecovery ? null : acceptedEntry;
  }

  /** Takes a ballot for the pending work, unless the process should leave that work to a rival for now. */
  #competeForBallot(
    work: { readonly hasOrder: boolean; readonly isBehind: boolean; readonly entryTime: number | null },
    now: number,
  ): void {
    // A rival may have done the work already, and a new ballot would only interrupt that rival. Unless this process
    // wrote the last entry, it therefore reads the chain first.
    const isChainFresh = this.#isLastWriter || this.#ownChainReceivedAt >= this.#workPendingSince;
    if (!isChainFresh) {
      const isWorkNew = this.#workPendingSince === now;
      if (isWorkNew) this.#effects.push({ type: 'read', site: this.name });
      return;
    }

    // Work is urgent if no rival can be expected to do it. Grants and credits are not urgent, because every process of
    // the site sees that they are due.
    const isUrgent =
      !this.hasStarted || this.#isLastWriter || this.#pendingTransfers.size > 0 || work.hasOrder;
    const hasWaitedForRival = !work.isBehind && now - this.#workPendingSince > DEFER_TO_RIVAL_MS;
    // The time only helps to choose a high ballot, so 0 will do if the clocks disagree.
    if (isUrgent || hasWaitedForRival) this.proposer.prepare(now, work.entryTime ?? 0);
  }

  /**
   * Returns whether a lost register may be restored from the other registers. That is safe only if they hold every vote
   * that the lost register may have held.
   *
   * The order `configure` replaces witnesses, and creates two unsafe cases:
   *
   * - A process that is behind still uses the former witnesses, which lack the later votes.
   * - The new witnesses may lack the vote for the order itself, until they accept the next entry.
   *
   * Both cases are ruled out if the newest entry in the registers is the book's last entry, or a next entry that is not
   * a `configure` order. Empty registers are safe only while the chain is empty too.
   */
  #mayRestoreRegisters({ head }: SiteState): boolean {
    const acceptedEntry = this.proposer.newestAcceptedEntry;
    if (acceptedEntry === null) return head.sequence === 0;

    const isLastEntry = acceptedEntry.hash === head.hash;
    const isNextEntry = acceptedEntry.previous === head.hash;
    return isLastEntry || (isNextEntry && !isConfigurationEntry(acceptedEntry));
  }

  /** Restores lost registers, or else gives up the ballot after a while. A restoration needs a ballot but no entry. */
  #handleIdleStep(now: number): void {
    const { proposer } = this;
    const { needsRestoration } = proposer;
    const isAttemptDue = now - this.#restorationStartedAt > RESTORATION_INTERVAL_MS;
    if (needsRestoration && isAttemptDue) this.#restorationStartedAt = now;

    const isAttemptRunning = now - this.#restorationStartedAt < RESTORATION_ATTEMPT_MS;
    if (needsRestoration && isAttemptRunning) {
      proposer.prepare(now, this.getAgreedTime(now) ?? 0);
    } else if (now - this.#lastBusyAt > IDLE_TIMEOUT_MS) {
      proposer.releaseBallot();
    }
  }

  /** Drafts the next entry. Returns null if there is nothing to write, or if the process lacks the key to sign it. */
  #draftSignableEntry(book: Book, entryTime: number): Draft | null {
    let draft = this.#draftPendingOrder(book, entryTime);
    if (draft === null && this.hasStarted && !this.#isOnHold) draft = this.#draftPayments(book, entryTime);

    if (draft === null || draft.operations.length === 0) return null;
    return this.#dependencies.hasKey(draft.state.key) ? draft : null;
  }

  /**
   * Drafts an entry that contains only the pending order, or returns null if there is no valid order. An order that the
   * rules no longer allow, for example because it has been executed, is dropped.
   *
   * @param entryTime May be omitted if the draft only serves to check the order, because no rule for orders uses it.
   */
  #draftPendingOrder(book: Book, entryTime = 0): Draft | null {
    if (this.#pendingOrder === null) return null;

    const draft = new Draft(book, entryTime);
    const problem = draft.add({ type: 'order', ...this.#pendingOrder });
    if (problem === null) return draft;

    this.#pendingOrder = null;
    return null;
  }

  /** Drafts an entry that decides pending transfers and exchanges money with other sites. */
  #draftPayments(book: Book, entryTime: number): Draft {
    const peers = [...this.books.values()].filter((candidate) => candidate !== book);
    const reachablePeers = peers.filter((peer) => this.isReachable(peer.state.site));
    return createProposal({
      book,
      peers,
      reachablePeers,
      pendingTransfers: this.#pendingTransfers.values(),
      entryTimeMs: entryTime,
    });
  }

  #signDraft({ state, time, operations }: Draft): Entry {
    return this.#dependencies.signEntry({
      site: state.site,
      sequence: state.head.sequence + 1,
      previous: state.head.hash,
      time,
      key: state.key,
      operations,
    });
  }

  /** Publishes the book's last entry, unless this process has already published it or is still publishing an entry. */
  #publishLastEntry(book: Book, witnessCount: number): void {
    const entry = book.entries.at(-1);
    if (entry === undefined || this.#isPublishing || this.#publishedSequence >= entry.sequence) return;

    this.#isPublishing = true;
    this.#effects.push({ type: 'publish', entry, copies: getQuorumSize(witnessCount) });
  }

  /** Returns whether the site's own chain has a final entry that this process has not applied. */
  #isBehind({ head }: SiteState): boolean {
    // If a witness has accepted an entry, the entry before that one must be final.
    const acceptedSequence = this.proposer.newestAcceptedEntry?.sequence ?? 0;
    const highestFinalSequence = Math.max(this.#highestSeenSequence, acceptedSequence - 1);
    return highestFinalSequence > head.sequence;
  }
}

/** Returns the name of a witness's register. Each recovery of a site begins a new epoch, with new registers. */
export function formatRegisterName(epoch: number, witness: string): string {
  return `${epoch}/${witness}`;
}

/** Returns the peer id of the witness that has this register. */
export function parseRegisterWitness(registerName: string): string {
  return registerName.slice(registerName.indexOf('/') + 1);
}

function parseRegisterEpoch(registerName: string): number {
  return Number(registerName.slice(0, registerName.indexOf('/')));
}

/** Selects, among entries with the same sequence number, the entries that may belong to the chain with this state. */
function selectCandidateEntries(state: SiteState, entries: readonly Entry[]): readonly Entry[] {
  // A recovery takes precedence over anything that the site's old processes may still have written.
  const recoveries = entries.filter((entry) => isRecoveryEntry(entry) && entry.previous === state.head.hash);
  const getEpoch = (entry: Entry): number => {
    const order = findRecoveryOrder(entry);
    return order === null ? 0 : getRecoveryEpoch(order);
  };
  // If one takeover has replaced another that nobody had seen, the later takeover has the higher epoch.
  const latestEpoch = Math.max(...recoveries.map(getEpoch));
  if (recoveries.length > 0) return recoveries.filter((entry) => getEpoch(entry) === latestEpoch);

  // Anybody can sign an entry with a key of their own. Only an order of the operator brings a new key into a chain.
  return entries.filter((entry) => {
    const isOrderAfterHead = entry.previous === state.head.hash && entry.operations[0]?.type === 'order';
    return entry.key === state.key || isOrderAfterHead;
  });
}

/** Compares two states of one site. A later epoch is newer even if its chain is shorter. */
function isNewerState(state: SiteState, otherState: SiteState): boolean {
  if (state.epoch !== otherState.epoch) return state.epoch > otherState.epoch;
  return state.head.sequence > otherState.head.sequence;
}
