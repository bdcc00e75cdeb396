/**
 * The classes of one server's requests and responses. They must be real subclasses. If a function calls its base, V8
 * reserves no room for the base's fields and turns each message into a dictionary: 47 µs a request instead of 32.
 */
import { IncomingMessage, ServerResponse } from 'node:http';

/** The first pieces of a body are passed on as they arrive. Most bodies have one. */
const UNJOINED_PIECES = 8;
/** Later pieces are joined up to this size. A Buffer takes about 200 bytes beside its content. */
const BLOCK_BYTES = 2_048;

interface JoiningRequest extends IncomingMessage {
  pieces: number;
  block: { readonly bytes: Buffer; length: number } | null;
}

export function requestClass(): typeof IncomingMessage {
  return class Request extends IncomingMessage implements JoiningRequest {
    pieces = 0;
    block = null;
    override push = pushJoined;
  };
}

export function responseClass(): typeof ServerResponse {
  return class Response<Request extends IncomingMessage> extends ServerResponse<Request> {};
}

/** All limits of bodies count bytes. Without this, a body in chunks of one byte would take 200 times its size. */
function pushJoined(this: JoiningRequest, piece: Buffer | null): boolean {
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

function pushBlock(request: JoiningRequest): boolean {
  const { block } = request;
  request.block = null;
  return (
    block === null || IncomingMessage.prototype.push.call(request, block.bytes.subarray(0, block.length))
  );
}
