/**
 * One connection through a proxy: the dialling socket (near) and the one to the target (far). Each direction is a queue
 * that passes data, the close and a reset on in their order, as the conditions of the link allow.
 */
import { STATUS_CODES } from 'node:http';
import type net from 'node:net';
import type { Action, LinkCondition, Direction, Silence } from '../../core/link.ts';

export interface PipeModules {
  /** those in force; call `wake` after a change */
  readonly conditions: ReadonlySet<LinkCondition>;
  dial(): net.Socket;
  /** a silence has held back this many bytes */
  kept(bytes: number): void;
  delivered(direction: Direction, chunk: Buffer): void;
  /** both sockets are closed */
  ended(): void;
}

/** Bytes buffered per direction before the sender is paused; about the size of a socket buffer. */
const HELD_BYTES_MAX = 1_048_576;
/** What an entry of a queue costs beside its data. */
const ENTRY_BYTES = 256;
const REQUEST_BYTES_MAX = 8_192;
/** A rate is kept in this many steps a second. */
const RATE_STEPS = 20;
/** Without a pause, the receiver would read several slices at once. */
const SLICE_GAP_MS = 1;
/** How long a side may go on sending after the proxy has closed its connection. */
const LINGER_MS = 5_000;
/** How long it may stay silent without closing, as in Linux. */
const FIN_WAIT_MS = 60_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

type Said = Buffer | 'end' | 'reset';

/** What one side has sent and the other has not received yet. */
interface Lane {
  readonly direction: Direction;
  /** `at`: when it came */
  readonly queue: { readonly said: Said; readonly at: number }[];
  heldBytes: number;
  /** bytes that have passed under each condition with `closeAfter` */
  readonly passed: WeakMap<LinkCondition, number>;
  /** ends the current wait */
  wake: () => void;
}

export class Pipe {
  readonly #near: net.Socket;
  #far: net.Socket | null = null;
  readonly #modules: PipeModules;
  readonly #toTarget = laneTo('toTarget');
  readonly #toDialler = laneTo('toDialler');
  #silence: Silence | null = null;
  /** decided, but not done yet */
  readonly #due = new Map<LinkCondition, Action>();
  #requests = 0;
  /** nothing passes any more */
  #isOver = false;

  constructor(near: net.Socket, modules: PipeModules) {
    this.#near = near;
    this.#modules = modules;
    this.#listenTo(near, this.#toTarget);
  }

  get silent(): boolean {
    return this.#silence !== null;
  }

  connect(): void {
    try {
      this.#far = this.#modules.dial();
      this.#listenTo(this.#far, this.#toDialler);
    } catch {
      // The target does not run, so it has no address.
      this.reset();
    }
  }

  /** A silence can widen, but only ends as a whole. */
  silence(silence: Silence): void {
    this.#silence = this.#silence === null || this.#silence === silence ? silence : 'both';
  }

  resume(): void {
    if (this.#silence === null) return;
    this.#silence = null;
    // A kernel never completes a dial that was given up. Here that shows as a close, or as a half-close.
    if (this.#far === null && !this.#near.readable) return this.destroy();
    if (this.#far === null) this.connect();
    this.wake();
  }

  /** Data that waits looks at the conditions again. */
  wake(): void {
    this.#toTarget.wake();
    this.#toDialler.wake();
  }

  reset(): void {
    this.#end((socket) => {
      // Node cannot reset a socket that is sending its FIN. It would leak the handle, and spin for ever at exit.
      if (socket.writableEnded === socket.writableFinished && !socket.connecting) socket.resetAndDestroy();
      else socket.destroy();
    });
  }

  destroy(): void {
    this.#end((socket) => socket.destroy());
  }

  /** Both sides get what was written, and then a FIN. What they still send is read, or they would get a reset. */
  #close(): void {
    const deadline = performance.now() + LINGER_MS;
    this.#end((socket) => {
      socket.on('data', () => performance.now() > deadline && socket.destroy());
      socket.setTimeout(FIN_WAIT_MS, () => socket.destroy());
      socket.end().resume();
    });
  }

  #end(how: (socket: net.Socket) => void): void {
    this.#isOver = true;
    for (const socket of [this.#near, this.#far]) if (socket?.destroyed === false) how(socket);
    this.wake();
  }

  #listenTo(socket: net.Socket, lane: Lane): void {
    readOnAfterFailedWrite(socket);
    socket.on('data', (chunk: Buffer) => this.#hear(lane, chunk));
    socket.on('end', () => this.#hear(lane, 'end'));
    socket.on('error', () => this.#hear(lane, 'reset'));
    socket.on('close', () => {
      if (!this.#near.closed || this.#far?.closed === false) return;
      this.destroy();
      this.#modules.ended();
    });
  }

  #hear(lane: Lane, said: Said): void {
    if (this.#isOver) return;
    if (typeof said !== 'string' && !this.#mayPass(lane)) this.#modules.kept(said.length);
    if ((lane.heldBytes += said.length + ENTRY_BYTES) > HELD_BYTES_MAX) this.#sourceOf(lane)?.pause();
    if (lane.queue.push({ said, at: performance.now() }) === 1) void this.#pump(lane);
  }

  async #pump(lane: Lane): Promise<void> {
    for (let next = lane.queue[0]; next !== undefined; next = lane.queue[0]) {
      const [{ said, at }, jitter] = [next, 2 * Math.random() - 1];
      const counted = new Set<LinkCondition>();
      const due = (): number => {
        const delaying = this.#conditionsOf(lane).filter((one) => delayOf(one, said, 0) > 0);
        for (const one of delaying) if (!counted.has(one) && counted.add(one)) one.hit?.();
        return this.#mayPass(lane)
          ? delaying.reduce((sum, one) => sum + delayOf(one, said, jitter), at)
          : Infinity;
      };
      await this.#until(lane, due);
      if (typeof said !== 'string') await this.#intercept(lane, said);
      if (this.#isOver) return;
      if (said === 'reset') this.reset();
      else if (said === 'end') this.#sinkOf(lane)?.end();
      else await this.#send(lane, said, due);
      lane.queue.shift();
      if ((lane.heldBytes -= said.length + ENTRY_BYTES) <= HELD_BYTES_MAX) this.#sourceOf(lane)?.resume();
    }
  }

  /** Lets the conditions decide about a request, and performs the action that is due in this direction. */
  async #intercept(lane: Lane, chunk: Buffer): Promise<void> {
    const { conditions } = this.#modules;
    if (lane === this.#toTarget) {
      const index = this.#requests++;
      for (const condition of conditions) await this.#decide(condition, chunk, index);
    }
    for (const [condition, action] of this.#due) {
      if (action.at !== lane.direction || this.#isOver) continue;
      const now = performance.now();
      this.#due.delete(condition);
      if (!conditions.has(condition)) continue;
      condition.hit?.();
      if (action.do === 'halve') this.#sinkOf(lane)?.write(chunk.subarray(0, chunk.length >> 1));
      if (action.do === 'replace') this.#near.write(responseWith(action.status));
      if (action.do !== 'delay') this.#close();
      else await this.#until(lane, () => (conditions.has(condition) ? now + action.ms : 0));
    }
  }

  /** The request waits for the decision, unless the condition is lifted meanwhile. */
  async #decide(condition: LinkCondition, chunk: Buffer, index: number): Promise<void> {
    if (condition.decide === undefined || this.#due.has(condition) || this.#isOver) return;
    let isOpen = true;
    const request = { text: chunk.toString('utf8', 0, REQUEST_BYTES_MAX), bytes: chunk.length, index };
    void condition.decide(request).then((action) => {
      if (action !== null) this.#due.set(condition, action);
      isOpen = false;
      this.#toTarget.wake();
    });
    await this.#until(this.#toTarget, () =>
      isOpen && this.#modules.conditions.has(condition) ? Infinity : 0,
    );
  }

  /** @param due as in `#until`. A fault that comes in the middle of the chunk holds its rest */
  async #send(lane: Lane, chunk: Buffer, due: () => number): Promise<void> {
    const left = (one: LinkCondition): number => (one.closeAfter ?? Infinity) - (lane.passed.get(one) ?? 0);
    for (let from = 0; from < chunk.length && !this.#isOver;) {
      const sizes = this.#conditionsOf(lane).map((one) =>
        Math.min(one.slice ?? Infinity, Math.ceil((one.rate ?? Infinity) / RATE_STEPS), left(one)),
      );
      const [piece, now] = [chunk.subarray(from, from + Math.min(chunk.length, ...sizes)), performance.now()];
      const pauseOf = ({ rate = Infinity, slice = Infinity }: LinkCondition): number =>
        (1_000 * piece.length) / rate + (slice < chunk.length ? SLICE_GAP_MS : 0);
      await this.#until(lane, () =>
        Math.max(due(), now + Math.max(0, ...this.#conditionsOf(lane).map(pauseOf))),
      );
      const [sink, conditions] = [this.#sinkOf(lane), this.#conditionsOf(lane)];
      if (this.#isOver || sink?.writable !== true) return;
      for (const one of conditions) {
        lane.passed.set(one, (lane.passed.get(one) ?? 0) + piece.length);
        if (pauseOf(one) > 0 || left(one) <= 0) one.hit?.();
      }
      this.#modules.delivered(lane.direction, piece);
      await new Promise((resolve) => sink.write(piece, resolve));
      from += piece.length;
      if (conditions.some((one) => left(one) <= 0)) this.#close();
    }
  }

  /** @param due a time of `performance.now`; asked again after every change of the conditions */
  async #until(lane: Lane, due: () => number): Promise<void> {
    for (let ms = due() - performance.now(); ms > 0 && !this.#isOver; ms = due() - performance.now()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, Math.min(ms, TIMER_MS_MAX));
      lane.wake = resolve;
      await promise;
      clearTimeout(timer);
    }
  }

  #conditionsOf({ direction }: Lane): readonly LinkCondition[] {
    return [...this.#modules.conditions].filter(({ only = direction }) => only === direction);
  }

  #mayPass({ direction }: Lane): boolean {
    if (this.#silence === null) return true;
    return this.#silence !== 'both' && (this.#silence === 'dialler') === (direction === 'toTarget');
  }

  #sourceOf(lane: Lane): net.Socket | null {
    return lane === this.#toTarget ? this.#near : this.#far;
  }

  #sinkOf(lane: Lane): net.Socket | null {
    return lane === this.#toTarget ? this.#far : this.#near;
  }
}

/**
 * A server may answer an upload early, and close. Node would destroy the socket at the next write, with that answer
 * unread. So the error waits until all is read. `_write` is the hook of Node's streams for implementers.
 */
function readOnAfterFailedWrite(socket: net.Socket): void {
  const write = socket._write.bind(socket);
  let failure: Error | undefined;
  socket._write = (chunk, encoding, done) =>
    write(chunk, encoding, (error) => {
      failure ??= error ?? undefined;
      done(socket.readableEnded ? error : null);
    });
  socket.on('end', () => failure && socket.destroy(failure));
}

function laneTo(direction: Direction): Lane {
  return { direction, queue: [], heldBytes: 0, passed: new WeakMap(), wake: () => undefined };
}

/** @param jitter from -1 to 1 */
function delayOf(
  { latencyMs = 0, jitterMs = 0, slowCloseMs = 0 }: LinkCondition,
  said: Said,
  jitter: number,
): number {
  return Math.max(0, latencyMs + jitter * jitterMs) + (typeof said === 'string' ? slowCloseMs : 0);
}

function responseWith(status: number): string {
  return `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`;
}
