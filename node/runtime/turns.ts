/**
 * How much of this thread other members may take. Bytes are a poor measure: a question of 40 bytes can ask for
 * megabytes of records, which takes 80 ms, and whoever asks need not read the answer. So each member has an account of
 * time. What it sends is charged to it, and once it has used up its share, its next messages wait.
 *
 * All members together have a share as well. When that is used up, the members that have used least go first. So even
 * many malicious members leave time for clients and honest members.
 *
 * Unread answers cost extra. A question of 40 bytes is cheap to send, and its answer has megabytes. So a member that
 * leaves answers unread gets only a small share until it reads them (ADR 50).
 *
 * The accounts count processor time, not elapsed time, so a member is charged no more on a busy machine than on an idle
 * one.
 */
import type { Clock } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import { Slices } from './slices.ts';

export interface TurnsOptions {
  /** One member's share of elapsed time. Default 0.5: sending a snapshot takes a third of the time. */
  readonly share: number;
  /** The same for all members together. Default 0.8, a guess: a fifth is enough for heartbeats and health. */
  readonly shareOfAll: number;
  /**
   * Processor time that may be used at once, ms. Default 2000: a whole snapshot of 200,000 records. A higher value lets
   * a member that floods this node delay the others for longer before it is throttled.
   */
  readonly burstMs: number;
  /**
   * The share of elapsed time for answers that a member does not read. Default 0.05: enough for a member whose
   * connections keep breaking.
   */
  readonly shareUntaken: number;
  /**
   * Time for all members in one turn of the event loop, ms. Default 20, plus 10 for the last piece. More would delay
   * heartbeats. Less would mean checking the clock and the sockets every few records.
   */
  readonly sliceMs: number;
  /**
   * Work on answers uses up `sliceMs` this many times as fast. Default 5, measured: a write takes several turns, so the
   * clients of a snapshot's donor waited up to 200 ms with 1 (ADR 81). Raising it slows snapshots from a busy node.
   */
  readonly answerWeight: number;
  /** Messages of one member that wait. Default 64: an honest member sends one or two at a time. */
  readonly waitingMax: number;
  /** Bytes of all messages that wait. Default 32 MiB: eight of the largest. */
  readonly waitingBytesMax: number;
  /** How long a message waits at most, ms. Default 2000: whoever asked has given up by then. */
  readonly waitingMsMax: number;
}

export const TURNS_DEFAULTS: TurnsOptions = {
  share: 0.5,
  shareOfAll: 0.8,
  burstMs: 2_000,
  shareUntaken: 0.05,
  sliceMs: 20,
  answerWeight: 5,
  waitingMax: 64,
  waitingBytesMax: 33_554_432,
  waitingMsMax: 2_000,
};

export interface Turn {
  /** size of the message, which is kept while it waits */
  readonly bytes: number;
  /** it needs an answer, so it waits while its sender owes time for unread answers */
  readonly isQuestion: boolean;
  readonly run: () => void;
  /** called instead when too many wait, or when it waited for too long */
  readonly refuse: () => void;
}

interface WaitingTurn extends Turn {
  readonly since: number;
}

/** Processor time that was earned and not used, in ms; below 0 it is owed. */
interface Account {
  left: number;
  at: number;
}

/** What an answer cost, in ms of processor time. */
export interface Bill {
  ms: number;
}

interface Member extends Account {
  readonly waiting: WaitingTurn[];
  /** for answers that were not taken yet */
  readonly untaken: Account;
  /** messages that are being read, or answers that are being written */
  underWay: number;
  /**
   * Total time used, in ms. A member that returns after a pause starts level with the others.
   *
   * @see Goyal, Vin, Cheng, "Start-time Fair Queueing", SIGCOMM 1996
   */
  used: number;
}

export class Turns {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly #usedMs: () => number;
  readonly #options: TurnsOptions;
  readonly #members = new Map<NodeId, Member>();
  readonly #all: Account;
  /** members that have waiting messages */
  readonly #waiting = new Set<Member>();
  #waitingBytes = 0;
  /** `used` of the member that was last served from the queue */
  #usedByLast = 0;
  /** when the next waiting message is due */
  #dueAt = Infinity;
  #cancel = (): void => undefined;
  #isNext = false;
  #isSpending = false;
  readonly #slices: Slices;

  /** @param usedMs processor time that this thread has used */
  constructor(
    clock: Pick<Clock, 'monotonicMs' | 'after'>,
    options: TurnsOptions,
    usedMs: () => number = threadMs,
    slices: Slices = new Slices(options.sliceMs),
  ) {
    this.#clock = clock;
    this.#options = options;
    this.#usedMs = usedMs;
    this.#slices = slices;
    this.#all = { left: options.burstMs, at: clock.monotonicMs() };
  }

  /** Handles a message at once, or when it is its sender's turn. */
  take(payer: NodeId, turn: Turn): void {
    const member = this.#memberOf(payer);
    this.#earn();
    if (member.waiting.length === 0 && this.#owedMs(member, turn) === 0 && !this.#slices.isOver)
      return turn.run();
    const { waitingMax, waitingBytesMax } = this.#options;
    if (member.waiting.length >= waitingMax || this.#waitingBytes + turn.bytes > waitingBytesMax)
      return turn.refuse();
    if (member.waiting.length === 0) member.used = Math.max(member.used, this.#usedByLast);
    member.waiting.push({ ...turn, since: this.#clock.monotonicMs() });
    this.#waiting.add(member);
    this.#waitingBytes += turn.bytes;
    this.#wake();
  }

  /**
   * Whether to look at a small message that cannot wait, a heartbeat for example. A member must owe a whole burst
   * before it is ignored: honest ones owe a fraction of that while they fetch a snapshot.
   */
  mayBeHeard(payer: NodeId): boolean {
    return this.#memberOf(payer).left > -this.#options.burstMs;
  }

  /**
   * Runs work and charges its time to a member. Nested calls are charged only once.
   *
   * @param payer null: this node requested the work, so nobody is charged
   * @param bill collects the cost of an answer, which is owed until the member reads it
   */
  spend<T>(payer: NodeId | null, work: () => T, bill: Bill | null = null): T {
    if (this.#isSpending) return work();
    this.#isSpending = true;
    const before = this.#usedMs();
    try {
      return work();
    } finally {
      this.#isSpending = false;
      const usedMs = this.#usedMs() - before;
      this.#slices.use(bill === null ? usedMs : usedMs * this.#options.answerWeight);
      if (payer !== null) this.#pay(payer, usedMs, bill);
    }
  }

  /** As `spend`, now or in a later turn of the event loop. Work runs in the order of the calls. */
  soon(payer: NodeId | null, work: () => void, bill: Bill | null = null): void {
    this.#soon(() => this.spend(payer, work, bill));
  }

  /** As `spend`, for long work: some pieces now, the others in later turns of the event loop. */
  inPieces<T>(
    payer: NodeId | null,
    pieces: CooperativeTask<T>,
    done: (result: T) => void,
    bill: Bill | null = null,
  ): void {
    const member = payer === null ? null : this.#memberOf(payer);
    if (member !== null) member.underWay += 1;
    const go = (): void => {
      let piece = this.spend(payer, () => pieces.next(), bill);
      while (piece.done !== true && !this.#slices.isOver)
        piece = this.spend(payer, () => pieces.next(), bill);
      if (piece.done !== true) return this.#slices.soon(go);
      if (member !== null) member.underWay -= 1;
      done(piece.value);
      if (this.#waiting.size > 0) this.#wake();
    };
    this.#soon(go);
  }

  /** The member has taken the answer. */
  taken(payer: NodeId, { ms }: Bill): void {
    const { untaken } = this.#memberOf(payer);
    untaken.left = Math.min(this.#options.burstMs, untaken.left + ms);
    if (this.#waiting.size > 0) this.#wake();
  }

  /** Charges what other threads do for a member. @param ms processor time */
  charge(payer: NodeId, ms: number): void {
    const member = this.#memberOf(payer);
    member.left -= ms;
    member.used += ms;
  }

  /** Running work is only charged when it ends, so any work that it triggers waits for a later turn. */
  #soon(run: () => void): void {
    if (this.#isSpending) this.#slices.later(run);
    else this.#slices.soon(run);
  }

  #pay(payer: NodeId, ms: number, bill: Bill | null): void {
    this.charge(payer, ms);
    this.#earn();
    this.#all.left -= ms;
    if (bill === null) return;
    bill.ms += ms;
    this.#memberOf(payer).untaken.left -= ms;
  }

  #memberOf(payer: NodeId): Member {
    const known = this.#members.get(payer);
    if (known !== undefined) {
      this.#earnOf(known);
      return known;
    }
    if (this.#members.size >= MEMBERS_MAX) this.#forgetIdle();
    const account = { left: this.#options.burstMs, at: this.#clock.monotonicMs() };
    const member = { ...account, waiting: [], untaken: { ...account }, underWay: 0, used: 0 };
    this.#members.set(payer, member);
    return member;
  }

  #earnOf(member: Member): void {
    this.#earnAt(member, this.#options.share);
    this.#earnAt(member.untaken, this.#options.shareUntaken);
  }

  /** How long this message has to wait, in ms. Infinity while other work for the member is under way. */
  #owedMs({ left, untaken, underWay }: Member, { isQuestion }: Turn): number {
    if (underWay > 0) return Infinity;
    const { share, shareOfAll, shareUntaken } = this.#options;
    const owed = (at: number, of: number): number => (at > 0 ? 0 : Math.max(1, -at / of));
    return Math.max(
      owed(left, share),
      owed(this.#all.left, shareOfAll),
      isQuestion ? owed(untaken.left, shareUntaken) : 0,
    );
  }

  #earn(): void {
    this.#earnAt(this.#all, this.#options.shareOfAll);
  }

  #earnAt(account: Account, share: number): void {
    const now = this.#clock.monotonicMs();
    account.left = Math.min(this.#options.burstMs, account.left + (now - account.at) * share);
    account.at = now;
  }

  /** Schedules the next run for when the first waiting member has paid off its debt. */
  #wake(): void {
    let owedMs = Infinity;
    for (const member of this.#waiting) {
      const [next] = member.waiting;
      if (next !== undefined) owedMs = Math.min(owedMs, this.#owedMs(member, next));
    }
    if (owedMs === 0) return this.#runSoon();
    const dueAt = this.#clock.monotonicMs() + owedMs;
    if (dueAt >= this.#dueAt) return;
    this.#cancel();
    this.#dueAt = dueAt;
    this.#cancel = this.#clock.after(owedMs, () => {
      this.#dueAt = Infinity;
      this.#runSoon();
    });
  }

  #runSoon(): void {
    if (this.#isNext) return;
    this.#isNext = true;
    this.#slices.soon(() => {
      this.#runWaiting();
      this.#isNext = false;
      if (this.#waiting.size > 0) this.#wake();
    });
  }

  /** The member that has used least goes first. */
  #runWaiting(): void {
    while (!this.#slices.isOver) {
      this.#earn();
      let next: Member | null = null;
      for (const member of this.#waiting) {
        this.#earnOf(member);
        const [turn] = member.waiting;
        if (turn !== undefined && this.#owedMs(member, turn) === 0 && member.used < (next?.used ?? Infinity))
          next = member;
      }
      const turn = next?.waiting.shift();
      if (next === null || turn === undefined) return;
      if (next.waiting.length === 0) this.#waiting.delete(next);
      this.#waitingBytes -= turn.bytes;
      this.#usedByLast = next.used;
      if (this.#clock.monotonicMs() - turn.since > this.#options.waitingMsMax) turn.refuse();
      else turn.run();
    }
  }

  /** Deletes the accounts of idle members that owe nothing. */
  #forgetIdle(): void {
    const { burstMs } = this.#options;
    for (const [payer, member] of this.#members) {
      this.#earnOf(member);
      const owes = Math.min(member.left, member.untaken.left) < burstMs;
      if (!owes && member.underWay + member.waiting.length === 0) this.#members.delete(payer);
    }
  }
}

/** At this many accounts, those of members that owe nothing are deleted. */
const MEMBERS_MAX = 1_024;

function threadMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}
