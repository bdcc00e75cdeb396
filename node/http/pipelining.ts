/**
 * Pipelined requests wait until the previous answer is sent, so that a read after a write sees it (RFC 9112, 9.3.2).
 * Node alone would handle them at once. A client that exceeds a limit is disconnected; the RFC tells it to retry.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { REQUEST_BYTES } from '../ports.ts';

/** Waiting requests of one connection; a guess. */
const WAITING_MAX = 256;
/** Memory of the waiting requests of all connections. Chosen for a container of 512 MB (ADR 77). */
const ALL_BYTES_MAX = 16 * 1_048_576;
/** Estimates: Node's objects for a header, and what Node reads of a body that nobody takes. */
const HEADER_BYTES = 64;
const BODY_BYTES_MAX = 131_072;

interface Queue {
  length: number;
  bytes: number;
}

export class Pipelining {
  readonly #queues = new WeakMap<Socket, Queue>();
  #bytes = 0;

  /** Calls `answer` when the earlier answers on this connection are sent; never if the connection closes first. */
  wait(request: IncomingMessage, response: ServerResponse, answer: () => void): void {
    const queue = this.#queueOf(request.socket);
    const bytes = memoryOf(request);
    if (queue.length >= WAITING_MAX || this.#bytes + bytes > ALL_BYTES_MAX) return disconnect(request.socket);
    this.#add(queue, 1, bytes);
    response.once('socket', (socket: Socket) => {
      if (socket.destroyed) return;
      this.#add(queue, -1, -bytes);
      answer();
    });
  }

  #queueOf(socket: Socket): Queue {
    const known = this.#queues.get(socket);
    if (known !== undefined) return known;
    const queue = { length: 0, bytes: 0 };
    this.#queues.set(socket, queue);
    socket.once('close', () => this.#add(queue, -queue.length, -queue.bytes));
    return queue;
  }

  #add(queue: Queue, requests: number, bytes: number): void {
    queue.length += requests;
    queue.bytes += bytes;
    this.#bytes += bytes;
  }
}

function memoryOf({ url = '', rawHeaders, headers }: IncomingMessage): number {
  const head = rawHeaders.reduce((sum, text) => sum + HEADER_BYTES + text.length, url.length);
  const body = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : Infinity;
  return REQUEST_BYTES + head + Math.min(body, BODY_BYTES_MAX);
}

/**
 * After `destroy`, Node still parses what it has read, up to 3,000 requests, and keeps them until the end of the turn.
 * Only its undocumented `parser` can stop that: -1 is llhttp's code for an error.
 */
function disconnect(socket: Socket & { parser?: { onIncoming: () => number } | null }): void {
  if (socket.parser) socket.parser.onIncoming = () => -1;
  socket.destroy();
}
