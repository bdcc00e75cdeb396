/**
 * Limits how many inbound connections do their handshake at once. Twenty handshakes in one turn of the event loop would
 * delay heartbeats and HTTP, and all of them would finish too late. A waiting connection has already received the
 * private network's nonce, so its dialler knows to be patient.
 *
 * A turn ends with the handshake or after a time limit, so a stranger cannot block others for long. A connection gets
 * no turn until it has sent its `greeting`, because the dialler always sends first. When too many connections stay
 * silent, old ones are closed.
 */
import type { Clock } from '../../../ports.ts';

export interface HandshakeLimiterModules {
  readonly clock: Clock;
  /** at least 1 */
  readonly atOnce: () => number;
  /** ms after which a turn ends without a handshake */
  readonly turnMs: () => number;
  /** limit on connections that have sent nothing yet */
  readonly silentMax: number;
}

/** An inbound connection, as far as this file needs it. The object itself is the key. */
export interface InboundConnection {
  readonly status: string;
  addEventListener(type: 'close', listener: () => void): void;
  abort(error: Error): void;
}

/** Each inbound connection passes `accept`, `enter` and `leave`, in this order. */
export class HandshakeLimiter {
  readonly #modules: HandshakeLimiterModules;
  /** each admitted connection, with the function that cancels its time limit */
  readonly #running = new Map<InboundConnection, () => void>();
  readonly #waiting = new Map<InboundConnection, () => void>();
  /** connections that have sent nothing yet, by host, oldest first */
  readonly #silent = new Map<string, Set<InboundConnection>>();
  #silentCount = 0;

  constructor(modules: HandshakeLimiterModules) {
    this.#modules = modules;
  }

  get underWay(): number {
    return this.#running.size;
  }

  /** A connection was accepted. If too many are silent, the oldest one of the host with the most is closed. */
  accept(connection: InboundConnection, host: string): void {
    if (this.#silentCount >= this.#modules.silentMax) {
      let most: ReadonlySet<InboundConnection> = new Set();
      for (const ofHost of this.#silent.values()) if (ofHost.size > most.size) most = ofHost;
      const [oldest] = most;
      oldest?.abort(new Error('too many silent connections'));
    }
    const ofHost = this.#silent.get(host) ?? new Set();
    this.#silent.set(host, ofHost.add(connection));
    this.#silentCount += 1;
    connection.addEventListener('close', () => this.#heard(connection));
  }

  /** Call it when the connection has sent data. Resolves when its turn comes, or when it closes. */
  async enter(connection: InboundConnection): Promise<void> {
    this.#heard(connection);
    if (connection.status !== 'open') return;
    connection.addEventListener('close', () => this.leave(connection));
    if (this.#running.size < this.#modules.atOnce()) return this.#begin(connection);
    await new Promise<void>((resolve) => this.#waiting.set(connection, resolve));
  }

  /** The handshake has succeeded or failed, or the connection closed. */
  leave(connection: InboundConnection): void {
    this.#waiting.get(connection)?.();
    this.#waiting.delete(connection);
    this.#running.get(connection)?.();
    if (!this.#running.delete(connection)) return;
    for (const [next, go] of this.#waiting) {
      if (this.#running.size >= this.#modules.atOnce()) return;
      this.#waiting.delete(next);
      this.#begin(next);
      go();
    }
  }

  #heard(connection: InboundConnection): void {
    for (const [host, ofHost] of this.#silent) {
      if (!ofHost.delete(connection)) continue;
      this.#silentCount -= 1;
      if (ofHost.size === 0) this.#silent.delete(host);
      return;
    }
  }

  #begin(connection: InboundConnection): void {
    const { clock, turnMs } = this.#modules;
    this.#running.set(
      connection,
      clock.after(turnMs(), () => this.leave(connection)),
    );
  }
}
