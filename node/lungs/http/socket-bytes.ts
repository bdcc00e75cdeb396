/**
 * Counts the bytes of each HTTP exchange on its socket, headers included, because a poll consists mostly of headers. A
 * kept-alive socket carries one exchange at a time, so the bytes since the last count belong to the exchange that just
 * ended.
 */
import type { CountBytes, TrafficKind } from '../../ports.ts';

/** The counters of a socket. */
interface Counted {
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/** Shared, so that two counters of one socket count each byte once. */
const seen = new WeakMap<Counted, { readonly read: number; readonly written: number }>();

/** Reports the bytes of sockets by kind of traffic. */
export class SocketBytes {
  readonly #count: CountBytes;

  constructor(count: CountBytes) {
    this.#count = count;
  }

  /** Counts the bytes since the last call with this socket. */
  count(socket: Counted | null | undefined, kind: TrafficKind): void {
    if (socket === null || socket === undefined) return;
    const before = seen.get(socket) ?? { read: 0, written: 0 };
    const now = { read: socket.bytesRead, written: socket.bytesWritten };
    seen.set(socket, now);
    if (now.read > before.read) this.#count('in', kind, now.read - before.read);
    if (now.written > before.written) this.#count('out', kind, now.written - before.written);
  }
}
