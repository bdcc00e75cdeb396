/**
 * Multi-Paxos for the entries of one site. An acceptor is one key at one witness, its register. The proposer reads it,
 * applies the acceptor's rule itself, and writes the result if the version is still the same.
 *
 * There is no leader election and no lease. Whichever process has work takes a higher ballot, which fences the others.
 * A register holds one entry, so the caller proposes the next only after it has published the one before.
 *
 * A witness that loses records gets a new incarnation, and its register is lost: it has no vote, whatever copy the
 * lattice has returned to it. A proposer that sees this takes a new ballot, and marks the other registers with it. Once
 * a quorum of them has promised, it writes their newest entry into the lost register. A rival may still hold a vote
 * that the witness has forgotten, so every proposer gives up its ballot when it sees a new mark or a new incarnation.
 *
 * model/register.pml checks all this, for witnesses that do not change.
 *
 * @see Lamport 2001, "Paxos made simple"; Chockler and Malkhi 2005, "Active Disk Paxos"
 * @see Michael, Ports, Sharma and Szekeres 2017, "Recovering shared objects without stable storage"
 */
import type { Entry } from './schema.ts';
import { quorumOf } from './state.ts';

/** Ballots are compared as text. The empty one is below all others. */
export interface Register {
  readonly promised: string;
  readonly accepted: { readonly ballot: string; readonly entry: Entry } | null;
  /** the mark: the last ballot whose proposer knew of a lost register; '': there was none */
  readonly restoration: string;
}

export const BLANK_REGISTER: Register = { promised: '', accepted: null, restoration: '' };

export interface Reading {
  readonly register: Register;
  /** null: the key has no value */
  readonly version: string | null;
  /** this witness has just stored it for us. Anything else may be a copy, or not be on its disk yet */
  readonly isVote: boolean;
  /** of the witness's store; '': it has never lost records; null: unknown, because the key has no value */
  readonly incarnation: string | null;
  /** the key has a value, but none that was written at this witness in this incarnation. `register` is blank */
  readonly isLost: boolean;
}

/** Writes, unless `write` is null, and then reads. @see Proposer.answered */
export interface Call {
  readonly type: 'call';
  /** the register's name */
  readonly acceptor: string;
  /** `incarnation`: the register is valid only while the witness has this one */
  readonly write: (Pick<Reading, 'register' | 'version'> & { readonly incarnation: string }) | null;
}

/** What a witness's readings have shown about losses. It outlasts failed calls. */
interface LossHistory {
  readonly incarnation: string;
  readonly restoration: string;
  readonly isLost: boolean;
}

interface Acceptor {
  /** null: unknown */
  reading: Reading | null;
  /** when its open call began; null: it has none */
  calledAt: number | null;
  hasFailed: boolean;
  retryAt: number;
}

/**
 * A fenced process yields until its rival has got an entry through, or for one to two turns. A turn lasts as long as so
 * many calls, or else two slow processes would fence each other for ever. It doubles while neither succeeds.
 */
const TURN = { calls: 5, msMin: 100, msMax: 1_500 };
const RETRY_MS = 250;

export class Proposer {
  /** how many it has taken */
  ballots = 0;
  readonly #random: () => number;
  readonly #acceptors = new Map<string, Acceptor>();
  readonly #histories = new Map<string, LossHistory>();
  #names: readonly string[] = [];
  /** by name: the incarnation for which a register is first written */
  #firstIncarnations: ReadonlyMap<string, string> = new Map();
  #ballot: string | null = null;
  #proposal: Entry | null = null;
  /** the recent mean of those that succeeded */
  #callMs = 0;
  /** since the chain last advanced */
  #defeats = 0;
  /** `entry`: the hash of our last proposal, which the rival may finish first */
  #yielding = { until: 0, entry: '' };

  /** @param random 0 ≤ x < 1, different in each process: it makes ballots unique */
  constructor(random: () => number) {
    this.#random = random;
  }

  get hasBallot(): boolean {
    return this.#ballot !== null;
  }

  get proposal(): Entry | null {
    return this.#proposal;
  }

  /** Whether a quorum has promised to accept no lower ballot. */
  get isPrepared(): boolean {
    return this.#isQuorum(
      ({ reading }) => reading?.isVote === true && reading.register.promised === this.#ballot,
    );
  }

  /** Whether a quorum has accepted the proposal, which is then final. */
  get isChosen(): boolean {
    return this.#isQuorum(({ reading }) => reading?.isVote === true && this.#hasProposal(reading.register));
  }

  /** The witnesses whose last call has not failed. */
  get reachable(): number {
    return this.#current().filter(({ hasFailed }) => !hasFailed).length;
  }

  /** The names of the registers that have no vote until they are restored. */
  get lost(): readonly string[] {
    return this.#names.filter((name) => this.#histories.get(name)?.isLost === true);
  }

  /** Whether a register is lost, or has no value. Only a write shows whether such a register is lost or new. */
  get needsRestoration(): boolean {
    return this.lost.length > 0 || this.#current().some(({ reading }) => reading?.version === null);
  }

  /** The reachable witnesses whose registers are not lost. */
  get voters(): number {
    const { lost } = this;
    return this.#names.filter(
      (name) => !lost.includes(name) && this.#acceptors.get(name)?.hasFailed === false,
    ).length;
  }

  /** Of the accepted entries with the highest sequence, that of the highest ballot. It may be final. */
  get newest(): Entry | null {
    return this.#findNewestAccepted()?.entry ?? null;
  }

  /**
   * Names the registers that decide the next entry. Promises of others do not count for it.
   *
   * @param firstIncarnations by name: the incarnation in which the witness may lack the register without having lost it
   */
  use(firstIncarnations: ReadonlyMap<string, string>): void {
    const names = [...firstIncarnations.keys()];
    this.#firstIncarnations = firstIncarnations;
    if (names.join() !== this.#names.join()) this.release();
    this.#names = names;
    for (const name of names)
      if (!this.#acceptors.has(name))
        this.#acceptors.set(name, { reading: null, calledAt: null, hasFailed: false, retryAt: 0 });
  }

  /** Takes a ballot, unless it has one or must yield. It begins with the time, so a first try usually wins. */
  prepare(now: number, wallMs: number): void {
    if (this.#ballot !== null || now < this.#yielding.until) return;
    const seen = this.#current().map(({ reading }) => Math.floor(Number(reading?.register.promised ?? '')));
    const round = Math.max(wallMs, ...seen.map((one) => one + 1));
    this.#ballot = `${String(round).padStart(16, '0')}${this.#random().toFixed(16).slice(1)}`;
    this.ballots += 1;
  }

  /** Call it once for a sequence, while `isPrepared`. */
  propose(entry: Entry): void {
    this.#proposal = entry;
  }

  /** The chain has got its next entry, from whichever process. */
  advanced(hash: string): void {
    if (hash !== this.#yielding.entry) this.#yielding = { until: 0, entry: '' };
    [this.#proposal, this.#defeats] = [null, 0];
  }

  release(): void {
    [this.#ballot, this.#proposal] = [null, null];
  }

  /** Makes it read all registers again. */
  forget(): void {
    for (const acceptor of this.#current()) acceptor.reading = null;
  }

  /** @param reading null: the call has failed */
  answered(name: string, reading: Reading | null, now: number): void {
    const hasFailed = reading === null;
    const tookMs = now - (this.#acceptors.get(name)?.calledAt ?? now);
    if (!hasFailed) this.#callMs += (tookMs - this.#callMs) / 8;
    this.#acceptors.set(name, {
      reading,
      calledAt: null,
      hasFailed,
      retryAt: hasFailed || reading.isLost ? now + RETRY_MS : 0,
    });
    if (reading === null) return;

    const hasNewLoss = this.#recordLosses(name, reading);
    if (this.#ballot !== null && this.#isFencedBy(reading.register)) this.#yield(now);
    if (hasNewLoss) this.release();
  }

  /** @returns whether the reading shows a loss or a rival's restoration that was unknown when the ballot was taken */
  #recordLosses(name: string, { register: { restoration }, incarnation, isLost }: Reading): boolean {
    const known = this.#histories.get(name) ?? {
      incarnation: this.#getFirstIncarnation(name),
      restoration: '',
      isLost: false,
    };
    const current = { incarnation: incarnation ?? known.incarnation, restoration, isLost };
    this.#histories.set(name, current);

    const isNewLoss = current.incarnation !== known.incarnation || (isLost && !known.isLost);
    const isNewMark = restoration !== known.restoration && restoration !== this.#ballot;
    return isNewLoss || isNewMark;
  }

  #yield(now: number): void {
    const turnMs = Math.min(
      Math.max(TURN.msMin, TURN.calls * this.#callMs) * 2 ** this.#defeats++,
      TURN.msMax,
    );
    this.#yielding = { until: now + turnMs * (1 + this.#random()), entry: this.#proposal?.hash ?? '' };
    this.release();
  }

  /**
   * The calls that bring each register to our ballot and proposal. A witness gets one at a time.
   *
   * @param mayRestore false: a lost register is only read
   */
  calls(now: number, mayRestore = true): readonly Call[] {
    return this.#names.flatMap((name): Call | [] => {
      const acceptor = this.#acceptors.get(name);
      if (acceptor?.calledAt !== null || now < acceptor.retryAt) return [];
      const { reading } = acceptor;
      const isWritable = reading !== null && (mayRestore || !reading.isLost);
      const write = isWritable ? this.#writeAfter(name, reading) : null;
      // A lost register is read again and again, because a rival may restore it.
      if (reading?.isLost === false && write === null) return [];
      acceptor.calledAt = now;
      return { type: 'call', acceptor: name, write };
    });
  }

  #writeAfter(name: string, reading: Reading): Call['write'] {
    const { register, version, isVote, isLost } = reading;
    const [ballot, entry] = [this.#ballot, this.#proposal];
    if (ballot === null || this.#isFencedBy(register)) return null;
    if (isVote && register.promised === ballot && (entry === null || this.#hasProposal(register)))
      return null;
    if (isLost && !this.isPrepared) return null;
    // A quorum of former witnesses need not show that the chain has gone on, so a proposal can be out of date.
    if (entry !== null && (register.accepted?.entry.sequence ?? 0) > entry.sequence) return null;

    const earlier = isLost ? this.#findNewestAccepted() : register.accepted;
    return {
      register: {
        promised: ballot,
        accepted: entry === null ? earlier : { ballot, entry },
        restoration: this.lost.length > 0 ? ballot : register.restoration,
      },
      version,
      incarnation: reading.incarnation ?? this.#getFirstIncarnation(name),
    };
  }

  #getFirstIncarnation(name: string): string {
    return this.#firstIncarnations.get(name) ?? '';
  }

  #findNewestAccepted(): Register['accepted'] {
    const accepted = this.#current().flatMap(({ reading }) => reading?.register.accepted ?? []);
    accepted.sort((a, b) => b.entry.sequence - a.entry.sequence || (a.ballot < b.ballot ? 1 : -1));
    return accepted[0] ?? null;
  }

  #isFencedBy({ promised }: Register): boolean {
    // mutation point: ledger-fencing
    return promised > (this.#ballot ?? '');
  }

  #hasProposal({ accepted }: Register): boolean {
    return accepted?.ballot === this.#ballot && accepted.entry.hash === this.#proposal?.hash;
  }

  #isQuorum(holds: (acceptor: Acceptor) => boolean): boolean {
    return this.#current().filter(holds).length >= quorumOf(this.#names.length);
  }

  #current(): readonly Acceptor[] {
    return this.#names.flatMap((name) => this.#acceptors.get(name) ?? []);
  }
}
