/**
 * Bounds what yamux buffers for one connection. Its windows protect us only from peers that follow the protocol.
 *
 * @see @chainsafe/libp2p-yamux, `muxer.ts`; @libp2p/utils, `abstract-stream-muxer.ts`
 */
import type { MakeMuxers, SecuredConnection } from './types.ts';

/**
 * Frames that may wait for the socket. Streams keep their data while the socket is full, so these are mostly window
 * updates. An honest peer causes a few thousand at most, and has then used up its windows.
 */
const WAITING_FRAMES_MAX = 32_768;

/** Bytes that may wait for the socket: the full windows of 128 streams. A peer can grant larger windows than ours. */
const WAITING_BYTES_MAX = 32 * 1_048_576;

export function withLimits(make: MakeMuxers): MakeMuxers {
  return (components) => {
    const muxers = make(components);
    const create = muxers.createStreamMuxer.bind(muxers);
    muxers.createStreamMuxer = (connection) => {
      limitBacklog(connection);
      return create(connection);
    };
    return muxers;
  };
}

/**
 * yamux answers pings, data and new streams even while the socket is full. Those frames wait in Noise's buffer. Noise
 * passes all of them on as one chunk whenever the socket has taken a chunk, so lower layers hold only a few such chunks.
 */
function limitBacklog(connection: SecuredConnection): void {
  const send = connection.send.bind(connection);
  let waitingFrames = 0;
  let isOverfull = false;
  connection.send = (frame) => {
    if (isOverfull) return false;
    const waitingBytes = connection.writeBufferLength;
    waitingFrames = waitingBytes === 0 ? 1 : waitingFrames + 1;
    isOverfull = waitingFrames > WAITING_FRAMES_MAX || waitingBytes + frame.byteLength > WAITING_BYTES_MAX;
    if (!isOverfull) return send(frame);
    // yamux does not expect its streams to close while it sends.
    queueMicrotask(() => connection.abort(new Error('the peer does not read')));
    return false;
  };
}
