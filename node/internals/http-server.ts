/**
 * Contains the workarounds for the node's HTTP server that depend on undocumented parts of node:http. The tests in
 * http-server.test.ts fail if a new version of Node.js changes any of those parts.
 *
 * This folder keeps code that needs undocumented parts of Node.js apart from the rest of the node. Start with this
 * file, which is its only module.
 */
import { IncomingMessage, type Server } from 'node:http';
import type { Socket } from 'node:net';

/** This many chunks at the start of a body are passed on as they arrive. Most bodies consist of a single chunk. */
const PASS_THROUGH_CHUNK_COUNT = 8;

/**
 * Later chunks are joined into blocks of up to this size, because each Buffer takes about 200 bytes of memory in
 * addition to its content.
 */
const BLOCK_BYTES = 2_048;

/** The llhttp parser stops when one of its callbacks returns this value. */
const LLHTTP_ERROR_CODE = -1;

/** A buffer in which small chunks are collected. */
interface Block {
  readonly buffer: Buffer;
  usedBytes: number;
}

/**
 * A request that joins the small chunks of its body into larger blocks. Pass this class to `createServer` as the option
 * `IncomingMessage`.
 *
 * All limits on bodies count bytes, but a body that is sent in one-byte chunks takes 200 times its size in memory while
 * it waits to be read. Forty such clients made a node use more than 900 MiB. This class relies on the HTTP parser of
 * Node.js passing each chunk to `request.push`.
 */
export class CoalescingRequest extends IncomingMessage {
  receivedChunkCount = 0;
  /** Holds the chunks that have not been passed on yet. It is null if there are none. */
  pendingBlock: Block | null = null;
  /** This is a field and not a method, so that it still applies if Express replaces the request's prototype. */
  override push = pushCoalesced;
}

/**
 * Passes a chunk on to the readers of the request, or adds it to the pending block if it is small.
 *
 * @param chunk The next part of the body, or null at the end of the body.
 * @returns Whether the stream has room for more data, as for `Readable.push`.
 */
function pushCoalesced(this: CoalescingRequest, chunk: Buffer | null): boolean {
  this.receivedChunkCount += 1;

  const isEarlyChunk = this.receivedChunkCount <= PASS_THROUGH_CHUNK_COUNT;
  const shouldPassThrough = chunk === null || chunk.length >= BLOCK_BYTES || isEarlyChunk;
  if (shouldPassThrough) {
    flushPendingBlock(this);
    return IncomingMessage.prototype.push.call(this, chunk);
  }

  const pendingBytes = this.pendingBlock?.usedBytes ?? 0;
  const fitsInPendingBlock = pendingBytes + chunk.length <= BLOCK_BYTES;
  let hasRoomForMore = true;
  if (!fitsInPendingBlock) hasRoomForMore = flushPendingBlock(this);

  this.pendingBlock ??= { buffer: Buffer.alloc(BLOCK_BYTES), usedBytes: 0 };
  const copiedBytes = chunk.copy(this.pendingBlock.buffer, this.pendingBlock.usedBytes);
  this.pendingBlock.usedBytes += copiedBytes;
  return hasRoomForMore;
}

/** Passes the pending block on, if there is one, and returns whether the stream has room for more data. */
function flushPendingBlock(request: CoalescingRequest): boolean {
  const block = request.pendingBlock;
  if (block === null) return true;

  request.pendingBlock = null;
  return IncomingMessage.prototype.push.call(request, block.buffer.subarray(0, block.usedBytes));
}

/**
 * Closes a connection, and discards the requests that Node.js has read from the connection but has not parsed yet.
 *
 * After `destroy` alone, Node.js 26.0 still parses up to 3,000 pipelined requests, and keeps them until the end of the
 * current turn of the event loop. A thousand such connections exhaust the memory. The only way to prevent that is to
 * make the socket's undocumented `parser` fail. Node.js 26.15 no longer needs this.
 */
export function abortConnection(socket: Socket & { parser?: { onIncoming: () => number } | null }): void {
  if (socket.parser) socket.parser.onIncoming = () => LLHTTP_ERROR_CODE;
  socket.destroy();
}

/**
 * Makes the server respond to a client that closes its sending direction after its request, as `nc -N` does. By default
 * Node.js would close both directions, and the client could not know whether its write was applied.
 */
export function allowHalfClosedConnections(server: Server & { httpAllowHalfOpen?: boolean }): void {
  server.httpAllowHalfOpen = true;
}
