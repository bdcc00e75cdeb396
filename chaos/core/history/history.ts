/**
 * Records the history of a run: the calls of clients, the faults, and the observations of the lab. Each operation is
 * passed to the listeners and written to a file, but is not kept in memory. A run of several hours therefore needs no
 * more memory than a run of a few seconds.
 *
 * This folder defines the format of a history. Read ./op.ts next for a single operation, ./call.ts for the calls of
 * clients, and ./events.ts for the events of the lab.
 */
import { createWriteStream } from 'node:fs';
import type { WriteStream } from 'node:fs';
import { once } from 'node:events';
import { MACHINE_TIME } from '../util/time.ts';
import type { Time } from '../util/time.ts';
import type { CallOutcome } from './call.ts';
import { TRUSTED_VALUES } from './op.ts';
import type { Op } from './op.ts';

/** A client's call whose invocation has been recorded, but whose completion has not. */
export interface OpenCall {
  readonly invokedAt: number;
  /**
   * Records the completion. Call this function only once.
   *
   * @param value the output of the call, which must be serialisable as JSON
   * @returns the recorded time of the completion
   */
  readonly complete: (outcome: CallOutcome, value?: unknown, error?: string) => number;
}

/** A client whose last call has ended with a known outcome, so that its number can be used for another call. */
interface IdleClient {
  readonly process: number;
  readonly idleSince: number;
}

/**
 * The history of a run that is in progress. A time "on the history's clock" is in ms since the run began. A history
 * identifies each client by a number, which it calls `process`.
 */
export class History {
  readonly #file: WriteStream | null;
  #clock: Time = MACHINE_TIME;
  readonly #listeners: ((op: Op) => void)[] = [];
  #startMonotonicMs = MACHINE_TIME.now();
  #startEpochMs = MACHINE_TIME.getEpochMs();
  /** Each list begins with the client that has been idle for the longest time. */
  readonly #idleClientsByNode = new Map<string | undefined, IdleClient[]>();
  #clientCount = 0;

  /** @param file the path of the file to create, or null to pass the operations only to the listeners */
  constructor(file: string | null) {
    this.#file = file === null ? null : createWriteStream(file, { flags: 'wx' });
  }

  /** Switches to another clock, such as the simulator's, and restarts at time 0. Call this only as a run starts. */
  useClock(clock: Time): void {
    this.#clock = clock;
    this.#startMonotonicMs = clock.now();
    this.#startEpochMs = clock.getEpochMs();
  }

  /** Returns the current time on the history's clock, rounded to 0.1 ms. */
  now(): number {
    return roundToTenths(this.#clock.now() - this.#startMonotonicMs);
  }

  /** Converts ms since the Unix epoch, which is how faults report their times, to a time on the history's clock. */
  fromEpochMs(epochMs: number): number {
    return epochMs - this.#startEpochMs;
  }

  /** Converts a time on the history's clock to whole ms since the Unix epoch. */
  toEpochMs(time: number): number {
    return Math.round(time + this.#startEpochMs);
  }

  /** Calls the listener with every operation that is added from now on. */
  addListener(listener: (op: Op) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Records the invocation of a call. The history chooses the number of the client that makes the call. As in Jepsen's
   * histories, `f` is the name of the called function, and `value` is its input.
   */
  invoke({ f, value, node }: Pick<Op, 'f' | 'value' | 'node'>, time: number = this.now()): OpenCall {
    const idleClients = this.#idleClientsByNode.get(node) ?? [];
    this.#idleClientsByNode.set(node, idleClients);
    const process = this.#allocateClient(idleClients, time);

    return {
      invokedAt: this.add({ process, type: 'invoke', f, value, node }, time),
      complete: (outcome, output = null, error) => {
        const completedAt = this.add({ process, type: outcome, f, value: output, node, error });
        // `info` means that the outcome is unknown. Such a call may still take effect later, so its client never makes
        // another call.
        if (outcome !== 'info') idleClients.push({ process, idleSince: completedAt });
        return completedAt;
      },
    };
  }

  /**
   * Records an event. To record the call of a client, use `invoke` instead.
   *
   * @returns the recorded time, which is rounded to 0.1 ms
   */
  add(opWithoutTime: Omit<Op, 'time'>, time: number = this.now()): number {
    const op = { ...opWithoutTime, time: roundToTenths(time) };
    // This process created the value, so checkers need not validate it as they would a value from a file.
    if (typeof op.value === 'object' && op.value !== null) TRUSTED_VALUES.add(op.value);

    for (const listener of this.#listeners) listener(op);
    this.#file?.write(`${JSON.stringify(op)}\n`);
    return op.time;
  }

  /** Writes the remaining operations and closes the file. */
  async close(): Promise<void> {
    if (this.#file === null || this.#file.closed) return;
    this.#file.end();
    await once(this.#file, 'close');
  }

  /** Returns the number of a client that became idle before this time, or a new number if there is no such client. */
  #allocateClient(idleClients: IdleClient[], time: number): number {
    const longestIdleClient = idleClients[0];
    if (longestIdleClient !== undefined && longestIdleClient.idleSince < roundToTenths(time)) {
      idleClients.shift();
      return longestIdleClient.process;
    }

    const newClientNumber = this.#clientCount;
    this.#clientCount += 1;
    return newClientNumber;
  }
}

function roundToTenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}
