/**
 * The history of a run while it is being written. Each operation goes to the file and to the listeners and is then
 * forgotten, so a run of hours needs no more memory than one of seconds.
 */
import { createWriteStream } from 'node:fs';
import type { WriteStream } from 'node:fs';
import { once } from 'node:events';
import { MACHINE_TIME } from '../util/time.ts';
import type { Time } from '../util/time.ts';
import type { CallOutcome } from './call.ts';
import { TRUSTED_VALUES } from './op.ts';
import type { Op } from './op.ts';

/** A call whose invocation is recorded. */
export interface OpenCall {
  readonly invokedAt: number;
  /** Call it once. @param value JSON. @returns the time that is recorded */
  readonly complete: (outcome: CallOutcome, value?: unknown, error?: string) => number;
}

export class History {
  readonly #file: WriteStream | null;
  #time: Time = MACHINE_TIME;
  readonly #listeners: ((op: Op) => void)[] = [];
  #startedMonotonic = MACHINE_TIME.now();
  #startedEpoch = MACHINE_TIME.epochMs();
  /** by node: the processes without an open call, the longest idle first */
  readonly #idle = new Map<string | undefined, { readonly process: number; readonly since: number }[]>();
  #processes = 0;

  /** @param file null: lines go only to the listeners */
  constructor(file: string | null) {
    this.#file = file === null ? null : createWriteStream(file, { flags: 'wx' });
  }

  /** Switches to another clock; only before the first line. */
  useClock(time: Time): void {
    this.#time = time;
    this.#startedMonotonic = time.now();
    this.#startedEpoch = time.epochMs();
  }

  now(): number {
    return tenths(this.#time.now() - this.#startedMonotonic);
  }

  /** @param epochMs a time of the machine's clock, as a fault reports it */
  fromEpochMs(epochMs: number): number {
    return epochMs - this.#startedEpoch;
  }

  /** The inverse of `fromEpochMs`, in whole ms. */
  toEpochMs(at: number): number {
    return Math.round(at + this.#startedEpoch);
  }

  /** Calls the listener with every operation that is added from now on. */
  listen(listener: (op: Op) => void): void {
    this.#listeners.push(listener);
  }

  /** Records the invocation of a client, on a process that has no open call and has never ended with `info`. */
  invoke({ f, value, node }: Pick<Op, 'f' | 'value' | 'node'>, time: number = this.now()): OpenCall {
    const idle = this.#idle.get(node) ?? [];
    this.#idle.set(node, idle);
    const isFree = (idle[0]?.since ?? Infinity) < tenths(time);
    const process = (isFree ? idle.shift()?.process : undefined) ?? this.#processes++;
    return {
      invokedAt: this.add({ process, type: 'invoke', f, value, node }, time),
      complete: (type, output = null, error) => {
        const since = this.add({ process, type, f, value: output, node, error });
        if (type !== 'info') idle.push({ process, since });
        return since;
      },
    };
  }

  /** Records an event; clients use `invoke`. @returns the time that is recorded */
  add(untimed: Omit<Op, 'time'>, time: number = this.now()): number {
    const op = { ...untimed, time: tenths(time) };
    if (typeof op.value === 'object' && op.value !== null) TRUSTED_VALUES.add(op.value);
    for (const listener of this.#listeners) listener(op);
    this.#file?.write(`${JSON.stringify(op)}\n`);
    return op.time;
  }

  async close(): Promise<void> {
    if (this.#file === null || this.#file.closed) return;
    this.#file.end();
    await once(this.#file, 'close');
  }
}

function tenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}
