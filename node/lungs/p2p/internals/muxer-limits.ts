/**
 * Limits the memory and the processor time that one connection can consume in yamux, the multiplexer that carries many
 * streams over one libp2p connection. yamux's own flow-control windows protect the node only from honest peers, so this
 * file patches further limits into each muxer. libp2p/stack.ts installs them.
 *
 * @see @chainsafe/libp2p-yamux, `muxer.ts`; @libp2p/utils, `abstract-stream-muxer.ts`
 */
import { FrameError } from '../../../errors.ts';
import type { Clock } from '../../../ports.ts';
import { guardNegotiation, type MuxedStream } from './negotiation.ts';
import { withFewerWindowUpdates } from './packet-cost.ts';
import type { MuxerFactoryProvider, Muxer, SecuredConnection } from '../libp2p/types.ts';

/**
 * The receive window of a stream, which is how many bytes a peer may send before this node grants more. It stays at
 * yamux's initial size, because yamux enlarges it only after a ping, and this node sends no pings.
 */
export const STREAM_WINDOW_BYTES = 262_144;

/**
 * The number of streams that a peer may have open. yamux resets any further stream. The limit matters because yamux
 * searches the open streams for every frame. An honest node needs fewer than 100 streams.
 */
export const MAX_INBOUND_STREAMS = 256;

const FRAME_HEADER_BYTES = 12;

/** The flag of a frame that opens a stream. A ping has the same flag, so the rate limit counts it as a new stream. */
const SYN_FLAG = 1;

/**
 * The number of frames that may wait for the socket. Streams hold back their data while the socket is full, so the
 * waiting frames are mostly window updates. An honest peer causes at most a few thousand of these updates before it has
 * used up its windows.
 */
const MAX_WAITING_FRAMES = 32_768;

/**
 * The number of bytes that may wait for the socket, which equals the full windows of 128 streams. The windows alone are
 * no limit, because a peer can grant larger windows than this node does.
 */
const MAX_WAITING_BYTES = 32 * 1_048_576;

/** The number of unread bytes that all streams together may hold. It equals eight requests of the largest size. */
const MAX_UNREAD_BYTES = 32 * 1_048_576;

/**
 * `ReadThrottle` limits a peer's rate by assigning a cost in time to each frame. This cost allows 20,000 frames per
 * second, which is an estimate: sending a group of records takes only a few frames. A lower cost lets a flood of frames
 * take more of the main thread.
 */
const FRAME_COST_MS = 0.05;

/**
 * The time that `ReadThrottle` charges for one new stream, which allows 500 streams per second. The rate is an
 * estimate: each request opens a stream, while gossip, heartbeats and acknowledgements reuse their streams.
 */
const STREAM_COST_MS = 2;

/** A peer may send a burst that is worth this much time before `ReadThrottle` slows the peer down. */
const MAX_BURST_MS = 2_000;

/** The private members of yamux's muxer that the limits need. */
interface YamuxMuxer extends Muxer {
  readonly decoder: { readonly buffer: { readonly byteLength: number } };
  /** Handles one packet. If this method throws, the connection is closed. */
  onData(packet: unknown): void;
  handleFrame(frame: { readonly header: { readonly flag: number } }): void;
  onCreateStream(options: unknown): MuxedStream;
  onRemoteStream(stream: MuxedStream): void;
}

/**
 * Wraps yamux's factory so that every new muxer enforces the limits. A peer that exceeds a size limit loses its
 * connection, and a peer that exceeds a rate limit is slowed down.
 */
export function withMuxerLimits(createFactory: MuxerFactoryProvider, clock: Clock): MuxerFactoryProvider {
  return (components) => {
    const factory = createFactory(components);
    const createMuxer = factory.createStreamMuxer.bind(factory);

    factory.createStreamMuxer = (connection) => {
      limitSendBacklog(connection);
      const muxer = createMuxer(connection) as YamuxMuxer;
      limitReceiveBuffers(muxer);
      limitRates(muxer, new ReadThrottle(connection, clock));
      guardStreams(muxer, () => components.registrar.getProtocols());
      return muxer;
    };

    return factory;
  };
}

/**
 * Aborts the connection when too many frames or bytes are waiting to be sent.
 *
 * yamux responds to pings, data and new streams even while the socket is full. Those responses pile up in the write
 * buffer of `connection`, which is the encryption layer. The layers below it hold only a few chunks, so only this
 * buffer needs a limit.
 */
function limitSendBacklog(connection: SecuredConnection): void {
  const send = connection.send.bind(connection);
  let waitingFrames = 0;
  let isOverLimit = false;

  connection.send = (frame) => {
    if (isOverLimit) return false;

    const waitingBytes = connection.writeBufferLength;
    // The buffer reports only bytes, so this counts the frames that were sent since the buffer was last empty.
    waitingFrames = waitingBytes === 0 ? 1 : waitingFrames + 1;
    isOverLimit = waitingFrames > MAX_WAITING_FRAMES || waitingBytes + frame.byteLength > MAX_WAITING_BYTES;
    if (!isOverLimit) return send(frame);

    // The abort is deferred, because yamux does not expect its streams to close while it is sending.
    queueMicrotask(() => connection.abort(new Error('the peer does not read')));
    return false;
  };
}

/**
 * Closes the connection when a frame is too large, or when the streams hold too much unread data.
 *
 * yamux compares a frame with the window only after the whole frame has arrived, which may be 4 GiB. yamux also keeps
 * renewing the window of a stream that nobody reads, until that stream holds 4 MiB.
 */
function limitReceiveBuffers(muxer: YamuxMuxer): void {
  const onData = muxer.onData.bind(muxer);
  muxer.onData = (packet) => {
    onData(packet);

    if (muxer.decoder.buffer.byteLength > FRAME_HEADER_BYTES + STREAM_WINDOW_BYTES) {
      throw new FrameError('a frame is larger than the window');
    }

    const unreadBytes = muxer.streams.reduce((sum, stream) => sum + stream.readBufferLength, 0);
    if (unreadBytes > MAX_UNREAD_BYTES) throw new FrameError('too much data is unread');
  };
}

/** Charges every incoming frame to the throttle. */
function limitRates(muxer: YamuxMuxer, throttle: ReadThrottle): void {
  const handleFrame = muxer.handleFrame.bind(muxer);
  muxer.handleFrame = (frame) => {
    const opensStream = (frame.header.flag & SYN_FLAG) !== 0;
    throttle.charge(opensStream ? STREAM_COST_MS : FRAME_COST_MS);
    handleFrame(frame);
  };
}

/** Makes every new stream check its protocol negotiation and send fewer window updates. */
function guardStreams(muxer: YamuxMuxer, listProtocols: () => readonly string[]): void {
  const createOutboundStream = muxer.onCreateStream.bind(muxer);
  const acceptInboundStream = muxer.onRemoteStream.bind(muxer);

  muxer.onCreateStream = (options) => {
    const stream = withFewerWindowUpdates(createOutboundStream(options));
    // The list holds the protocols that the peer may choose. On an outbound stream, this node chooses.
    return guardNegotiation(stream, []);
  };
  muxer.onRemoteStream = (stream) => {
    const guardedStream = guardNegotiation(withFewerWindowUpdates(stream), listProtocols());
    return acceptInboundStream(guardedStream);
  };
}

/**
 * Limits the rate of yamux frames and new streams on one connection. libp2p handles these before the node sees a
 * message, so the node's own limits on messages do not cover them (see ADR 43).
 *
 * Each frame and each new stream is charged a fixed amount of time. When the charged time runs too far ahead of the
 * clock, the throttle stops reading from the socket until the clock has caught up. The throttle never drops data or
 * closes the connection, because an honest peer can also send a large backlog, for example after a process was frozen.
 */
class ReadThrottle {
  readonly #connection: SecuredConnection;
  readonly #clock: Clock;
  /** The monotonic time, in ms, at which the clock catches up with the time that was charged so far. */
  #chargedUntilMs = -Infinity;
  #isPaused = false;
  #cancelResume: (() => void) | null = null;

  constructor(connection: SecuredConnection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
    connection.addEventListener('close', () => this.#cancelResume?.());
  }

  charge(costMs: number): void {
    const now = this.#clock.getMonotonicMs();
    this.#chargedUntilMs = Math.max(this.#chargedUntilMs, now) + costMs;
    if (this.#isPaused || this.#chargedUntilMs <= now + MAX_BURST_MS) return;

    this.#isPaused = true;
    // The pause is deferred until the current chunk has been handled. Otherwise libp2p would deliver the rest of the
    // chunk inside `resume`, and would ignore a pause that is requested during that delivery.
    queueMicrotask(() => this.#pause());
  }

  #pause(): void {
    if (!this.#tryFlowControl('pause')) return;

    const pauseMs = Math.max(0, this.#chargedUntilMs - MAX_BURST_MS - this.#clock.getMonotonicMs());
    this.#cancelResume = this.#clock.setTimer(Math.ceil(pauseMs), () => {
      this.#isPaused = false;
      this.#tryFlowControl('resume');
    });
  }

  /**
   * Pauses or resumes reading from the connection.
   *
   * @returns false if libp2p throws, which it does while any layer of the connection is closing
   */
  #tryFlowControl(action: 'pause' | 'resume'): boolean {
    try {
      this.#connection[action]();
      return true;
    } catch {
      return false;
    }
  }
}
