/**
 * One process of a site, as a pure state machine: `step` takes an input and returns effects. It follows the chains of
 * all sites, and appends to its own. Any number of such processes may run at once.
 */
import assert from 'node:assert/strict';
import { beginnings, Book, type Kept, type Snapshot } from './book.ts';
import { CLOCK_TOLERANCE_MS, WitnessClocks, type ClockReport, type ClockVerdict } from './clocks.ts';
import { Draft } from './draft.ts';
import { propose, type Waiting } from './proposal.ts';
import { Proposer, type Call, type Reading } from './proposer.ts';
import { isConfiguration, isRecovery } from './schema.ts';
import type { Entry, EntryBody, Genesis, SignedOrder, Transfer } from './schema.ts';
import { channelOf, getFirstIncarnation, quorumOf, type State } from './state.ts';

export interface SiteModules {
  readonly genesis: Genesis;
  readonly genesisHash: string;
  /** Whether this process has the private key. */
  readonly hasKey: (publicKey: string) => boolean;
  readonly seal: (body: EntryBody) => Entry;
  /** 0 ≤ x < 1 */
  readonly random: () => number;
}

export type Input =
  /** ids of this site, between accounts that exist */
  | { readonly type: 'submit'; readonly transfers: readonly Transfer[] }
  /** with the operator's signature; it replaces one that waits */
  | { readonly type: 'order'; readonly order: SignedOrder }
  /** published entries of a chain, in their order. Some may be missing, or no entries of that site */
  | { readonly type: 'read'; readonly site: string; readonly entries: readonly Entry[] }
  | { readonly type: 'checkpoint'; readonly book: Book }
  /** this entry of our chain is missing, and no checkpoint replaces it */
  | { readonly type: 'gap'; readonly sequence: number }
  /** ends a `call`; null: it has failed */
  | { readonly type: 'answered'; readonly acceptor: string; readonly reading: Reading | null }
  /** ends a `read-clock` that has succeeded */
  | { readonly type: 'clock'; readonly witness: string; readonly report: ClockReport }
  /** ends a `publish` */
  | { readonly type: 'published'; readonly sequence: number }
  /** another final entry has the sequence of one of ours */
  | { readonly type: 'forked'; readonly sequence: number }
  /** every `TICK_MS` */
  | { readonly type: 'tick' };

export type Effect =
  | Call
  /** Stores a final entry in the lattice, on this many nodes. */
  | { readonly type: 'publish'; readonly entry: Kept; readonly copies: number }
  /** Reads the entries after the head of this chain. */
  | { readonly type: 'read'; readonly site: string }
  /** Requests the time of this witness. */
  | { readonly type: 'read-clock'; readonly witness: string }
  /** Our chain has advanced. `entry`: null at a checkpoint that was read */
  | { readonly type: 'advanced'; readonly entry: Entry | null }
  | {
      readonly type: 'checkpoint';
      readonly snapshot: Snapshot;
      readonly segments: readonly (readonly Kept[])[];
    };

/**
 *     starting     it reads the chains, and asks its witnesses where its own ends
 *     paused       too few witnesses answer or have a vote, or its last entry does not reach enough nodes
 *     incomplete   its chain has an entry that it cannot read or apply
 *     wrong-clock  its clock disagrees with those of its witnesses, or is far behind the time of its chain
 *     no-key       it lacks the private key that the chain names
 *     forked       the chain has gone on without it; it never decides again
 */
export type Status =
  | { readonly status: 'serving' }
  | {
      readonly status: 'starting' | 'paused' | 'incomplete' | 'wrong-clock' | 'no-key' | 'forked';
      readonly reason: string;
    };

export const TICK_MS = 150;
/** A chain is read at every tick while this process waits for it. Polls are most of what an idle ledger costs. */
const READ_EVERY_MS = { peer: 450, own: 900 };
/**
 * A peer is unreachable after this many reads of its chain without an answer to a request. Reads are counted instead of
 * time, so a process that was frozen, or could not read, does not blame its peers.
 */
const SILENT_READS_MAX = 20;
/** Transfers without an outcome: a few seconds of full load. */
export const WAITING_MAX = 20_000;
/** A process that has not written the last entry leaves grants and credits to its rival for this long. */
const DEFER_MS = 1_000;
/** Then it gives up its ballot. So a site that lost its quorum while idle proposes nothing, and its payments expire. */
const IDLE_MS = 700;
/** An idle process reads the registers, for its status and for an entry that a dead process has not published. */
const INSPECT_EVERY_MS = 3_000;
/** An idle process tries to restore a lost register, and pauses in between so that it does not fence a busy rival. */
const RESTORE = { everyMs: 4_000, forMs: 2_000 };
/** The witnesses' clocks are read more often while they do not confirm ours. */
const READ_CLOCKS_EVERY_MS = { agreed: 3_000, otherwise: 450 };
/** An entry usually takes 20 to 100 ms. */
const STUCK_MS = 2_000;

export class Site {
  readonly name: string;
  /** by site; it lacks its own until it has read the order that adds it */
  readonly books = new Map<string, Book>();
  /** by site: why its chain cannot be followed */
  readonly troubles = new Map<string, string>();
  readonly proposer: Proposer;
  /** It has had its whole chain once, so its balances lack no payment from before its start. */
  hasStarted = false;
  readonly #modules: SiteModules;
  readonly #waiting = new Map<string, Waiting>();
  /** by peer: the reads since it last answered, while a request was open */
  readonly #silentReads = new Map<string, number>();
  readonly #readAt = new Map<string, number>();
  readonly #clocks = new WitnessClocks();
  /** the witnesses that decide the next entry */
  #witnesses: readonly string[] = [];
  #clocksReadAt = -Infinity;
  /** the wall clock minus the monotonic clock, at the last step */
  #wallLeadMs = 0;
  #order: SignedOrder | null = null;
  #effects: Effect[] = [];
  /** the highest sequence that we have seen published under our key */
  #seen = 0;
  #gap = 0;
  #published = 0;
  #isPublishing = false;
  #isLastWriter = false;
  #forkedAt: number | null = null;
  /** since when there is work that no entry has done */
  #dueSince = Infinity;
  #workedAt = 0;
  /** when a read of our chain last ended */
  #informedAt = -Infinity;
  #inspectedAt = 0;
  /** when it last began to restore a register while it was idle */
  #restoringSince = -Infinity;

  constructor(modules: SiteModules, name: string) {
    [this.#modules, this.name] = [modules, name];
    this.proposer = new Proposer(modules.random);
    this.#addBooks();
  }

  get book(): Book | undefined {
    return this.books.get(this.name);
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  isReachable(site: string): boolean {
    return (this.#silentReads.get(site) ?? 0) < SILENT_READS_MAX;
  }

  /** The time on which this process and its witnesses agree, in epoch ms; null: they do not. */
  getAgreedTime(now: number): number | null {
    const verdict = this.#evaluateClocks(now);
    return verdict.type === 'agreed' ? verdict.timeMs : null;
  }

  /** The time of an entry that is drafted now, which is never before that of the last; null: none may be drafted. */
  getEntryTime(now: number): number | null {
    const agreedMs = this.getAgreedTime(now);
    const chainMs = this.#getChainTime();
    if (agreedMs === null || chainMs > agreedMs + CLOCK_TOLERANCE_MS) return null;
    return Math.max(agreedMs, chainMs);
  }

  /** Whether it has this id, but no outcome for it yet. */
  isWaiting(id: string): boolean {
    return this.#waiting.has(id);
  }

  statusAt(now: number): Status {
    const state = this.book?.state;
    if (state === undefined) return { status: 'starting', reason: `No order has added a site ${this.name}.` };
    if (this.#forkedAt !== null)
      return {
        status: 'forked',
        reason: `The lattice has another entry ${this.#forkedAt}. Stop this process.`,
      };
    const isStuck = now - this.#dueSince > STUCK_MS;
    const missing = `Entry ${Math.max(this.#gap, state.head.sequence + 1)} of ${this.name} is missing or damaged.`;
    if (isStuck && this.#isBehind(state))
      return { status: 'incomplete', reason: this.troubles.get(this.name) ?? missing };
    if (this.proposer.reachable < quorumOf(state.witnesses.length))
      return {
        status: 'paused',
        reason: `Only ${this.proposer.reachable} of ${state.witnesses.length} witnesses answer.`,
      };
    if (this.proposer.voters < quorumOf(state.witnesses.length))
      return { status: 'paused', reason: this.#describeLostVotes(state) };
    if (!this.hasStarted) return { status: 'starting', reason: 'The site is reading its chain.' };
    if (!this.#modules.hasKey(state.key))
      return { status: 'no-key', reason: `No key file has ${state.key}.` };
    if (this.getEntryTime(now) === null) return this.#describeClocks(now);
    return isStuck
      ? { status: 'paused', reason: 'The next entry has not become final.' }
      : { status: 'serving' };
  }

  /** @param now a monotonic clock, for all waits. @param wallMs since the epoch; the witnesses must confirm it */
  step(input: Input, now: number, wallMs: number): readonly Effect[] {
    this.#wallLeadMs = wallMs - now;
    this.#clocks.advance(now);
    this.#take(input, now);
    const { book } = this;
    if (book !== undefined && this.#forkedAt === null) {
      this.#work(book, now);
      if (input.type === 'answered' && this.#isBehind(book.state))
        this.#effects.push({ type: 'read', site: this.name });
      this.#effects.push(...this.proposer.calls(now, this.#mayRestore(book.state)));
    }
    return this.#effects.splice(0);
  }

  #evaluateClocks(now: number): ClockVerdict {
    return this.#clocks.evaluate(this.#witnesses, now, now + this.#wallLeadMs);
  }

  #getChainTime(): number {
    return this.book?.entries.at(-1)?.time ?? 0;
  }

  /** Explains why no entry may be drafted. */
  #describeClocks(now: number): Status {
    const verdict = this.#evaluateClocks(now);
    if (verdict.type === 'unknown')
      return { status: 'starting', reason: 'Too few witnesses have reported their clocks.' };

    if (verdict.type === 'disputed') {
      const direction = verdict.aheadMs > 0 ? 'ahead of' : 'behind';
      const seconds = Math.round(Math.abs(verdict.aheadMs) / 1_000);
      const reason = `This process's clock is about ${seconds} s ${direction} its witnesses. Correct the wrong clock.`;
      return { status: 'wrong-clock', reason };
    }

    const seconds = Math.round((this.#getChainTime() - verdict.timeMs) / 1_000);
    const remedy = 'If the clocks are right, wait that long or give the order `recover`.';
    return { status: 'wrong-clock', reason: `The last entry is dated ${seconds} s in the future. ${remedy}` };
  }

  #describeLostVotes({ witnesses }: State): string {
    const { lost } = this.proposer;
    const canRestore = witnesses.length - lost.length >= quorumOf(witnesses.length);
    const remedy = canRestore
      ? 'Start the other witnesses, which restore them.'
      : 'Too few are left to restore them. The operator must give the order `recover`.';
    return `${lost.length} of ${witnesses.length} witnesses have lost their votes. ${remedy}`;
  }

  #take(input: Input, now: number): void {
    switch (input.type) {
      case 'submit':
        return this.#wait(input.transfers);
      case 'order':
        this.#order = input.order;
        return;
      case 'read':
        if (input.site === this.name) this.#informedAt = now;
        return this.#follow(input.site, input.entries);
      case 'checkpoint':
        return this.#jump(input.book);
      case 'gap':
        this.#gap = input.sequence;
        return;
      case 'answered':
        return this.proposer.answered(input.acceptor, this.#excuseLoss(input), now);
      case 'clock':
        return this.#clocks.record(input.witness, input.report, now);
      case 'published':
        [this.#published, this.#isPublishing] = [input.sequence, false];
        return;
      case 'forked':
        this.#forkedAt = input.sequence;
        return;
      case 'tick':
        return this.#tick(now);
    }
  }

  /**
   * A repeated order `recover` has the same number, and so the same registers, as a try that has failed. Such a
   * register counts as blank if the order names the incarnation that its witness has now.
   */
  #excuseLoss({ acceptor, reading }: Extract<Input, { type: 'answered' }>): Reading | null {
    const order = this.#order?.order;
    if (reading?.isLost !== true || order?.type !== 'recover') return reading;

    const isNamed = Object.entries(order.incarnations ?? {}).some(
      ([witness, incarnation]) =>
        acceptor === `${order.number}/${witness}` && incarnation === reading.incarnation,
    );
    return { ...reading, isLost: !isNamed };
  }

  #tick(now: number): void {
    const { book, name, proposer } = this;
    for (const site of this.books.keys()) {
      const isOwn = site === name;
      const isAwaited = isOwn
        ? this.#dueSince <= now && !proposer.hasBallot
        : this.#isAsked(site) && this.isReachable(site);
      const isDue = now - (this.#readAt.get(site) ?? -Infinity) >= READ_EVERY_MS[isOwn ? 'own' : 'peer'];
      if (!isDue && !isAwaited && !(isOwn && book !== undefined && this.#isBehind(book.state))) continue;
      this.#readAt.set(site, now);
      this.#effects.push({ type: 'read', site });
    }
    this.#readClocks(now);
    if (proposer.hasBallot || now - this.#inspectedAt < INSPECT_EVERY_MS) return;
    this.#inspectedAt = now;
    proposer.forget();
  }

  #readClocks(now: number): void {
    const everyMs = READ_CLOCKS_EVERY_MS[this.getAgreedTime(now) === null ? 'otherwise' : 'agreed'];
    if (this.#witnesses.length === 0 || now - this.#clocksReadAt < everyMs) return;
    this.#clocksReadAt = now;
    for (const witness of this.#witnesses) this.#effects.push({ type: 'read-clock', witness });
  }

  #isAsked(peer: string): boolean {
    return this.book !== undefined && channelOf(this.book.state, peer).requests.length > 0;
  }

  /** The first content of an id waits. Whoever sends another one learns that from the outcome. */
  #wait(transfers: readonly Transfer[]): void {
    const { book } = this;
    assert(book !== undefined, 'a site takes transfers only after its start');
    const requestsBefore = new Map(
      book.state.channels.map((one) => [one.peer, one.credited + one.requests.length]),
    );
    for (const transfer of transfers)
      if (!this.#waiting.has(transfer.id) && !book.isUsed(transfer.id))
        this.#waiting.set(transfer.id, { transfer, requestsBefore });
  }

  #follow(site: string, entries: readonly Entry[]): void {
    const book = this.books.get(site);
    if (book === undefined) return;
    for (const [sequence, all] of Map.groupBy(entries, (entry) => entry.sequence)) {
      const { head, key } = book.state;
      // A recovery outranks what the lost site may have written after all.
      const recovery = all.filter((entry) => isRecovery(entry) && entry.previous === head.hash);
      const rivals = recovery.length > 0 ? recovery : all.filter((entry) => this.#mayBeOf(book.state, entry));
      const [entry] = rivals;
      if (sequence <= head.sequence || entry === undefined) continue;
      if (book === this.book && entry.key === key) this.#seen = Math.max(this.#seen, sequence);
      if (sequence > head.sequence + 1) break;
      const problem = rivals.some(({ hash }) => hash !== entry.hash)
        ? 'it has a rival'
        : this.#apply(book, entry);
      if (problem !== null) this.troubles.set(site, `Entry ${sequence} of ${site} is wrong: ${problem}.`);
    }
    this.#silentReads.set(site, this.#isAsked(site) ? (this.#silentReads.get(site) ?? 0) + 1 : 0);
  }

  /** Anybody can sign an entry with a key of their own. Only an order brings a new key into a chain. */
  #mayBeOf({ key, head }: State, entry: Entry): boolean {
    return entry.key === key || (entry.previous === head.hash && entry.operations[0]?.type === 'order');
  }

  #apply(book: Book, entry: Entry): string | null {
    const problem = book.apply(entry);
    if (problem !== null) return problem;
    if (book === this.book)
      for (const one of entry.operations) {
        if (one.type === 'transfer') this.#waiting.delete(one.id);
        if (one.type === 'credit') this.#silentReads.delete(one.peer);
      }
    else if (entry.operations.some((one) => one.type === 'grant' && one.peer === this.name))
      this.#silentReads.delete(entry.site);
    if (book === this.book && isRecovery(entry)) this.#seen = 0;
    this.#advanced(book, entry);
    return null;
  }

  #jump(book: Book): void {
    const { site, epoch, head } = book.state;
    const known = this.books.get(site)?.state;
    if (known === undefined || (epoch - known.epoch || head.sequence - known.head.sequence) <= 0) return;
    this.books.set(site, book);
    if (book === this.book) this.#seen = 0;
    this.#advanced(book, null);
  }

  #advanced(book: Book, entry: Entry | null): void {
    this.troubles.delete(book.state.site);
    if (book.state.added.some(({ order }) => !this.books.has(order.name))) this.#addBooks(book.state);
    if (book !== this.book) return;
    [this.#isLastWriter, this.#dueSince] = [this.proposer.isChosen, Infinity];
    this.proposer.advanced(book.state.head.hash);
    this.#effects.push({ type: 'advanced', entry });
    if (!book.isAtCheckpoint) return;
    for (const id of this.#waiting.keys()) if (book.isUsed(id)) this.#waiting.delete(id);
    this.#effects.push({ type: 'checkpoint', snapshot: book.snapshot, segments: book.closedSegments });
  }

  #addBooks(first?: State): void {
    const { genesis, genesisHash } = this.#modules;
    for (const snapshot of beginnings(genesis, genesisHash, first)) {
      const { site } = snapshot.state;
      if (!this.books.has(site)) this.books.set(site, new Book(genesis, snapshot, site === this.name));
    }
  }

  #work(book: Book, now: number): void {
    const { proposer } = this;
    if (proposer.proposal !== null && proposer.isChosen) {
      assert.equal(this.#apply(book, proposer.proposal), null, 'a chosen entry keeps the rules');
      this.#publish(book);
    }
    const ordered = this.#ordered(book);
    const isRecovering = ordered !== null && ordered.state.epoch > book.state.epoch;
    const deciding = isRecovering ? ordered.state : book.state;
    const { epoch, witnesses } = deciding;
    proposer.use(
      new Map(witnesses.map((one) => [`${epoch}/${one}`, getFirstIncarnation(book.genesis, deciding, one)])),
    );
    this.#witnesses = witnesses;
    if (proposer.proposal !== null) return;

    // Only a recovery may take a chain back from a time in the future, which release 2.0 could write.
    const time = this.getEntryTime(now) ?? (isRecovering ? this.getAgreedTime(now) : null);

    const isBehind = !isRecovering && this.#isBehind(book.state);
    const { newest } = proposer;
    const unfinished = newest?.sequence === book.state.head.sequence + 1 ? newest : null;
    this.hasStarted ||= proposer.isPrepared && !isBehind && unfinished === null;
    const draft = time === null ? null : this.#draftNext(book, time);
    const body =
      draft !== null && draft.operations.length > 0 && this.#modules.hasKey(draft.state.key) ? draft : null;
    if (this.hasStarted && !isBehind && unfinished === null && body === null) {
      this.#dueSince = Infinity;
      return this.#idle(now);
    }
    [this.#dueSince, this.#workedAt] = [Math.min(this.#dueSince, now), now];
    const isUrgent = !this.hasStarted || this.#isLastWriter || this.#waiting.size > 0 || ordered !== null;
    // A rival may have done the work already, and a ballot would only disturb it.
    const isInformed = this.#isLastWriter || this.#informedAt >= this.#dueSince;
    if (!isInformed && this.#dueSince === now) this.#effects.push({ type: 'read', site: this.name });
    if (isInformed && (isUrgent || (!isBehind && now - this.#dueSince > DEFER_MS)))
      proposer.prepare(now, time ?? 0);
    if (!proposer.hasBallot || isBehind) return;
    // The next vote overwrites the head in the registers, and whoever chose it may have died before publishing it.
    this.#publish(book, witnesses.length);
    if (!proposer.isPrepared || this.#published < book.state.head.sequence) return;
    const entry = unfinished ?? (body && this.#seal(body));
    if (entry !== null) proposer.propose(entry);
  }

  /**
   * Whether the other registers have every vote that a lost one may have had. The order `configure` breaks that in two
   * ways. Former witnesses lack the votes after the order, and a process that is behind still uses them. New witnesses
   * may lack the vote for the order itself, until they have accepted the entry after it.
   */
  #mayRestore({ head }: State): boolean {
    const { newest } = this.proposer;
    if (newest === null) return head.sequence === 0;
    return newest.hash === head.hash || (newest.previous === head.hash && !isConfiguration(newest));
  }

  /** A ballot restores lost registers, also without an entry. */
  #idle(now: number): void {
    const { proposer } = this;
    const { needsRestoration } = proposer;
    if (needsRestoration && now - this.#restoringSince > RESTORE.everyMs) this.#restoringSince = now;

    if (needsRestoration && now - this.#restoringSince < RESTORE.forMs)
      proposer.prepare(now, this.getAgreedTime(now) ?? 0);
    else if (now - this.#workedAt > IDLE_MS) proposer.release();
  }

  #draftNext(book: Book, time: number): Draft | null {
    return this.#ordered(book, time) ?? (this.hasStarted ? this.#draft(book, time) : null);
  }

  /** An order has an entry of its own. One that the rules refuse by now is dropped. No rule depends on its time. */
  #ordered(book: Book, time = 0): Draft | null {
    const draft = new Draft(book, time);
    if (this.#order !== null && draft.add({ type: 'order', ...this.#order }) === null) return draft;
    return (this.#order = null);
  }

  #draft(book: Book, now: number): Draft {
    const peers = [...this.books.values()].filter((one) => one !== book);
    const reachable = peers.filter(({ state }) => this.isReachable(state.site));
    return propose({ book, peers, reachable, waiting: this.#waiting.values(), now });
  }

  #seal({ state: { site, head, key }, time, operations }: Draft): Entry {
    return this.#modules.seal({
      site,
      sequence: head.sequence + 1,
      previous: head.hash,
      time,
      key,
      operations,
    });
  }

  #publish({ state, entries }: Book, witnesses = state.witnesses.length): void {
    const entry = entries.at(-1);
    if (entry === undefined || this.#isPublishing || this.#published >= entry.sequence) return;
    this.#isPublishing = true;
    this.#effects.push({ type: 'publish', entry, copies: quorumOf(witnesses) });
  }

  /** Whether the chain has a final entry that we lack. The entry before an accepted one is final. */
  #isBehind({ head }: State): boolean {
    return Math.max(this.#seen, (this.proposer.newest?.sequence ?? 0) - 1) > head.sequence;
  }
}
