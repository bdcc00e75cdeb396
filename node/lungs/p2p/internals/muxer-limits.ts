/**
 * Bounds the memory and the work of yamux for one connection. Its windows protect us only from honest peers.
 *
 * @see @chainsafe/libp2p-yamux, `muxer.ts`; @libp2p/utils, `abstract-stream-muxer.ts`
 */
import { FrameError } from '../../../errors.ts';
import type { Clock } from '../../../ports.ts';
import { guardNegotiation, type MuxedStream } from './negotiation.ts';
import { withFewerWindowUpdates } from './packet-cost.ts';
import type { MakeMuxers, Muxer, SecuredConnection } from '../libp2p/types.ts';

/** The receive window of a stream: yamux's initial one. yamux would grow it only after a ping, and we send none. */
export const WINDOW_BYTES = 262_144;
/** Open streams of the peer; yamux resets further ones. It searches them for each frame. Nodes need under 100. */
export const INBOUND_STREAMS_MAX = 256;
const HEADER_BYTES = 12;
/** The flag of a frame that opens a stream. A ping has it too, and counts the same. */
const SYN = 1;

/**
 * Frames that may wait for the socket. Streams keep their data while the socket is full, so these are mostly window
 * updates. An honest peer causes a few thousand at most, and has then used up its windows.
 */
const WAITING_FRAMES_MAX = 32_768;

/** Bytes that may wait for the socket: the full windows of 128 streams. A peer can grant larger windows than ours. */
const WAITING_BYTES_MAX = 32 * 1_048_576;

/** Bytes that all streams together may hold without a reader: eight of the largest questions. */
const UNREAD_BYTES_MAX = 32 * 1_048_576;

/** 20,000 frames a second. A guess: a commit causes only a few frames. Lowering it gives a flood more of the thread. */
const FRAME_MS = 0.05;
/** 500 streams a second. A guess: each exchange takes one, while gossip, beats and acknowledgements reuse theirs. */
const STREAM_MS = 2;
/** How far a peer may get ahead. */
const BURST_MS = 2_000;

/** The private members of yamux's muxer that the limits need. */
interface Yamux extends Muxer {
  readonly decoder: { readonly buffer: { readonly byteLength: number } };
  /** handles one packet; an error closes the connection */
  onData(packet: unknown): void;
  handleFrame(frame: { readonly header: { readonly flag: number } }): void;
  onCreateStream(options: unknown): MuxedStream;
  onRemoteStream(stream: MuxedStream): void;
}

/** Wraps yamux's factory. A peer that exceeds a bound loses its connection; one that exceeds a rate is slowed down. */
export function withLimits(make: MakeMuxers, clock: Clock): MakeMuxers {
  return (components) => {
    const muxers = make(components);
    const create = muxers.createStreamMuxer.bind(muxers);
    muxers.createStreamMuxer = (connection) => {
      limitBacklog(connection);
      const muxer = create(connection) as Yamux;
      limitBuffers(muxer);
      limitRates(muxer, new ReadThrottle(connection, clock));
      guardStreams(muxer, () => components.registrar.getProtocols());
      return muxer;
    };
    return muxers;
  };
}

/**
 * yamux answers pings, data and new streams even while the socket is full. Those frames wait in Noise's buffer. Noise
 * passes all of them on as one chunk whenever the socket has taken a chunk, so lower layers hold only a few chunks.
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

/**
 * yamux compares a frame with the window only when all of it has arrived, which may be 4 GiB. It also renews the window
 * of a stream that nobody reads, until that stream holds 4 MiB.
 */
function limitBuffers(muxer: Yamux): void {
  const onData = muxer.onData.bind(muxer);
  muxer.onData = (packet) => {
    onData(packet);
    if (muxer.decoder.buffer.byteLength > HEADER_BYTES + WINDOW_BYTES)
      throw new FrameError('a frame is larger than the window');
    const unreadBytes = muxer.streams.reduce((sum, stream) => sum + stream.readBufferLength, 0);
    if (unreadBytes > UNREAD_BYTES_MAX) throw new FrameError('too much data is unread');
  };
}

function limitRates(muxer: Yamux, throttle: ReadThrottle): void {
  const handle = muxer.handleFrame.bind(muxer);
  muxer.handleFrame = (frame) => {
    throttle.charge((frame.header.flag & SYN) === 0 ? FRAME_MS : STREAM_MS);
    handle(frame);
  };
}

function guardStreams(muxer: Yamux, protocols: () => readonly string[]): void {
  const create = muxer.onCreateStream.bind(muxer);
  const accept = muxer.onRemoteStream.bind(muxer);
  muxer.onCreateStream = (options) => guardNegotiation(withFewerWindowUpdates(create(options)), []);
  muxer.onRemoteStream = (stream) => accept(guardNegotiation(withFewerWindowUpdates(stream), protocols()));
}

/**
 * Limits the rate of yamux frames and new streams on one connection. libp2p handles them before the node sees a
 * message, so the shares of ADR 43 do not count them.
 *
 * Each frame and stream uses up some time. When the peer is too far ahead, the socket is not read until that time has
 * passed. Nothing is dropped or closed, because an honest backlog after a freeze looks like a flood.
 */
class ReadThrottle {
  readonly #connection: SecuredConnection;
  readonly #clock: Clock;
  /** monotonic ms up to which the peer has used its time */
  #usedUntil = -Infinity;
  #isPaused = false;
  #cancelResume: (() => void) | null = null;

  constructor(connection: SecuredConnection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
    connection.addEventListener('close', () => this.#cancelResume?.());
  }

  charge(ms: number): void {
    const now = this.#clock.monotonicMs();
    this.#usedUntil = Math.max(this.#usedUntil, now) + ms;
    if (this.#isPaused || this.#usedUntil <= now + BURST_MS) return;
    this.#isPaused = true;
    // The current chunk is handled first. libp2p would deliver its rest inside `resume`, and lose a pause made there.
    queueMicrotask(() => this.#pause());
  }

  #pause(): void {
    if (!this.#attempt('pause')) return;
    const pauseMs = Math.max(0, this.#usedUntil - BURST_MS - this.#clock.monotonicMs());
    this.#cancelResume = this.#clock.after(Math.ceil(pauseMs), () => {
      this.#isPaused = false;
      this.#attempt('resume');
    });
  }

  /** @returns false when any layer of the connection is closing; libp2p then throws */
  #attempt(action: 'pause' | 'resume'): boolean {
    try {
      this.#connection[action]();
      return true;
    } catch {
      return false;
    }
  }
}
