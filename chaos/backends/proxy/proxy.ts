/**
 * One directed link as a TCP proxy. It runs in the lab, for links from a test or between processes, and in side
 * containers (./proxy-program.ts). Several conditions may apply at once, and their effects combine. A `silence`
 * imitates a firewall's drop where there is none:
 *
 *   silence     nothing is passed on and no close either; what was sent is kept, as the sender's kernel would keep it
 *   new ones    are accepted (a userspace listener cannot help it) and then hear nothing, so that dialling times out
 *   healed      new connections pass at once. Old ones stay silent for about as long as the cut lasted, since TCP's
 *               back-off doubles its pause (measured: silent for 24 s after 30 s). Then they deliver or close
 */
import net from 'node:net';
import { once } from 'node:events';
import type { LinkCondition, Direction, Silence } from '../../core/link.ts';
import { Pipe } from './pipe.ts';

/** What happened because of conditions, since the link was made. */
export interface ProxyCounts {
  /** chunks and bytes that were kept back */
  readonly chunks: number;
  readonly bytes: number;
  /** new connections that were accepted but left silent */
  readonly dials: number;
  /** connections that were reset */
  readonly resets: number;
}

export class TcpProxy {
  readonly #target: (near: net.Socket) => net.TcpNetConnectOpts;
  readonly #server = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
    this.accept(socket),
  );
  readonly #pipes = new Set<Pipe>();
  readonly #conditions = new Set<LinkCondition>();
  /** when the link went silent in one or both directions; null: it is not silent */
  #silentAt: number | null = null;
  #counts = { chunks: 0, bytes: 0, dials: 0, resets: 0 };
  #timers = new Set<NodeJS.Timeout>();
  readonly #taps = new Set<{ readonly direction: Direction; readonly chunks: Buffer[] }>();
  #port = 0;
  #isUsed = false;

  /** @param target called for every connection: a restarted node may listen elsewhere. If it throws, that is a reset */
  constructor(target: (near: net.Socket) => net.TcpNetConnectOpts) {
    this.#target = target;
  }

  /** @param port default: a free one. @returns the port on 127.0.0.1 */
  async listen(port = 0): Promise<number> {
    this.#server.listen(port, '127.0.0.1');
    await once(this.#server, 'listening');
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('the proxy has no port');
    this.#port = address.port;
    return this.#port;
  }

  get port(): number {
    return this.#port;
  }

  /** Whether anybody has dialled it. */
  get isUsed(): boolean {
    return this.#isUsed;
  }

  get counts(): ProxyCounts {
    return { ...this.#counts };
  }

  get conditions(): readonly LinkCondition[] {
    return [...this.#conditions];
  }

  /** Records what is delivered in one direction. @returns a function that ends the recording, and returns it */
  tap(direction: Direction): () => Buffer {
    const tap = { direction, chunks: [] };
    this.#taps.add(tap);
    return () => {
      this.#taps.delete(tap);
      return Buffer.concat(tap.chunks);
    };
  }

  impose(condition: LinkCondition): void {
    if (condition.fresh === true) for (const pipe of this.#pipes) pipe.destroy();
    this.#conditions.add(condition);
    this.#apply();
  }

  lift(condition: LinkCondition): void {
    if (this.#conditions.delete(condition)) this.#apply();
  }

  async close(): Promise<void> {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
    for (const pipe of this.#pipes) pipe.destroy();
    if (!this.#server.listening) return;
    this.#server.close();
    await once(this.#server, 'close');
  }

  #apply(): void {
    for (const pipe of this.#pipes) if (!this.#resets(pipe)) pipe.wake();
    const silence = silenceOf(this.#conditions);
    if (silence !== null) {
      this.#silentAt ??= performance.now();
      for (const pipe of this.#pipes) pipe.silence(silence);
    } else if (this.#silentAt !== null) {
      this.#endSilence(performance.now() - this.#silentAt);
      this.#silentAt = null;
    }
  }

  #endSilence(silentMs: number): void {
    const old = [...this.#pipes].filter((pipe) => pipe.silent);
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      if (this.#silentAt === null) for (const pipe of old) pipe.resume();
    }, silentMs);
    timer.unref();
    this.#timers.add(timer);
  }

  /** @returns whether a condition has reset it */
  #resets(pipe: Pipe): boolean {
    const resetting = [...this.#conditions].filter(({ reset }) => reset);
    if (resetting.length === 0) return false;
    for (const { hit } of resetting) hit?.();
    this.#counts.resets += 1;
    this.#pipes.delete(pipe);
    pipe.reset();
    return true;
  }

  /** Takes a connection, which must allow half-closes. Any silence hits it fully: a handshake goes both ways. */
  accept(near: net.Socket): void {
    this.#isUsed = true;
    const pipe = new Pipe(near, {
      conditions: this.#conditions,
      dial: () => net.connect({ ...this.#target(near), noDelay: true, allowHalfOpen: true }),
      kept: (bytes) => {
        this.#counts.chunks += 1;
        this.#counts.bytes += bytes;
      },
      delivered: (direction, chunk) => {
        for (const tap of this.#taps) if (tap.direction === direction) tap.chunks.push(chunk);
      },
      ended: () => this.#pipes.delete(pipe),
    });
    this.#pipes.add(pipe);
    if (this.#resets(pipe)) return;
    if (this.#silentAt !== null) {
      this.#counts.dials += 1;
      pipe.silence('both');
    } else {
      pipe.connect();
    }
  }
}

function silenceOf(conditions: Iterable<LinkCondition>): Silence | null {
  const silences = new Set([...conditions].flatMap(({ silence }) => silence ?? []));
  const [one = null] = silences;
  return silences.size > 1 ? 'both' : one;
}
