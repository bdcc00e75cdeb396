/**
 * Finds out whether clients have received large pages. The kernel buffers a megabyte even if the client reads nothing,
 * so a sent answer may still use memory. Only a closed connection proves that the memory is free. So each address gets
 * a few keep-alive connections for large pages. Its other connections close after such a page (ADR 60).
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** Smaller answers fit the buffer that every socket has anyway. */
const LARGE_BYTES = 65_536;
/** A guess: few clients read more listings at once. The kernel may hold 4 MiB for each. */
const KEPT_MAX = 8;

export class Receipts {
  readonly #kept = new Map<string, Set<Socket>>();

  /**
   * Call it before the answer is sent.
   *
   * @returns the object that emits `close` when the answer counts as received
   */
  of(response: ServerResponse, address: string, bytes: number): ServerResponse | Socket {
    const { socket } = response;
    if (socket === null || socket.destroyed || bytes < LARGE_BYTES || this.#keeps(socket, address))
      return response;
    response.setHeader('Connection', 'close');
    // Node would forget the socket once the kernel has the page. Now the client has to close it.
    socket.destroySoon = () => void socket.end();
    return socket;
  }

  #keeps(socket: Socket, address: string): boolean {
    const kept = this.#kept.get(address) ?? new Set();
    if (kept.has(socket)) return true;
    if (kept.size >= KEPT_MAX) return false;
    this.#kept.set(address, kept.add(socket));
    socket.once('close', () => {
      kept.delete(socket);
      if (kept.size === 0) this.#kept.delete(address);
    });
    return true;
  }
}

/** Ends a connection, and frees what the kernel holds for it. A graceful close would keep those buffers for minutes. */
export function cutOff(socket: Socket): void {
  // Node can reset neither a TLS socket nor one that is just sending its FIN.
  const canReset = !('encrypted' in socket) && socket.writableEnded === socket.writableFinished;
  if (canReset && !socket.destroyed) socket.resetAndDestroy();
  else socket.destroy();
}
