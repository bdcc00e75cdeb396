/**
 * Implements the proposer of Multi-Paxos, by which the processes of one ledger site agree on the next entry of the
 * site's chain. It does no I/O: site.ts fetches the calls to make, and passes their results back.
 *
 * The acceptors are passive. Each witness (a node of the key-value store that votes for the site) stores the state of
 * one acceptor under one key, called its register. The proposer reads the register, applies the acceptor's rule itself,
 * and writes the result on the condition that the key's version is unchanged.
 *
 * There is no leader election and no lease. The processes of a site are rivals. Whichever process has work takes a
 * higher ballot. This fences off its rivals: the acceptors no longer accept their lower ballots. A register holds only
 * one entry, so the caller proposes the next entry only after it has published the previous one.
 *
 * A witness's store gets a new incarnation (a random name) whenever it loses records. The witness's register then
 * counts as lost and has no vote, even if replication has returned a copy of it. A proposer that sees a lost register
 * restores it in two steps:
 *
 * 1. The proposer takes a new ballot, and writes it into the other registers as a restoration mark.
 * 2. Once a quorum of those registers has promised the ballot, it copies their newest entry into the lost register.
 *
 * A rival may still be counting a vote that the witness has forgotten. Every proposer therefore gives up its ballot
 * when it sees a new restoration mark or a new incarnation.
 *
 * The Spin model in ledger/model/register.pml checks this protocol for a fixed set of witnesses.
 *
 * @see Lamport 2001, "Paxos made simple"
 * @see Chockler and Malkhi 2005, "Active Disk Paxos"
 * @see Michael, Ports, Sharma and Szekeres 2017, "Recovering shared objects without stable storage"
 */
import type { Entry } from './schema.ts';
import { getQuorumSize } from './state.ts';

/** The state of one acceptor. Ballots are compared as strings, so the empty string is lower than every ballot. */
export interface Register {
  /** The acceptor has promised to accept no ballot lower than this one. */
  readonly promised: string;
  /** The last proposal that the acceptor has accepted, or null if it has accepted none. */
  readonly accepted: { readonly ballot: string; readonly entry: Entry } | null;
  /** The restoration mark: the last ballot whose proposer knew of a lost register. It is empty if there was none. */
  readonly restoration: string;
}

export const BLANK_REGISTER: Register = { promised: '', accepted: null, restoration: '' };

/**
 * The highest possible ballot. A takeover makes the witnesses of a lost site promise it, so that they never vote again.
 */
export const FINAL_BALLOT = '9999999999999999.9999999999999999';

/** The result of reading a register at its witness. */
export interface RegisterReading {
  readonly register: Register;
  /** The version of the register's key, or null if the key has no value. */
  readonly version: string | null;
  /**
   * Whether the witness has just stored this value for this proposer. Only such a value counts as a vote, because any
   * other value may be a replicated copy, or may not be on the witness's disk yet.
   */
  readonly isVote: boolean;
  /**
   * The incarnation of the witness's store. It is empty if the store has never lost records. It is null if the key has
   * no value, because the incarnation is then unknown.
   */
  readonly incarnation: string | null;
  /**
   * Whether the key has only values that were written at another node or in an earlier incarnation of this witness.
   * `register` is then blank.
   */
  readonly isLost: boolean;
}

/** A conditional write of a register. */
interface RegisterWrite {
  readonly register: Register;
  /** The version that the key must still have. Null requires that the key has no value. */
  readonly version: string | null;
  /** The written register is valid only while the witness has this incarnation. */
  readonly incarnation: string;
}

/** An instruction to write a register and then to read it. The result goes to `Proposer.handleCallResult`. */
export interface RegisterCall {
  readonly type: 'call';
  /** The name of the register. */
  readonly acceptor: string;
  /** What to write, or null if the register is only to be read. */
  readonly write: RegisterWrite | null;
}

/** The latest known facts about the loss and restoration of a register. A failed call does not erase them. */
interface LossHistory {
  readonly incarnation: string;
  readonly restoration: string;
  readonly isLost: boolean;
}

/** What the proposer knows about one acceptor. */
interface AcceptorStatus {
  /** The result of the last call, or null if the register's content is unknown. */
  reading: RegisterReading | null;
  /** When the call that is in progress began, or null if no call is in progress. */
  callStartedAt: number | null;
  hasLastCallFailed: boolean;
  /** The earliest time for the next call. */
  retryAt: number;
}

/** The pause that a proposer takes after a rival has fenced it off. The pause ends early if the rival succeeds. */
interface Backoff {
  readonly endsAt: number;
  /** The hash of the proposal that this proposer had to abandon, or an empty string if it had none. */
  readonly abandonedEntryHash: string;
}

const NO_BACKOFF: Backoff = { endsAt: 0, abandonedEntryHash: '' };

/**
 * The first backoff is based on the duration of this many calls. With a fixed duration, two slow processes would fence
 * each other off for ever.
 *
 * This base duration doubles each time the proposer is fenced off, until the chain advances. It stays within the limits
 * below. The actual backoff is a random time between one and two base durations.
 */
const BACKOFF_CALL_COUNT = 5;
const MIN_BASE_BACKOFF_MS = 100;
const MAX_BASE_BACKOFF_MS = 1_500;

/** The delay before the next call to a register that is lost, or whose last call has failed. */
const RETRY_DELAY_MS = 250;
/**
 * The smoothing of the average call duration. Each successful call moves the average 1/8 of the way to its duration.
 */
const CALL_DURATION_SMOOTHING = 8;
/** A ballot has the form `<round>.<random digits>`. Both parts have this many digits, so ballots sort as strings. */
const BALLOT_PART_DIGITS = 16;

/** The Paxos proposer of one process. In all methods, `now` is the time on a monotonic clock, in ms. */
export class Proposer {
  /** The number of ballots that this proposer has taken. */
  ballotCount = 0;
  readonly #random: () => number;
  /** The status of each acceptor, keyed by the name of its register. */
  readonly #acceptors = new Map<string, AcceptorStatus>();
  readonly #lossHistories = new Map<string, LossHistory>();
  /** The registers that decide the next entry. */
  #registerNames: readonly string[] = [];
  /** The incarnation that each witness had when it became a witness, keyed by the name of its register. */
  #firstIncarnations: ReadonlyMap<string, string> = new Map();
  #ballot: string | null = null;
  #proposal: Entry | null = null;
  /** The moving average of the durations of successful calls. */
  #averageCallMs = 0;
  /** How often a rival has fenced this proposer off since the chain last advanced. */
  #defeatCount = 0;
  #backoff = NO_BACKOFF;

  /**
   * @param random Returns a number from 0 up to, but not including, 1. The numbers must differ between processes,
   *   because they make the ballots unique.
   */
  constructor(random: () => number) {
    this.#random = random;
  }

  get hasBallot(): boolean {
    return this.#ballot !== null;
  }

  get proposal(): Entry | null {
    return this.#proposal;
  }

  /** Whether a quorum has promised to accept no ballot lower than this proposer's ballot. */
  get isPrepared(): boolean {
    return this.#hasQuorumOfVotes((register) => register.promised === this.#ballot);
  }

  /** Whether a quorum has accepted the proposal, which makes the proposal final. */
  get isChosen(): boolean {
    return this.#hasQuorumOfVotes((register) => this.#hasAcceptedProposal(register));
  }

  /** The number of witnesses whose last call has not failed. */
  get reachableWitnessCount(): number {
    return this.#listAcceptors().filter((acceptor) => !acceptor.hasLastCallFailed).length;
  }

  /** The names of the registers that have no vote until they are restored. */
  get lostRegisterNames(): readonly string[] {
    return this.#registerNames.filter((name) => this.#lossHistories.get(name)?.isLost === true);
  }

  /**
   * Whether any register is lost or has no value. A register without a value may be either lost or new, and only a
   * write shows which it is.
   */
  get needsRestoration(): boolean {
    return (
      this.lostRegisterNames.length > 0 ||
      this.#listAcceptors().some(({ reading }) => reading?.version === null)
    );
  }

  /** The number of witnesses that can vote, because they are reachable and their registers are not lost. */
  get voterCount(): number {
    const lostNames = this.lostRegisterNames;
    const canVote = (name: string): boolean =>
      !lostNames.includes(name) && this.#acceptors.get(name)?.hasLastCallFailed === false;
    return this.#registerNames.filter(canVote).length;
  }

  /** The newest entry that any register has accepted, or null if there is none. That entry may already be final. */
  get newestAcceptedEntry(): Entry | null {
    return this.#findNewestAccepted()?.entry ?? null;
  }

  /**
   * Sets the registers that decide the next entry. If they differ from the previous registers, the proposer gives up
   * its ballot, because the promises of the previous registers no longer count.
   *
   * @param firstIncarnations Maps the name of each register to the incarnation that its witness had when it became a
   *   witness. In that incarnation, a missing register is new and not lost.
   */
  setRegisters(firstIncarnations: ReadonlyMap<string, string>): void {
    const names = [...firstIncarnations.keys()];
    const haveRegistersChanged = names.join() !== this.#registerNames.join();
    if (haveRegistersChanged) this.releaseBallot();
    this.#firstIncarnations = firstIncarnations;
    this.#registerNames = names;

    for (const name of names) {
      if (this.#acceptors.has(name)) continue;
      this.#acceptors.set(name, { reading: null, callStartedAt: null, hasLastCallFailed: false, retryAt: 0 });
    }
  }

  /**
   * Takes a new ballot, unless the proposer already has one or is backing off.
   *
   * @param wallMs The time in ms since the epoch. The ballot's round is at least this value, so that the first attempt
   *   is usually higher than all earlier ballots.
   */
  prepare(now: number, wallMs: number): void {
    if (this.#ballot !== null || now < this.#backoff.endsAt) return;

    const promisedBallots = this.#listAcceptors().map(({ reading }) => reading?.register.promised ?? '');
    const higherRounds = promisedBallots.map((ballot) => parseRound(ballot) + 1);
    const round = Math.max(wallMs, ...higherRounds);
    this.#ballot = formatBallot(round, this.#random());
    this.ballotCount += 1;
  }

  /**
   * Proposes an entry. The caller may do so only once for each sequence number, and only while `isPrepared` is true.
   */
  propose(entry: Entry): void {
    this.#proposal = entry;
  }

  /** Notifies the proposer that the chain has a new last entry, no matter which process has proposed it. */
  handleChainAdvanced(entryHash: string): void {
    // A new entry means that the rival has succeeded, so the backoff ends. However, the rival may first have completed
    // the entry that this proposer abandoned. The backoff then continues, so that the rival can add its own entry.
    if (entryHash !== this.#backoff.abandonedEntryHash) this.#backoff = NO_BACKOFF;
    this.#proposal = null;
    this.#defeatCount = 0;
  }

  /** Gives up the ballot, together with any proposal. */
  releaseBallot(): void {
    this.#ballot = null;
    this.#proposal = null;
  }

  /** Discards the readings of all registers, so that the next calls read them again. */
  discardReadings(): void {
    for (const acceptor of this.#listAcceptors()) acceptor.reading = null;
  }

  /**
   * Processes the result of a call to the register with this name.
   *
   * @param reading What the call has read, or null if the call has failed.
   */
  handleCallResult(name: string, reading: RegisterReading | null, now: number): void {
    const hasFailed = reading === null;
    const callStartedAt = this.#acceptors.get(name)?.callStartedAt ?? now;
    const shouldDelayNextCall = hasFailed || reading.isLost;
    this.#acceptors.set(name, {
      reading,
      callStartedAt: null,
      hasLastCallFailed: hasFailed,
      retryAt: shouldDelayNextCall ? now + RETRY_DELAY_MS : 0,
    });
    if (hasFailed) return;

    const callMs = now - callStartedAt;
    this.#averageCallMs += (callMs - this.#averageCallMs) / CALL_DURATION_SMOOTHING;

    const hasNewLoss = this.#recordLosses(name, reading);
    if (this.#ballot !== null && this.#isFencedBy(reading.register)) this.#backOff(now);
    if (hasNewLoss) this.releaseBallot();
  }

  /**
   * Updates the loss history of a register from a new reading.
   *
   * @returns Whether the reading reveals a loss, or a rival's restoration mark, that was not known before.
   */
  #recordLosses(name: string, reading: RegisterReading): boolean {
    const previous = this.#lossHistories.get(name) ?? {
      incarnation: this.#getFirstIncarnation(name),
      restoration: '',
      isLost: false,
    };
    const current = {
      incarnation: reading.incarnation ?? previous.incarnation,
      restoration: reading.register.restoration,
      isLost: reading.isLost,
    };
    this.#lossHistories.set(name, current);

    const hasNewIncarnation = current.incarnation !== previous.incarnation;
    const isNewlyLost = current.isLost && !previous.isLost;
    const hasNewRivalMark =
      current.restoration !== previous.restoration && current.restoration !== this.#ballot;
    return hasNewIncarnation || isNewlyLost || hasNewRivalMark;
  }

  /** Gives up the ballot, and takes no new ballot for a while, so that the rival can finish its entry. */
  #backOff(now: number): void {
    const initialMs = Math.max(MIN_BASE_BACKOFF_MS, BACKOFF_CALL_COUNT * this.#averageCallMs);
    const baseMs = Math.min(initialMs * 2 ** this.#defeatCount, MAX_BASE_BACKOFF_MS);
    this.#defeatCount += 1;

    const backoffMs = baseMs * (1 + this.#random());
    this.#backoff = { endsAt: now + backoffMs, abandonedEntryHash: this.#proposal?.hash ?? '' };
    this.releaseBallot();
  }

  /**
   * Returns the calls that bring each register up to date with this proposer's ballot and proposal, and notes that they
   * are in progress. Each register has at most one call in progress.
   *
   * @param mayRestore Whether lost registers may be written. If false, they are only read.
   */
  startCalls(now: number, mayRestore = true): readonly RegisterCall[] {
    const newCalls: RegisterCall[] = [];
    for (const name of this.#registerNames) {
      const acceptor = this.#acceptors.get(name);
      if (acceptor === undefined) continue;
      const isCallInProgress = acceptor.callStartedAt !== null;
      if (isCallInProgress || now < acceptor.retryAt) continue;

      const { reading } = acceptor;
      const isWritable = reading !== null && (mayRestore || !reading.isLost);
      const write = isWritable ? this.#computeNextWrite(name, reading) : null;
      // A lost register is read repeatedly, because a rival may restore it.
      const needsRead = reading === null || reading.isLost;
      if (write === null && !needsRead) continue;

      acceptor.callStartedAt = now;
      newCalls.push({ type: 'call', acceptor: name, write });
    }
    return newCalls;
  }

  /** Applies the acceptor's rule to a reading. Returns null if the register need not, or must not, be written. */
  #computeNextWrite(name: string, reading: RegisterReading): RegisterWrite | null {
    const { register, version, isVote, isLost } = reading;
    const ballot = this.#ballot;
    const proposal = this.#proposal;
    if (ballot === null || this.#isFencedBy(register)) return null;

    const hasPromised = isVote && register.promised === ballot;
    const isUpToDate = hasPromised && (proposal === null || this.#hasAcceptedProposal(register));
    if (isUpToDate) return null;

    // A lost register is restored only after a quorum of the other registers has promised.
    if (isLost && !this.isPrepared) return null;

    // After the operator has replaced witnesses, a quorum of the former witnesses may not know the newest entries. The
    // proposal can then be out of date, and must not overwrite a later entry.
    const acceptedSequence = register.accepted?.entry.sequence ?? 0;
    if (proposal !== null && acceptedSequence > proposal.sequence) return null;

    const previouslyAccepted = isLost ? this.#findNewestAccepted() : register.accepted;
    return {
      register: {
        promised: ballot,
        accepted: proposal === null ? previouslyAccepted : { ballot, entry: proposal },
        restoration: this.lostRegisterNames.length > 0 ? ballot : register.restoration,
      },
      version,
      incarnation: reading.incarnation ?? this.#getFirstIncarnation(name),
    };
  }

  #getFirstIncarnation(name: string): string {
    return this.#firstIncarnations.get(name) ?? '';
  }

  /** Finds the accepted proposal with the highest sequence number. Among several, the highest ballot wins. */
  #findNewestAccepted(): Register['accepted'] {
    const proposals = this.#listAcceptors().flatMap(({ reading }) => reading?.register.accepted ?? []);
    proposals.sort((a, b) => {
      if (a.entry.sequence !== b.entry.sequence) return b.entry.sequence - a.entry.sequence;
      return a.ballot < b.ballot ? 1 : -1;
    });
    return proposals[0] ?? null;
  }

  /** Returns whether the register has promised a higher ballot than this proposer's ballot. */
  #isFencedBy({ promised }: Register): boolean {
    // mutation point: ledger-fencing
    return promised > (this.#ballot ?? '');
  }

  #hasAcceptedProposal({ accepted }: Register): boolean {
    return accepted?.ballot === this.#ballot && accepted.entry.hash === this.#proposal?.hash;
  }

  /** Returns whether a quorum of the registers has votes that satisfy the predicate. */
  #hasQuorumOfVotes(isMatch: (register: Register) => boolean): boolean {
    const voters = this.#listAcceptors().filter(
      ({ reading }) => reading?.isVote === true && isMatch(reading.register),
    );
    return voters.length >= getQuorumSize(this.#registerNames.length);
  }

  /** Lists the acceptors that decide the next entry. */
  #listAcceptors(): readonly AcceptorStatus[] {
    return this.#registerNames.flatMap((name) => this.#acceptors.get(name) ?? []);
  }
}

/** Returns the round of a ballot, which is the part before the decimal point. The empty ballot has the round 0. */
function parseRound(ballot: string): number {
  return Math.floor(Number(ballot));
}

function formatBallot(round: number, randomFraction: number): string {
  const roundDigits = String(round).padStart(BALLOT_PART_DIGITS, '0');
  // Removing the leading zero of the fraction leaves the decimal point and the digits after it.
  const randomSuffix = randomFraction.toFixed(BALLOT_PART_DIGITS).slice(1);
  return `${roundDigits}${randomSuffix}`;
}
