/**
 * Measures the traffic of the HTTP transport for the node's metrics. The bytes are counted on the socket, so that they
 * include the HTTP headers, which make up most of a small request.
 *
 * A keep-alive socket carries only one request and its response at a time. All bytes since the previous count therefore
 * belong to the request that has just ended.
 */
import type { TrafficCounter, TrafficKind } from '../../ports.ts';

/** The total numbers of bytes that a socket has transferred. */
interface ByteCounters {
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/**
 * The counters of each socket as of its previous count. All instances of `SocketByteCounter` share this map, so that no
 * byte is counted twice.
 */
const previousCountersBySocket = new WeakMap<ByteCounters, ByteCounters>();

/** Reports the bytes that sockets have transferred, by direction and by kind of traffic. */
export class SocketByteCounter {
  readonly #reportBytes: TrafficCounter;

  constructor(reportBytes: TrafficCounter) {
    this.#reportBytes = reportBytes;
  }

  /** Reports the bytes that the socket has transferred since its previous count. Does nothing if there is no socket. */
  count(socket: ByteCounters | null | undefined, trafficKind: TrafficKind): void {
    if (socket === null || socket === undefined) return;

    const previous = previousCountersBySocket.get(socket) ?? { bytesRead: 0, bytesWritten: 0 };
    const current = { bytesRead: socket.bytesRead, bytesWritten: socket.bytesWritten };
    previousCountersBySocket.set(socket, current);

    const receivedBytes = current.bytesRead - previous.bytesRead;
    const sentBytes = current.bytesWritten - previous.bytesWritten;
    if (receivedBytes > 0) this.#reportBytes('in', trafficKind, receivedBytes);
    if (sentBytes > 0) this.#reportBytes('out', trafficKind, sentBytes);
  }
}
