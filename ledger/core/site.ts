/**
 * One site of the ledger, as a pure state machine: `step` takes an input and returns effects. It needs no clock. The
 * caller performs each `append`, and reports its end with `appended`; there is one at a time.
 */
import type { Books, Decision } from './books.ts';
import { propose, type Waiting } from './proposal.ts';
import { Replica, type Applied } from './replica.ts';
import { homeOf } from './schema.ts';
import type { Entry, EntryBody, Operation, Transfer } from './schema.ts';

export type Input =
  /** a transfer in which `Books.problemOfTransfer` finds nothing */
  | { readonly type: 'submit'; readonly transfer: Transfer }
  /** `slots`: the rival entries of each. `heartbeat` changes while that site works; undefined: it was not read */
  | {
      readonly type: 'read';
      readonly site: string;
      readonly slots: readonly (readonly Entry[])[];
      readonly heartbeat?: string;
    }
  /** `final`: ours, or that of another process of this site; null: the witnesses hold rival entries */
  | { readonly type: 'appended'; readonly sequence: number; readonly final: Entry | null };

export type Effect =
  | { readonly type: 'append'; readonly body: EntryBody }
  | { readonly type: 'decided'; readonly decision: Decision };

/**
 * A peer is unreachable after this many reads without a new heartbeat, or with a chain that cannot be followed. Reads
 * are counted instead of time, so a site that was frozen, or could not read, does not blame its peers.
 */
export const SILENT_READS_MAX = 30;
/** Beyond these, a transfer is not kept. It stays pending, and its payer repeats it. Guesses. */
const WAITING_MAX = 5_000;
const FORWARDED_MAX = 1_000;

export class Site {
  readonly name: string;
  readonly replica: Replica;
  readonly #waiting = new Map<string, Waiting>();
  /** undecided ids that are on their way to another site */
  readonly #forwarded = new Set<string>();
  readonly #heartbeats = new Map<
    string,
    { readonly last: string | undefined; readonly silentReads: number }
  >();
  #isAppending = false;
  /** The operations of our last entry. Other sites apply them only when it has a successor. */
  #unconfirmed: readonly Operation[] = [];
  #contestedSequence = 0;

  constructor(name: string, books: Books) {
    this.name = name;
    this.replica = new Replica(books);
  }

  /** Its next slot holds rival entries, and nobody knows whether one was final. A successor of one ends this. */
  get isForked(): boolean {
    return this.#contestedSequence > this.replica.books.headOf(this.name).sequence;
  }

  isReachable(site: string): boolean {
    return (
      !this.replica.violations.has(site) && (this.#heartbeats.get(site)?.silentReads ?? 0) < SILENT_READS_MAX
    );
  }

  step(input: Input): readonly Effect[] {
    this.#take(input);
    const applied = input.type === 'submit' ? [] : this.replica.advance();
    for (const one of applied) this.#note(one);
    const decided = applied.flatMap(({ decisions }) => decisions);
    return [
      ...decided.map((decision): Effect => ({ type: 'decided', decision })),
      ...this.#append(input.type === 'read'),
    ];
  }

  #take(input: Input): void {
    switch (input.type) {
      case 'submit':
        if (this.#waiting.size < WAITING_MAX) this.#wait(input.transfer);
        return;
      case 'read': {
        const { site, slots, heartbeat } = input;
        const isStuck = this.replica.isStuck(site);
        for (const rivals of slots) this.replica.offer(rivals);
        if (site === this.name) return;
        const before = this.#heartbeats.get(site);
        const isSilent = isStuck || (heartbeat !== undefined && heartbeat === before?.last);
        this.#heartbeats.set(site, {
          last: heartbeat,
          silentReads: isSilent ? (before?.silentReads ?? 0) + 1 : 0,
        });
        return;
      }
      case 'appended':
        this.#isAppending = false;
        if (input.final === null) this.#contestedSequence = input.sequence;
        else this.replica.confirm(input.final);
    }
  }

  /** The first content of an id waits. Whoever sends another one learns that from the decision. */
  #wait({ id, from, to, amount }: Transfer): void {
    const { books } = this.replica;
    if (this.#waiting.has(id) || this.#forwarded.has(id) || books.decisionOf(id) !== undefined) return;
    if (homeOf(id) !== this.name && this.#forwarded.size >= FORWARDED_MAX) return;
    const requestsBefore = new Map(
      books.sites.map((peer) => [peer, books.channel(this.name, peer).counts.request]),
    );
    this.#waiting.set(id, { transfer: { id, from, to, amount }, requestsBefore });
  }

  #note({ entry: { site, operations } }: Applied): void {
    if (site === this.name) this.#unconfirmed = operations;
    for (const operation of operations) {
      if ('peer' in operation) continue;
      const { type, id } = operation;
      if (type === 'forward' && homeOf(id) === this.name) {
        this.#wait(operation);
        continue;
      }
      this.#waiting.delete(id);
      if (type === 'transfer') this.#forwarded.delete(id);
      else if (this.replica.books.decisionOf(id) === undefined) this.#forwarded.add(id);
    }
  }

  /** @param isRead transfers get an empty successor only then, so that it does not delay the next payers */
  #append(isRead: boolean): readonly Effect[] {
    const { name: site, replica } = this;
    const { books } = replica;
    if (this.#isAppending || this.isForked || replica.violations.has(site) || replica.waiting.has(site))
      return [];
    const reachable = books.sites.filter((peer) => peer !== site && this.isReachable(peer));
    const operations = [...propose({ books, site, reachable, waiting: this.#waiting.values() })];
    const owesSuccessor = this.#unconfirmed.some(({ type }) => isRead || type !== 'transfer');
    // If the next slot is taken already, the append finds out whether its entry is final.
    if (operations.length === 0 && !owesSuccessor && !replica.hasMore(site)) return [];
    this.#isAppending = true;
    const { sequence, hash } = books.headOf(site);
    return [{ type: 'append', body: { site, sequence: sequence + 1, previous: hash, operations } }];
  }
}
