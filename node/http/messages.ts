/**
 * Joins tiny chunks of a request's body. All limits on bodies count bytes, but a body in chunks of one byte takes 200
 * times its size while it waits unread. Forty such clients took a node beyond 900 MiB.
 *
 * This relies on Node's parser handing each chunk to `request.push`, which is not documented.
 */
import { IncomingMessage } from 'node:http';

/** The first pieces of a body are passed on as they arrive. Most bodies have one. */
const UNJOINED_PIECES = 8;
/** Later pieces are joined up to this size. A Buffer takes about 200 bytes beside its content. */
const BLOCK_BYTES = 2_048;

/** For the option `IncomingMessage` of `createServer`. */
export class CoalescingRequest extends IncomingMessage {
  pieces = 0;
  block: { readonly bytes: Buffer; length: number } | null = null;
  /** A field and not a method, because Express replaces the prototype of each request. */
  override push = pushJoined;
}

function pushJoined(this: CoalescingRequest, piece: Buffer | null): boolean {
  this.pieces += 1;
  if (piece === null || piece.length >= BLOCK_BYTES || this.pieces <= UNJOINED_PIECES) {
    pushBlock(this);
    return IncomingMessage.prototype.push.call(this, piece);
  }
  const wantsMore = (this.block?.length ?? 0) + piece.length <= BLOCK_BYTES || pushBlock(this);
  this.block ??= { bytes: Buffer.alloc(BLOCK_BYTES), length: 0 };
  this.block.length += piece.copy(this.block.bytes, this.block.length);
  return wantsMore;
}

function pushBlock(request: CoalescingRequest): boolean {
  const { block } = request;
  request.block = null;
  return (
    block === null || IncomingMessage.prototype.push.call(request, block.bytes.subarray(0, block.length))
  );
}
