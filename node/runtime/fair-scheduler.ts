/**
 * Shares the main thread between the peers that send messages (ADR 43). Bytes are a poor measure of a message: a
 * question of 40 bytes can ask for megabytes of records, which takes 80 ms. So the scheduler counts processor time.
 *
 * Each sender has a bounded inbox, whose messages are handled one at a time, in order. Handling a message is a task
 * that yields every few milliseconds. The inbox that has used the least time runs next, so a flood delays only its
 * sender. All inboxes together get one time slice in each turn of the event loop. Heartbeats, timers and clients run
 * between two slices.
 *
 * A question waits for the disk and a page takes long, so neither may hold up fresh records. An inbox therefore has
 * three lanes, which are scheduled separately.
 *
 * @see Goyal, Vin, Cheng, "Start-time Fair Queueing", SIGCOMM 1996; RFC 8290 drops from the longest queue too
 */
import type { Clock } from '../ports.ts';

/** The bounds of the inboxes, and their time. */
export interface FairSchedulerOptions {
  /**
   * Processor time for all inboxes in one turn of the event loop, ms. Default 20, plus 10 for the last piece. More
   * would delay heartbeats. With 4, nodes under batch writes took seconds to converge.
   */
  readonly sliceMs: number;
  /** Messages that may wait in one inbox. Default 256, a guess: seconds of an honest member's gossip. */
  readonly inboxMessagesMax: number;
  /** Bytes that may wait in all inboxes. Default 32 MiB: eight of the largest messages. */
  readonly waitingBytesMax: number;
  /**
   * Messages of one lane that are being handled at a time; each may hold 4 MiB of records. Default 16, a guess: as
   * many as the members of a full mesh.
   */
  readonly tasksMax: number;
}

export const FAIR_SCHEDULER_DEFAULTS: FairSchedulerOptions = {
  sliceMs: 20,
  inboxMessagesMax: 256,
  waitingBytesMax: 33_554_432,
  tasksMax: 16,
};

/** The scheduler's sources of time. */
export interface FairSchedulerModules {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** processor time that this thread has used, ms. Default: the system's figure */
  readonly cpuMs?: () => number;
  /** calls back in the next turn of the event loop. Default: `setImmediate` */
  readonly nextTurn?: (run: () => void) => void;
}

/** Work in pieces. `yield` lets others run. `yield promise` also pauses the inbox until the promise resolves. */
export type Task<T = void> = Generator<void | Promise<void>, T, void>;

/** A task may raise its `weight`. Its time then uses up the slice that many times as fast. */
export interface Cost {
  weight: number;
}

/** `gossip`: batches and acknowledgements. `questions`: what the sender asks. `replies`: what this node asked for. */
export type Lane = 'gossip' | 'questions' | 'replies';

/** An entry of an inbox. The scheduler calls either `handle` or `drop`, once. */
export interface Message {
  readonly lane: Lane;
  readonly bytes: number;
  /** it is dropped if it has waited longer, ms */
  readonly waitMsMax: number;
  readonly handle: (cost: Cost) => Task;
  readonly drop: () => void;
}

/** One lane of one sender. */
interface Inbox {
  readonly key: string;
  readonly lane: Lane;
  readonly waiting: { readonly message: Message; readonly expiresAt: number }[];
  waitingBytes: number;
  current: { readonly task: Task; readonly cost: Cost } | null;
  /** the current task waits for a promise */
  isPaused: boolean;
  /** processor time used, ms. It starts at `#virtualMs`, so a sender saves up nothing while it is idle */
  usedMs: number;
}

/** What one turn of the event loop has used, in ms of processor time. */
interface Turn {
  sliceMs: number;
  /** in `tryNow`, and by which senders */
  urgentMs: number;
  readonly urgent: Set<string>;
}

/** The inboxes of all peers, and the order in which they run. */
export class FairScheduler {
  readonly #clock: FairSchedulerModules['clock'];
  readonly #cpuMs: () => number;
  readonly #nextTurn: (run: () => void) => void;
  readonly #options: FairSchedulerOptions;
  /** only those that have work */
  readonly #inboxes = new Map<string, Inbox>();
  #waitingBytes = 0;
  readonly #tasks: Record<Lane, number> = { gossip: 0, questions: 0, replies: 0 };
  /** `usedMs` of the inbox that ran last, before it ran */
  #virtualMs = 0;
  /** null: nothing has run in this turn */
  #turn: Turn | null = null;
  #isRunning = false;

  constructor(modules: FairSchedulerModules, options: FairSchedulerOptions) {
    this.#clock = modules.clock;
    this.#cpuMs = modules.cpuMs ?? threadCpuMs;
    this.#nextTurn = modules.nextTurn ?? setImmediate;
    this.#options = options;
  }

  /** Adds a message to the sender's inbox. If the slice has time left, it may be handled before this returns. */
  submit(sender: string, message: Message): void {
    const inbox = this.#inboxOf(sender, message.lane);
    if (inbox.waiting.length >= this.#options.inboxMessagesMax) return message.drop();
    inbox.waiting.push({ message, expiresAt: this.#clock.monotonicMs() + message.waitMsMax });
    this.#count(inbox, message.bytes);
    while (this.#waitingBytes > this.#options.waitingBytesMax) this.#dropFromLongest();
    this.#run();
  }

  /**
   * Runs short work ahead of the sender's inbox, for a message that is useless when late.
   *
   * @returns false, without running it, when all such work has taken `sliceMs` in this turn and the sender has had some
   */
  tryNow(sender: string, work: () => void): boolean {
    const turn = this.#thisTurn();
    if (turn.urgentMs >= this.#options.sliceMs && turn.urgent.has(sender)) return false;
    turn.urgent.add(sender);
    const before = this.#cpuMs();
    work();
    turn.urgentMs += this.#cpuMs() - before;
    return true;
  }

  #inboxOf(sender: string, lane: Lane): Inbox {
    const key = `${sender} ${lane}`;
    const inbox = this.#inboxes.get(key) ?? {
      key,
      lane,
      waiting: [],
      waitingBytes: 0,
      current: null,
      isPaused: false,
      usedMs: this.#virtualMs,
    };
    this.#inboxes.set(key, inbox);
    return inbox;
  }

  #count(inbox: Inbox, bytes: number): void {
    inbox.waitingBytes += bytes;
    this.#waitingBytes += bytes;
  }

  /** Drops the newest message of the inbox with the most bytes, so that a flood cannot push out others' messages. */
  #dropFromLongest(): void {
    const longest = [...this.#inboxes.values()].reduce((a, b) => (b.waitingBytes > a.waitingBytes ? b : a));
    const { message } = longest.waiting.pop() ?? {};
    this.#count(longest, -(message?.bytes ?? 0));
    this.#forgetIfIdle(longest);
    message?.drop();
  }

  /** Runs pieces until the slice is used up or nothing is ready. */
  #run(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (let inbox = this.#next(); inbox !== null; inbox = this.#next()) this.#runPiece(inbox);
    } finally {
      this.#isRunning = false;
    }
  }

  #next(): Inbox | null {
    if ((this.#turn?.sliceMs ?? 0) >= this.#options.sliceMs) return null;
    let next: Inbox | null = null;
    for (const inbox of this.#inboxes.values()) {
      const mayBegin = this.#tasks[inbox.lane] < this.#options.tasksMax;
      const isReady = inbox.current === null ? mayBegin : !inbox.isPaused;
      if (isReady && inbox.usedMs < (next?.usedMs ?? Infinity)) next = inbox;
    }
    return next;
  }

  #runPiece(inbox: Inbox): void {
    const turn = this.#thisTurn();
    const current = (inbox.current ??= this.#begin(inbox));
    if (current === null) return this.#forgetIfIdle(inbox);
    this.#virtualMs = Math.max(this.#virtualMs, inbox.usedMs);
    const before = this.#cpuMs();
    const piece = current.task.next();
    const usedMs = this.#cpuMs() - before;
    inbox.usedMs += usedMs;
    turn.sliceMs += usedMs * current.cost.weight;
    if (piece.done === true) {
      inbox.current = null;
      this.#tasks[inbox.lane] -= 1;
      this.#forgetIfIdle(inbox);
    } else if (piece.value !== undefined) void this.#pause(inbox, piece.value);
  }

  /** @returns the task of the oldest message; null: that message has expired */
  #begin(inbox: Inbox): Inbox['current'] {
    const oldest = inbox.waiting.shift();
    if (oldest === undefined) return null;
    const { message, expiresAt } = oldest;
    this.#count(inbox, -message.bytes);
    if (this.#clock.monotonicMs() > expiresAt) {
      message.drop();
      return null;
    }
    this.#tasks[inbox.lane] += 1;
    const cost = { weight: 1 };
    return { task: message.handle(cost), cost };
  }

  async #pause(inbox: Inbox, until: Promise<void>): Promise<void> {
    inbox.isPaused = true;
    await until;
    inbox.isPaused = false;
    inbox.usedMs = Math.max(inbox.usedMs, this.#virtualMs);
    this.#run();
  }

  #forgetIfIdle({ key, current, waiting }: Inbox): void {
    if (current === null && waiting.length === 0) this.#inboxes.delete(key);
  }

  /** The account of this turn. Opening it arranges the next slice. */
  #thisTurn(): Turn {
    if (this.#turn !== null) return this.#turn;
    this.#nextTurn(() => {
      this.#turn = null;
      this.#run();
    });
    this.#turn = { sliceMs: 0, urgentMs: 0, urgent: new Set() };
    return this.#turn;
  }
}

/**
 * Calls `start` now. The returned task gives the value that `start` passes to its callback, and pauses only if that
 * has not happened yet.
 */
export function future<T>(start: (done: (value: T) => void) => void): Task<T> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let result: { readonly value: T } | null = null;
  start((value) => {
    result = { value };
    resolve();
  });
  function* wait(): Task<T> {
    for (;;) {
      if (result !== null) return result.value;
      yield promise;
    }
  }
  return wait();
}

function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}
