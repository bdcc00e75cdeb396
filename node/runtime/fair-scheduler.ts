/**
 * Shares the main thread fairly between the peers that send messages to this node (see ADR 43). intake.ts submits the
 * incoming messages to this scheduler. The scheduler measures processor time, because a message's size says little
 * about its cost: a request of 40 bytes can fetch megabytes of records, which takes 80 ms.
 *
 * Waiting messages are kept in bounded inboxes. The messages of one inbox are handled one at a time, in order. Each
 * message is handled by a task, which is a generator that yields every few milliseconds. The inbox that has used the
 * least processor time runs next, so a flood of messages delays only its sender.
 *
 * All inboxes together get one time slice in each turn (iteration) of the event loop. Heartbeats, timers and clients'
 * requests run between two slices.
 *
 * Each sender has three inboxes, one for each `QueueName`, which are scheduled separately. A request may wait for the
 * disk and a response may be large, and neither should delay the gossip that spreads new records.
 *
 * @see Goyal, Vin, Cheng, "Start-time Fair Queueing", SIGCOMM 1996
 * @see RFC 8290, which also drops messages from the longest queue
 */
import type { Clock } from '../ports.ts';

/** The limits on the inboxes and on their processor time. */
export interface FairSchedulerOptions {
  /**
   * The processor time for all inboxes in one turn of the event loop. The default is 20 ms. A running step of a task is
   * not interrupted, so it may overrun the slice by 10 ms. A longer slice would delay heartbeats, and a much shorter
   * slice slows down replication under load.
   */
  readonly sliceMs: number;
  /**
   * The maximum number of messages that wait in one inbox. The default of 256 is a guess, and holds several seconds of
   * an honest peer's gossip.
   */
  readonly maxMessagesPerInbox: number;
  /**
   * The maximum size of the waiting messages of all inboxes. Default 32 MiB, which is eight of the largest messages.
   */
  readonly maxWaitingBytes: number;
  /**
   * The maximum number of unfinished tasks for each `QueueName`, across all senders. This limits memory, because each
   * task may hold 4 MiB of records. The default of 16 is a guess.
   */
  readonly maxActiveTasks: number;
}

export const FAIR_SCHEDULER_DEFAULTS: FairSchedulerOptions = {
  sliceMs: 20,
  maxMessagesPerInbox: 256,
  maxWaitingBytes: 33_554_432,
  maxActiveTasks: 16,
};

/** The scheduler's sources of time. */
export interface FairSchedulerDependencies {
  readonly clock: Pick<Clock, 'getMonotonicMs'>;
  /** Returns the processor time that this thread has used so far. By default, the operating system's figure is used. */
  readonly readCpuMs?: () => number;
  /** Runs the callback in the next turn of the event loop. The default is `setImmediate`. */
  readonly scheduleNextTurn?: (callback: () => void) => void;
}

/**
 * Work that runs in short steps. A plain `yield` ends a step and lets other tasks run. Yielding a promise also pauses
 * the task's inbox until the promise resolves.
 */
export type Task<T = void> = Generator<void | Promise<void>, T, void>;

/** A task can raise its `weight` to end the time slice sooner. That leaves more time for clients' requests. */
export interface TaskCost {
  /** The factor by which the task's time counts against the time slice. It starts at 1, and the task may raise it. */
  weight: number;
}

/**
 * Selects one of a sender's three inboxes:
 *
 * - `gossip` holds batches of new records and acknowledgements.
 * - `questions` holds the sender's requests to this node.
 * - `replies` holds the sender's responses to this node's requests.
 */
export type QueueName = 'gossip' | 'questions' | 'replies';

/** A message for an inbox. The scheduler calls either `handle` or `drop`, exactly once. */
export interface InboxMessage {
  readonly queue: QueueName;
  readonly bytes: number;
  /** The message is dropped if it has waited longer than this. */
  readonly maxWaitMs: number;
  readonly handle: (cost: TaskCost) => Task;
  readonly drop: () => void;
}

/** A task that has started and has not finished. */
interface ActiveTask {
  readonly task: Task;
  readonly cost: TaskCost;
}

/** The messages of one sender in one queue. */
interface Inbox {
  /** The key of this inbox in `FairScheduler.#inboxes`. */
  readonly key: string;
  readonly queue: QueueName;
  readonly waitingMessages: { readonly message: InboxMessage; readonly expiresAtMs: number }[];
  waitingBytes: number;
  activeTask: ActiveTask | null;
  /** Whether the active task is waiting for a promise. */
  isPaused: boolean;
  /**
   * The processor time that the inbox has used. A new inbox starts at `#virtualTimeMs`, the level of the busy inboxes.
   * If it started at 0, it would be chosen every time until it had caught up with them.
   */
  usedCpuMs: number;
}

/** The processor time that was used in one turn of the event loop. */
interface TurnUsage {
  /** The weighted time of the inboxes' tasks. */
  taskMs: number;
  /** The time of the work that ran through `tryRunImmediately`. */
  urgentMs: number;
  /** The senders whose work ran through `tryRunImmediately`. */
  readonly urgentSenders: Set<string>;
}

/** Holds the inboxes of all peers, and decides which inbox runs next. */
export class FairScheduler {
  readonly #clock: FairSchedulerDependencies['clock'];
  readonly #readCpuMs: () => number;
  readonly #scheduleNextTurn: (callback: () => void) => void;
  readonly #options: FairSchedulerOptions;
  /** The inboxes that have work. An inbox is removed as soon as it is idle. */
  readonly #inboxes = new Map<string, Inbox>();
  #totalWaitingBytes = 0;
  readonly #activeTaskCounts: Record<QueueName, number> = { gossip: 0, questions: 0, replies: 0 };
  /**
   * The level of `usedCpuMs` that the busy inboxes have reached, which fair queueing calls the virtual time. It is the
   * value that the most recently run inbox had before its step.
   */
  #virtualTimeMs = 0;
  /** The usage in the current turn of the event loop, or null if nothing has run in this turn. */
  #turnUsage: TurnUsage | null = null;
  #isRunning = false;

  constructor(dependencies: FairSchedulerDependencies, options: FairSchedulerOptions) {
    this.#clock = dependencies.clock;
    this.#readCpuMs = dependencies.readCpuMs ?? readThreadCpuMs;
    this.#scheduleNextTurn = dependencies.scheduleNextTurn ?? setImmediate;
    this.#options = options;
  }

  /**
   * Adds a message to the sender's inbox. If the time slice is not used up, the message may be handled before this
   * method returns.
   */
  submit(sender: string, message: InboxMessage): void {
    const inbox = this.#getOrCreateInbox(sender, message.queue);
    if (inbox.waitingMessages.length >= this.#options.maxMessagesPerInbox) {
      message.drop();
      return;
    }

    const expiresAtMs = this.#clock.getMonotonicMs() + message.maxWaitMs;
    inbox.waitingMessages.push({ message, expiresAtMs });
    this.#addWaitingBytes(inbox, message.bytes);
    while (this.#totalWaitingBytes > this.#options.maxWaitingBytes) this.#dropFromLargestInbox();

    this.#runReadyTasks();
  }

  /**
   * Runs short work at once, ahead of the sender's inboxes. This is for messages that are useless when they are late.
   *
   * Such work has a budget of `sliceMs` in each turn of the event loop. Beyond that budget, each sender still gets one
   * call in the turn.
   *
   * @returns whether the work was run
   */
  tryRunImmediately(sender: string, work: () => void): boolean {
    const usage = this.#getOrStartTurnUsage();
    const isBudgetExhausted = usage.urgentMs >= this.#options.sliceMs;
    if (isBudgetExhausted && usage.urgentSenders.has(sender)) return false;

    usage.urgentSenders.add(sender);
    const cpuBeforeMs = this.#readCpuMs();
    work();
    usage.urgentMs += this.#readCpuMs() - cpuBeforeMs;
    return true;
  }

  #getOrCreateInbox(sender: string, queueName: QueueName): Inbox {
    const key = `${sender} ${queueName}`;
    const inbox = this.#inboxes.get(key) ?? {
      key,
      queue: queueName,
      waitingMessages: [],
      waitingBytes: 0,
      activeTask: null,
      isPaused: false,
      usedCpuMs: this.#virtualTimeMs,
    };
    this.#inboxes.set(key, inbox);
    return inbox;
  }

  #addWaitingBytes(inbox: Inbox, deltaBytes: number): void {
    inbox.waitingBytes += deltaBytes;
    this.#totalWaitingBytes += deltaBytes;
  }

  /** Drops the newest message of the inbox with the most bytes, so that a flood cannot displace other messages. */
  #dropFromLargestInbox(): void {
    const inboxes = [...this.#inboxes.values()];
    const largestInbox = inboxes.reduce((largest, inbox) =>
      inbox.waitingBytes > largest.waitingBytes ? inbox : largest,
    );

    const newestMessage = largestInbox.waitingMessages.pop()?.message;
    if (newestMessage !== undefined) this.#addWaitingBytes(largestInbox, -newestMessage.bytes);
    this.#removeIfIdle(largestInbox);
    newestMessage?.drop();
  }

  /** Runs steps of tasks until the time slice is used up or no inbox is ready. */
  #runReadyTasks(): void {
    // A running task may submit a message, which calls this method again.
    if (this.#isRunning) return;

    this.#isRunning = true;
    try {
      let inbox = this.#pickNextInbox();
      while (inbox !== null) {
        this.#runStep(inbox);
        inbox = this.#pickNextInbox();
      }
    } finally {
      this.#isRunning = false;
    }
  }

  /** Returns the ready inbox that has used the least time, or null if none is ready or the time slice is used up. */
  #pickNextInbox(): Inbox | null {
    const usedSliceMs = this.#turnUsage?.taskMs ?? 0;
    if (usedSliceMs >= this.#options.sliceMs) return null;

    let nextInbox: Inbox | null = null;
    for (const inbox of this.#inboxes.values()) {
      const canStartTask = this.#activeTaskCounts[inbox.queue] < this.#options.maxActiveTasks;
      const isReady = inbox.activeTask === null ? canStartTask : !inbox.isPaused;
      if (isReady && inbox.usedCpuMs < (nextInbox?.usedCpuMs ?? Infinity)) nextInbox = inbox;
    }
    return nextInbox;
  }

  /** Runs the inbox's task until its next `yield`, and charges the processor time to the inbox and to the slice. */
  #runStep(inbox: Inbox): void {
    const usage = this.#getOrStartTurnUsage();
    inbox.activeTask ??= this.#startNextTask(inbox);
    if (inbox.activeTask === null) {
      this.#removeIfIdle(inbox);
      return;
    }

    const { task, cost } = inbox.activeTask;
    this.#virtualTimeMs = Math.max(this.#virtualTimeMs, inbox.usedCpuMs);
    const cpuBeforeMs = this.#readCpuMs();
    const step = task.next();
    const stepCpuMs = this.#readCpuMs() - cpuBeforeMs;
    inbox.usedCpuMs += stepCpuMs;
    usage.taskMs += stepCpuMs * cost.weight;

    if (step.done === true) {
      inbox.activeTask = null;
      this.#activeTaskCounts[inbox.queue] -= 1;
      this.#removeIfIdle(inbox);
    } else if (step.value !== undefined) {
      void this.#pauseUntil(inbox, step.value);
    }
  }

  /** Takes the oldest message from the inbox and creates its task. Returns null if that message has expired. */
  #startNextTask(inbox: Inbox): ActiveTask | null {
    const oldestEntry = inbox.waitingMessages.shift();
    if (oldestEntry === undefined) return null;

    const { message, expiresAtMs } = oldestEntry;
    this.#addWaitingBytes(inbox, -message.bytes);
    if (this.#clock.getMonotonicMs() > expiresAtMs) {
      message.drop();
      return null;
    }

    this.#activeTaskCounts[inbox.queue] += 1;
    const cost = { weight: 1 };
    return { task: message.handle(cost), cost };
  }

  async #pauseUntil(inbox: Inbox, promise: Promise<void>): Promise<void> {
    inbox.isPaused = true;
    await promise;
    inbox.isPaused = false;

    // The inbox has fallen behind the others during its pause. Like a new inbox, it resumes level with them.
    inbox.usedCpuMs = Math.max(inbox.usedCpuMs, this.#virtualTimeMs);
    this.#runReadyTasks();
  }

  #removeIfIdle({ key, activeTask, waitingMessages }: Inbox): void {
    if (activeTask === null && waitingMessages.length === 0) this.#inboxes.delete(key);
  }

  /** Returns the usage of the current turn. The first call in a turn also schedules the next turn's time slice. */
  #getOrStartTurnUsage(): TurnUsage {
    if (this.#turnUsage !== null) return this.#turnUsage;

    this.#scheduleNextTurn(() => {
      this.#turnUsage = null;
      this.#runReadyTasks();
    });
    this.#turnUsage = { taskMs: 0, urgentMs: 0, urgentSenders: new Set() };
    return this.#turnUsage;
  }
}

/**
 * Wraps a callback-style operation in a task. `start` is called immediately, and the task returns the value that
 * `start` passes to its callback. The task pauses only if that value has not arrived yet.
 */
export function startCallbackTask<T>(start: (onResult: (value: T) => void) => void): Task<T> {
  const { promise, resolve } = Promise.withResolvers<void>();
  // The value is wrapped in an object, because the value itself may be null.
  let result: { readonly value: T } | null = null;
  start((value) => {
    result = { value };
    resolve();
  });

  function* waitForResult(): Task<T> {
    // The loop yields at most once, because the result is set before the promise resolves.
    for (;;) {
      if (result !== null) return result.value;
      yield promise;
    }
  }
  return waitForResult();
}

function readThreadCpuMs(): number {
  const { user: userMicroseconds, system: systemMicroseconds } = process.threadCpuUsage();
  return (userMicroseconds + systemMicroseconds) / 1_000;
}
