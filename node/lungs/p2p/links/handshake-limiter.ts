/**
 * Limits how many inbound libp2p connections run their handshake at the same time. Many simultaneous handshakes would
 * delay heartbeats and HTTP requests, and would all finish too late.
 *
 * A connection waits until one of a limited number of slots is free. The dialling peer keeps waiting too, because this
 * node has already sent it some bytes by then.
 *
 * Three rules prevent an unauthenticated client from blocking the slots:
 * - A slot is released after a timeout, even if its handshake has not ended.
 * - A connection gets no slot until it has sent data, which a real peer does at once. Until then it is called silent.
 * - When there are too many silent connections, old ones are closed.
 */
import type { Clock } from '../../../ports.ts';

export interface HandshakeLimiterDependencies {
  readonly clock: Clock;
  /** Returns the number of handshakes that may run at the same time, which is at least 1. */
  readonly getMaxConcurrency: () => number;
  /** Returns the time after which a slot is released even though its handshake has not finished. */
  readonly getSlotTimeoutMs: () => number;
  /** The maximum number of connections that have sent nothing yet. */
  readonly maxSilentConnections: number;
}

/** The part of an inbound connection that the limiter uses. The limiter tracks connections by object identity. */
export interface InboundConnection {
  readonly status: string;
  addEventListener(type: 'close', listener: () => void): void;
  abort(error: Error): void;
}

/** For each inbound connection, call `accept`, `acquireSlot` and `releaseSlot`, in this order. */
export class HandshakeLimiter {
  readonly #dependencies: HandshakeLimiterDependencies;
  /** Maps each connection that holds a slot to the function that cancels the slot's timeout. */
  readonly #running = new Map<InboundConnection, () => void>();
  /** Maps each connection that waits for a slot to the function that ends its wait. */
  readonly #waiting = new Map<InboundConnection, () => void>();
  /** The connections that have sent nothing yet, grouped by host, with the oldest connection first. */
  readonly #silentByHost = new Map<string, Set<InboundConnection>>();
  #silentCount = 0;

  constructor(dependencies: HandshakeLimiterDependencies) {
    this.#dependencies = dependencies;
  }

  get runningCount(): number {
    return this.#running.size;
  }

  /** Registers a newly accepted connection as silent. At the limit, an older silent connection is closed first. */
  accept(connection: InboundConnection, host: string): void {
    if (this.#silentCount >= this.#dependencies.maxSilentConnections) this.#evictSilentConnection();

    const hostConnections = this.#silentByHost.get(host) ?? new Set();
    hostConnections.add(connection);
    this.#silentByHost.set(host, hostConnections);
    this.#silentCount += 1;
    connection.addEventListener('close', () => this.#removeFromSilent(connection));
  }

  /**
   * Waits until the connection gets a slot for its handshake, or until the connection closes. Call this method once the
   * connection has sent data.
   */
  async acquireSlot(connection: InboundConnection): Promise<void> {
    this.#removeFromSilent(connection);
    if (connection.status !== 'open') return;
    connection.addEventListener('close', () => this.releaseSlot(connection));

    if (this.#running.size < this.#dependencies.getMaxConcurrency()) {
      this.#assignSlot(connection);
      return;
    }
    await new Promise<void>((resolve) => this.#waiting.set(connection, resolve));
  }

  /**
   * Releases the connection's slot, or ends its wait for a slot. Call this method when the handshake has succeeded or
   * failed, or when the connection has closed.
   */
  releaseSlot(connection: InboundConnection): void {
    const endWait = this.#waiting.get(connection);
    endWait?.();
    this.#waiting.delete(connection);

    const cancelTimeout = this.#running.get(connection);
    cancelTimeout?.();
    const hadSlot = this.#running.delete(connection);
    if (hadSlot) this.#assignFreeSlots();
  }

  /** Gives the free slots to the connections that have waited longest. */
  #assignFreeSlots(): void {
    for (const [connection, endWait] of this.#waiting) {
      if (this.#running.size >= this.#dependencies.getMaxConcurrency()) return;

      this.#waiting.delete(connection);
      this.#assignSlot(connection);
      endWait();
    }
  }

  #assignSlot(connection: InboundConnection): void {
    const { clock, getSlotTimeoutMs } = this.#dependencies;
    const cancelTimeout = clock.setTimer(getSlotTimeoutMs(), () => this.releaseSlot(connection));
    this.#running.set(connection, cancelTimeout);
  }

  /** Closes the oldest silent connection of the host that has the most silent connections. */
  #evictSilentConnection(): void {
    let largestGroup: ReadonlySet<InboundConnection> = new Set();
    for (const hostConnections of this.#silentByHost.values()) {
      if (hostConnections.size > largestGroup.size) largestGroup = hostConnections;
    }

    const [oldestConnection] = largestGroup;
    // Aborting the connection triggers its `close` listener, which removes it from the silent connections.
    oldestConnection?.abort(new Error('too many silent connections'));
  }

  #removeFromSilent(connection: InboundConnection): void {
    for (const [host, hostConnections] of this.#silentByHost) {
      const wasRemoved = hostConnections.delete(connection);
      if (!wasRemoved) continue;

      this.#silentCount -= 1;
      if (hostConnections.size === 0) this.#silentByHost.delete(host);
      return;
    }
  }
}
