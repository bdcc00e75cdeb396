/**
 * What the API's server needs from node:http beyond its documented interface. http-server.test.ts fails when Node
 * changes any of it.
 */
import { IncomingMessage, type Server } from 'node:http';
import type { Socket } from 'node:net';

/** The first chunks of a body are passed on as they arrive. Most bodies have one. */
const UNJOINED_CHUNKS = 8;
/** Later chunks are joined up to this size. A Buffer takes about 200 bytes beside its content. */
const BLOCK_BYTES = 2_048;

/**
 * A request that joins the tiny chunks of its body; for the option `IncomingMessage` of `createServer`.
 *
 * All limits on bodies count bytes, but a body in chunks of one byte takes 200 times its size while it waits unread.
 * Forty such clients took a node beyond 900 MiB. This relies on Node's parser handing each chunk to `request.push`.
 */
export class CoalescingRequest extends IncomingMessage {
  chunks = 0;
  block: { readonly bytes: Buffer; length: number } | null = null;
  /** A field and not a method, so that it works whichever prototype Express gives the request. */
  override push = pushJoined;
}

function pushJoined(this: CoalescingRequest, chunk: Buffer | null): boolean {
  this.chunks += 1;
  if (chunk === null || chunk.length >= BLOCK_BYTES || this.chunks <= UNJOINED_CHUNKS) {
    pushBlock(this);
    return IncomingMessage.prototype.push.call(this, chunk);
  }
  const wantsMore = (this.block?.length ?? 0) + chunk.length <= BLOCK_BYTES || pushBlock(this);
  this.block ??= { bytes: Buffer.alloc(BLOCK_BYTES), length: 0 };
  this.block.length += chunk.copy(this.block.bytes, this.block.length);
  return wantsMore;
}

function pushBlock(request: CoalescingRequest): boolean {
  const { block } = request;
  request.block = null;
  return (
    block === null || IncomingMessage.prototype.push.call(request, block.bytes.subarray(0, block.length))
  );
}

/**
 * Closes a connection, and drops the requests that Node has read from it but not parsed yet.
 *
 * After `destroy` alone, Node still parses up to 3,000 pipelined requests, and keeps them until the end of the turn. A
 * thousand such connections exhaust the memory. Only the socket's `parser` can stop that: -1 is llhttp's error code.
 */
export function abortConnection(socket: Socket & { parser?: { onIncoming: () => number } | null }): void {
  if (socket.parser) socket.parser.onIncoming = () => -1;
  socket.destroy();
}

/**
 * Lets a client that half-closes after its request (FIN after the body, as `nc -N` does) get its answer. Node would
 * close both directions, and the client could not know whether its write was applied.
 */
export function answerHalfClosed(server: Server & { httpAllowHalfOpen?: boolean }): void {
  server.httpAllowHalfOpen = true;
}
