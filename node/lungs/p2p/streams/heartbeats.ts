/**
 * Sends and receives the heartbeats of the P2P transport, and defines their wire format. A heartbeat shows that its
 * sender is alive, measures the round-trip time, and carries a beacon, which is a summary of the sender's state.
 *
 * Each side of a connection opens one long-lived stream for its own heartbeats, so that they measure the direct path to
 * the peer and do not wait behind gossip. Heartbeats are never queued, because a delayed heartbeat would be misleading.
 * While the stream is opening, only the newest heartbeat is kept. While the stream is congested, heartbeats are
 * dropped.
 */
import type { Clock } from '../../../ports.ts';
import type { Beacon } from '../../../protocol/inputs-effects.ts';
import { ByteWriter, CodecError } from '../../../protocol/codec.ts';
import type { Digest, NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import { summarizeError } from '../libp2p/errors.ts';
import { FrameError } from '../../../errors.ts';
import { FrameDecoder, encodeFrame } from './framing.ts';
import type { Connection, Libp2pStack, Stream } from '../libp2p/types.ts';
import { AdditionRateLimiter, VectorReceiver, VectorSender, type VectorPart } from './vector-parts.ts';

export const HEARTBEAT_PROTOCOL = '/aethel/beat/3.1.0';

/** The byte offsets of the fields in a heartbeat. All numbers are big-endian. */
const OFFSETS = {
  /** u32: The number of the heartbeat on its stream, starting at 1. */
  sequence: 0,
  /** f64: The time on the sender's monotonic clock. */
  sentMs: 4,
  /** f64: The `sentMs` of the last heartbeat that the sender got from the receiver, or NaN if there was none. */
  echoedSentMs: 12,
  /** f64: The time that has passed since the sender got that heartbeat. */
  holdMs: 20,
  /** u48: The number of live records in the sender's state. */
  recordCount: 28,
  /** 32 bytes: The Merkle root of the sender's state. */
  root: 34,
  /** u48: The sender's wall clock in ms since the epoch, or 0 if the time is omitted. */
  wallMs: 66,
  /** u8: The bits that `FLAGS` defines. */
  flags: 72,
} as const;

/**
 * The size of the fields above. They may be followed by all or part of the sender's version vector, which describes the
 * records that the sender has seen. The vector has the encoding of `VersionVector`.
 */
const HEADER_BYTES = 73;
const U48_BYTES = 6;
const ROOT_BYTES = 32;

const FLAGS = {
  /** The sender monitors the receiver, and wants to get its heartbeats. */
  watching: 1,
  /** The sender is idle, and sends heartbeats less often. */
  idle: 2,
  /** The sender's store has lost records, and the sender has not recovered them yet. */
  healing: 4,
  /** The sender gets gossip from other nodes, so the receiver need not forward any. */
  lazy: 8,
  /** The version vector in this heartbeat adds to the earlier parts, instead of replacing them (vector-parts.ts). */
  vectorIsAddition: 16,
  /** More parts of the version vector will follow. */
  vectorHasMore: 32,
  /** The sender is still catching up with the cluster. */
  catchingUp: 64,
  /**
   * The sender cannot finish catching up, because it waits for a node that does not respond. This flag is valid only
   * together with `catchingUp`.
   */
  waiting: 128,
} as const;

export const MAX_HEARTBEAT_BYTES = 4_096;
const MAX_VECTOR_BYTES = MAX_HEARTBEAT_BYTES - HEADER_BYTES;
const NO_BYTES = new Uint8Array(0);
const MAX_STREAMS_PER_DIRECTION = 4;

/** A round-trip time outside these bounds is discarded. The lower bound allows for rounding errors. */
const MIN_PLAUSIBLE_RTT_MS = -1;
const MAX_PLAUSIBLE_RTT_MS = 600_000;

/** Refers to the last heartbeat in the opposite direction, so that its sender can compute the round-trip time. */
interface Echo {
  /** The `sentMs` of that heartbeat. */
  readonly sentMs: number;
  /** The time between the arrival of that heartbeat and the sending of this echo. */
  readonly holdMs: number;
}

type BeaconWithoutVector = Omit<Beacon, 'vector'>;

/** A decoded heartbeat. `OFFSETS` describes its wire format. */
export interface Heartbeat {
  readonly sequence: number;
  readonly sentMs: number;
  /** The echo is null if the sender has not received a heartbeat from the receiver yet. */
  readonly echo: Echo | null;
  readonly beacon: BeaconWithoutVector;
  /** All or part of the sender's version vector, or null if the heartbeat carries none. */
  readonly part: VectorPart | null;
}

export interface HeartbeatsDependencies {
  readonly stack: Libp2pStack;
  readonly clock: Clock;
  /** Returns an open connection to the peer, or null if there is none. */
  readonly findConnection: (peer: NodeId) => Connection | null;
  /** Called for each heartbeat that arrives. `rttMs` is the round-trip time, or null if it is not known. */
  readonly onHeartbeat: (peer: NodeId, rttMs: number | null, beacon: Beacon) => void;
  /** Called when a peer sends an invalid heartbeat. */
  readonly onRefused: (peer: NodeId, reason: string) => void;
  /** Called with the size of each heartbeat that is sent or received. */
  readonly onBytes: (direction: 'in' | 'out', bytes: number) => void;
}

interface PeerState {
  outboundStream: Stream | null;
  isOpeningStream: boolean;
  /** The sequence number of the last heartbeat on the outbound stream. */
  sequence: number;
  /** Tracks which parts of the version vector the outbound stream has carried. */
  vectorSender: VectorSender;
  /** The newest beacon that was to be sent while the outbound stream was still opening. */
  pendingBeacon: Beacon | null;
  /** The newest beacon for this peer, whether or not it could be sent. */
  latestBeacon: Beacon | null;

  inboundStream: Stream | null;
  /** Limits the rate of the peer's heartbeats that have the flag `vectorIsAddition`, because merging them is costly. */
  readonly additionLimiter: AdditionRateLimiter;
  /** When the peer's last heartbeat was sent, on the peer's clock, and when it arrived, on this node's clock. */
  lastReceived: { readonly sentMs: number; readonly receivedAtMs: number } | null;
}

/** Sends heartbeats on request, and reports the heartbeats of peers together with their round-trip time. */
export class Heartbeats {
  readonly #dependencies: HeartbeatsDependencies;
  readonly #streamTimeoutMs: number;
  readonly #peers = new Map<NodeId, PeerState>();

  constructor(dependencies: HeartbeatsDependencies, options: { readonly streamTimeoutMs: number }) {
    this.#dependencies = dependencies;
    this.#streamTimeoutMs = options.streamTimeoutMs;
  }

  async start(): Promise<void> {
    await this.#dependencies.stack.handle(
      HEARTBEAT_PROTOCOL,
      (stream, connection) => this.#handleInboundStream(stream, connection),
      { maxInboundStreams: MAX_STREAMS_PER_DIRECTION, maxOutboundStreams: MAX_STREAMS_PER_DIRECTION },
    );
  }

  /**
   * Sends a heartbeat to a peer, and opens the stream first if necessary.
   *
   * @returns whether the heartbeat was sent immediately. The result is false if there is no connection to the peer, or
   *   if the stream is congested or not open yet.
   */
  send(peer: NodeId, beacon: Beacon): boolean {
    const connection = this.#dependencies.findConnection(peer);
    if (connection === null) return false;

    const state = this.#getOrCreateState(peer);
    state.latestBeacon = beacon;
    const stream = state.outboundStream;
    if (stream !== null && stream.status === 'open') return this.#writeHeartbeat(state, stream, beacon);

    state.pendingBeacon = beacon;
    if (!state.isOpeningStream) void this.#openStream(peer, state, connection);
    return false;
  }

  /**
   * Sends the latest beacon again, without its outdated wall clock time and version vector.
   *
   * Call this method before dialling a peer that may already be connected. The peer could otherwise conclude from the
   * new dial that the existing connection is lost.
   *
   * @param peer null if it is not known who is being dialled, in which case nothing is sent
   */
  resendLatest(peer: NodeId | null): void {
    if (peer === null) return;

    const latestBeacon = this.#peers.get(peer)?.latestBeacon ?? null;
    if (latestBeacon !== null) this.send(peer, { ...latestBeacon, wallMs: null, vector: null });
  }

  /** Removes the state of a peer. Call this method when the last connection to the peer has closed. */
  forget(peer: NodeId): void {
    this.#peers.delete(peer);
  }

  /** Opens the outbound stream to a peer, and sends the pending beacon on it. */
  async #openStream(peer: NodeId, state: PeerState, connection: Connection): Promise<void> {
    state.isOpeningStream = true;
    try {
      const stream = await connection.newStream(HEARTBEAT_PROTOCOL, {
        signal: AbortSignal.timeout(this.#streamTimeoutMs),
        maxOutboundStreams: MAX_STREAMS_PER_DIRECTION,
      });
      if (this.#hasDisconnected(peer, state)) {
        stream.abort(new Error('peer is gone'));
        return;
      }

      state.outboundStream = stream;
      state.sequence = 0;
      state.vectorSender = new VectorSender();
      if (state.pendingBeacon !== null) this.#writeHeartbeat(state, stream, state.pendingBeacon);
    } catch {
      // The next heartbeat tries to open a stream again.
      state.outboundStream = null;
    } finally {
      state.isOpeningStream = false;
      state.pendingBeacon = null;
    }
  }

  /** Writes a heartbeat to an open stream, and returns whether that succeeded. */
  #writeHeartbeat(state: PeerState, stream: Stream, beacon: Beacon): boolean {
    const isCongested = stream.writableNeedsDrain || stream.writeBufferLength > 0;
    if (isCongested) return false;

    const now = this.#dependencies.clock.getMonotonicMs();
    state.sequence += 1;
    const echo = createEcho(state, now);
    const vectorPart = beacon.vector === null ? null : state.vectorSender.takeNextPart(beacon.vector);

    try {
      const bytes = encodeHeartbeat({
        sequence: state.sequence,
        sentMs: now,
        echo,
        beacon,
        part: vectorPart,
      });
      stream.send(encodeFrame(bytes));
      this.#dependencies.onBytes('out', bytes.length);
      return true;
    } catch {
      // The next heartbeat opens a new stream.
      state.outboundStream = null;
      return false;
    }
  }

  #handleInboundStream(stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) {
      stream.abort(new Error('not a member'));
      return;
    }

    const state = this.#getOrCreateState(peer);
    state.inboundStream?.abort(new Error('a newer beat stream took over'));
    state.inboundStream = stream;

    const decoder = new FrameDecoder(MAX_HEARTBEAT_BYTES);
    const vectorReceiver = new VectorReceiver();
    let lastSequence = 0;

    const handleFrame = (body: Uint8Array): void => {
      this.#dependencies.onBytes('in', body.length);
      const heartbeat = decodeHeartbeat(body);
      if (heartbeat.sequence <= lastSequence) throw new FrameError('beat out of order');
      lastSequence = heartbeat.sequence;

      const { part: vectorPart } = heartbeat;
      // `countAddition` throws if the peer sends too many additions.
      if (vectorPart?.isAddition)
        state.additionLimiter.countAddition(this.#dependencies.clock.getMonotonicMs());
      // The vector is null while some of its parts are still missing.
      const vector = vectorPart === null ? null : vectorReceiver.receive(vectorPart);

      if (!this.#hasDisconnected(peer, state)) this.#reportHeartbeat(peer, state, heartbeat, vector);
    };

    stream.addEventListener('message', (event) => {
      try {
        for (const body of decoder.push(event.data.subarray())) handleFrame(body);
      } catch (error) {
        this.#dependencies.onRefused(peer, summarizeError(error));
        stream.abort(error instanceof Error ? error : new Error('broken beat'));
      }
    });

    // The event `end` means that the peer has stopped writing. This node then closes its side of the stream too.
    stream.addEventListener('end', () => {
      stream.close().catch(() => stream.abort(new Error('beat stream ended')));
    });
    stream.addEventListener('close', () => {
      if (state.inboundStream === stream) state.inboundStream = null;
    });
  }

  #reportHeartbeat(peer: NodeId, state: PeerState, heartbeat: Heartbeat, vector: VersionVector | null): void {
    const now = this.#dependencies.clock.getMonotonicMs();
    state.lastReceived = { sentMs: heartbeat.sentMs, receivedAtMs: now };

    const rttMs = heartbeat.echo === null ? null : computeRoundTripMs(now, heartbeat.echo);
    this.#dependencies.onHeartbeat(peer, rttMs, { ...heartbeat.beacon, vector });
  }

  /** Returns whether the peer has disconnected since this state was created for it, so that `forget` has removed it. */
  #hasDisconnected(peer: NodeId, state: PeerState): boolean {
    return this.#peers.get(peer) !== state;
  }

  #getOrCreateState(peer: NodeId): PeerState {
    const existingState = this.#peers.get(peer);
    if (existingState !== undefined) return existingState;

    const state: PeerState = {
      outboundStream: null,
      isOpeningStream: false,
      sequence: 0,
      vectorSender: new VectorSender(),
      pendingBeacon: null,
      latestBeacon: null,
      inboundStream: null,
      additionLimiter: new AdditionRateLimiter(),
      lastReceived: null,
    };
    this.#peers.set(peer, state);
    return state;
  }
}

function createEcho({ lastReceived }: PeerState, now: number): Echo | null {
  if (lastReceived === null) return null;
  return { sentMs: lastReceived.sentMs, holdMs: now - lastReceived.receivedAtMs };
}

/** Returns the round-trip time, or null if the echoed time cannot have come from this node's clock. */
function computeRoundTripMs(now: number, echo: Echo): number | null {
  const rttMs = now - echo.sentMs - echo.holdMs;
  const isPlausible = rttMs > MIN_PLAUSIBLE_RTT_MS && rttMs < MAX_PLAUSIBLE_RTT_MS;
  return isPlausible ? Math.max(0, rttMs) : null;
}

/** Encodes a heartbeat. The result has at most `MAX_HEARTBEAT_BYTES` bytes. */
export function encodeHeartbeat(heartbeat: Heartbeat): Uint8Array {
  const { beacon, echo, part: vectorPart } = heartbeat;
  const vectorBytes =
    vectorPart === null ? NO_BYTES : vectorPart.dots.write(new ByteWriter(MAX_VECTOR_BYTES)).finish();
  const bytes = Buffer.alloc(HEADER_BYTES + vectorBytes.length);
  bytes.set(vectorBytes, HEADER_BYTES);

  // The unsigned shift makes the sequence number wrap around at 32 bits.
  bytes.writeUInt32BE(heartbeat.sequence >>> 0, OFFSETS.sequence);
  bytes.writeDoubleBE(heartbeat.sentMs, OFFSETS.sentMs);
  bytes.writeDoubleBE(echo?.sentMs ?? NaN, OFFSETS.echoedSentMs);
  bytes.writeDoubleBE(echo?.holdMs ?? 0, OFFSETS.holdMs);
  bytes.writeUIntBE(beacon.records, OFFSETS.recordCount, U48_BYTES);
  bytes.write(beacon.root, OFFSETS.root, ROOT_BYTES, 'hex');
  bytes.writeUIntBE(beacon.wallMs ?? 0, OFFSETS.wallMs, U48_BYTES);
  bytes.writeUInt8(encodeFlags(heartbeat), OFFSETS.flags);
  return bytes;
}

function encodeFlags({ beacon, part: vectorPart }: Heartbeat): number {
  let flags = 0;
  if (beacon.isWatching) flags |= FLAGS.watching;
  if (beacon.isResting) flags |= FLAGS.idle;
  if (beacon.isHealing) flags |= FLAGS.healing;
  if (beacon.isLazy) flags |= FLAGS.lazy;
  if (vectorPart?.isAddition) flags |= FLAGS.vectorIsAddition;
  if (vectorPart?.hasMore) flags |= FLAGS.vectorHasMore;
  if (beacon.isCatchingUp) flags |= FLAGS.catchingUp;
  if (beacon.isCatchingUp && beacon.isWaiting) flags |= FLAGS.waiting;
  return flags;
}

/**
 * Decodes a heartbeat.
 *
 * @throws FrameError if the bytes are not a valid heartbeat
 */
export function decodeHeartbeat(body: Uint8Array): Heartbeat {
  if (body.length < HEADER_BYTES) throw new FrameError(`beat of ${body.length} bytes`);
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);

  const sentMs = bytes.readDoubleBE(OFFSETS.sentMs);
  if (!Number.isFinite(sentMs)) throw new FrameError('beat without a time');

  const flags = bytes.readUInt8(OFFSETS.flags);
  if (hasFlag(flags, FLAGS.waiting) && !hasFlag(flags, FLAGS.catchingUp)) {
    throw new FrameError(`beat with the flags ${flags}`);
  }

  const hasVector = body.length > HEADER_BYTES;
  const vectorPart = hasVector ? decodeVectorPart(body.subarray(HEADER_BYTES), flags) : null;
  return {
    sequence: bytes.readUInt32BE(OFFSETS.sequence),
    sentMs,
    echo: decodeEcho(bytes),
    beacon: decodeBeacon(bytes, flags),
    part: vectorPart,
  };
}

function decodeEcho(bytes: Buffer): Echo | null {
  const sentMs = bytes.readDoubleBE(OFFSETS.echoedSentMs);
  const holdMs = bytes.readDoubleBE(OFFSETS.holdMs);
  const isValid = Number.isFinite(sentMs) && holdMs >= 0;
  return isValid ? { sentMs, holdMs } : null;
}

function decodeBeacon(bytes: Buffer, flags: number): BeaconWithoutVector {
  const wallMs = bytes.readUIntBE(OFFSETS.wallMs, U48_BYTES);
  let beacon: BeaconWithoutVector = {
    root: bytes.toString('hex', OFFSETS.root, OFFSETS.root + ROOT_BYTES) as Digest,
    records: bytes.readUIntBE(OFFSETS.recordCount, U48_BYTES),
    wallMs: wallMs === 0 ? null : wallMs,
    isWatching: hasFlag(flags, FLAGS.watching),
    isResting: hasFlag(flags, FLAGS.idle),
    isHealing: hasFlag(flags, FLAGS.healing),
  };

  // The remaining fields are optional, and are omitted unless their flag is set.
  if (hasFlag(flags, FLAGS.lazy)) beacon = { ...beacon, isLazy: true };
  if (hasFlag(flags, FLAGS.catchingUp)) {
    beacon = { ...beacon, isCatchingUp: true, isWaiting: hasFlag(flags, FLAGS.waiting) };
  }
  return beacon;
}

function decodeVectorPart(bytes: Uint8Array, flags: number): VectorPart {
  try {
    return {
      dots: VersionVector.decode(bytes),
      isAddition: hasFlag(flags, FLAGS.vectorIsAddition),
      hasMore: hasFlag(flags, FLAGS.vectorHasMore),
    };
  } catch (error) {
    if (error instanceof CodecError) throw new FrameError(`beat: ${error.reason}`);
    throw error;
  }
}

function hasFlag(flags: number, flag: number): boolean {
  return (flags & flag) !== 0;
}
