/**
 * Heartbeats on direct streams. Each side opens one long-lived stream for its own beats, so that beats measure the path
 * to the peer, without gossip's queue or mesh. Heartbeats are never queued. When the stream is backed up or still
 * opening, only the newest is kept, because a delayed heartbeat would mislead.
 */
import type { Clock } from '../../../ports.ts';
import type { Beacon } from '../../../protocol/inputs-effects.ts';
import { ByteWriter, CodecError } from '../../../protocol/codec.ts';
import type { Digest, NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import { reasonOf } from '../libp2p/errors.ts';
import { FrameError } from '../../../errors.ts';
import { FrameDecoder, frameOf } from './framing.ts';
import type { Connection, Stack, Stream } from '../libp2p/types.ts';
import { AdditionRate, VectorReceiver, VectorSender, type VectorPart } from './vector-parts.ts';

export const BEAT_PROTOCOL = '/aethel/beat/3.1.0';

/**
 * offset  0  u32  sequence, from 1, of this stream
 *         4  f64  sentMs: sender's monotonic clock
 *        12  f64  echoMs: sentMs of the last beat heard from the receiver, NaN when none
 *        20  f64  holdMs: ms since that beat was heard
 *        28  u48  live records
 *        34  32   root
 *        66  u48  sender's wall clock, ms since the epoch; 0: not sent
 *        72  u8   flags: 1 the sender watches the receiver, 2 it rests, 4 its store lost records, 8 lazy,
 *                 16 the vector adds to the earlier ones, 32 more of it follows (vector-parts.ts),
 *                 64 the sender is catching up, 128 and waits for a silent node
 *        73       sender's version vector, as in the messages of anti-entropy; empty: not sent
 */
const BEAT_BYTES = 73;
const ADDITION = 16;
const MORE = 32;
const CATCHING_UP = 64;
const WAITING = 128;
export const BEAT_BYTES_MAX = 4_096;
const VECTOR_BYTES_MAX = BEAT_BYTES_MAX - BEAT_BYTES;
const NO_BYTES = new Uint8Array(0);
const RTT_MS_MAX = 600_000;
const STREAMS_MAX = 4;

/** One heartbeat; `BEAT_BYTES` has the layout. */
export interface Beat {
  readonly sequence: number;
  readonly sentMs: number;
  readonly echo: { readonly sentMs: number; readonly holdMs: number } | null;
  readonly beacon: Omit<Beacon, 'vector'>;
  readonly part: VectorPart | null;
}

export interface HeartbeatsModules {
  readonly stack: Stack;
  readonly clock: Clock;
  readonly connectionTo: (peer: NodeId) => Connection | null;
  readonly onHeard: (peer: NodeId, rttMs: number | null, beacon: Beacon) => void;
  readonly onRefused: (peer: NodeId, reason: string) => void;
  readonly onBytes: (direction: 'in' | 'out', bytes: number) => void;
}

interface PeerState {
  out: Stream | null;
  opening: boolean;
  sequence: number;
  /** belongs to `out` */
  vectors: VectorSender;
  /** the newest beacon that came while the stream was opening */
  waiting: Beacon | null;
  /** the newest beacon for this peer */
  last: Beacon | null;
  in: Stream | null;
  readonly additions: AdditionRate;
  heard: { readonly sentMs: number; readonly atMs: number } | null;
}

/** Sends the beats that the core asks for, and reports those of peers with their round-trip time. */
export class Heartbeats {
  readonly #modules: HeartbeatsModules;
  readonly #streamTimeoutMs: number;
  readonly #peers = new Map<NodeId, PeerState>();

  constructor(modules: HeartbeatsModules, options: { readonly streamTimeoutMs: number }) {
    this.#modules = modules;
    this.#streamTimeoutMs = options.streamTimeoutMs;
  }

  async start(): Promise<void> {
    await this.#modules.stack.handle(
      BEAT_PROTOCOL,
      (stream, connection) => this.#accept(stream, connection),
      {
        maxInboundStreams: STREAMS_MAX,
        maxOutboundStreams: STREAMS_MAX,
      },
    );
  }

  /** @returns whether the beat was sent; false when there is no connection to the peer now */
  beat(peer: NodeId, beacon: Beacon): boolean {
    const connection = this.#modules.connectionTo(peer);
    if (connection === null) return false;
    const state = this.#stateOf(peer);
    state.last = beacon;
    if (state.out !== null && state.out.status === 'open') return this.#send(state, state.out, beacon);
    state.waiting = beacon;
    if (!state.opening) void this.#open(peer, state, connection);
    return false;
  }

  /**
   * Sends the last beat again, without its old time. Call it before a handshake with a peer that may be connected: if
   * the link has been quiet, the peer's gate would take the dial as a sign that this node has lost the link.
   */
  repeat(peer: NodeId | null): void {
    if (peer === null) return;
    const last = this.#peers.get(peer)?.last ?? null;
    if (last !== null) this.beat(peer, { ...last, wallMs: null, vector: null });
  }

  /** The last connection of this peer has closed, and its streams with it. */
  forget(peer: NodeId): void {
    this.#peers.delete(peer);
  }

  async #open(peer: NodeId, state: PeerState, connection: Connection): Promise<void> {
    state.opening = true;
    try {
      const stream = await connection.newStream(BEAT_PROTOCOL, {
        signal: AbortSignal.timeout(this.#streamTimeoutMs),
        maxOutboundStreams: STREAMS_MAX,
      });
      if (this.#peers.get(peer) !== state) {
        stream.abort(new Error('peer is gone'));
        return;
      }
      state.out = stream;
      state.sequence = 0;
      state.vectors = new VectorSender();
      if (state.waiting !== null) this.#send(state, stream, state.waiting);
    } catch {
      state.out = null;
    } finally {
      state.opening = false;
      state.waiting = null;
    }
  }

  #send(state: PeerState, stream: Stream, beacon: Beacon): boolean {
    if (stream.writableNeedsDrain || stream.writeBufferLength > 0) return false;
    const now = this.#modules.clock.monotonicMs();
    state.sequence += 1;
    const echo = state.heard === null ? null : { sentMs: state.heard.sentMs, holdMs: now - state.heard.atMs };
    const part = beacon.vector && state.vectors.next(beacon.vector);
    try {
      const bytes = encodeBeat({ sequence: state.sequence, sentMs: now, echo, beacon, part });
      stream.send(frameOf(bytes));
      this.#modules.onBytes('out', bytes.length);
      return true;
    } catch {
      state.out = null;
      return false;
    }
  }

  #accept(stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) {
      stream.abort(new Error('not a member'));
      return;
    }
    const state = this.#stateOf(peer);
    state.in?.abort(new Error('a newer beat stream took over'));
    state.in = stream;
    const decoder = new FrameDecoder(BEAT_BYTES_MAX);
    const vectors = new VectorReceiver();
    let sequence = 0;
    stream.addEventListener('message', (event) => {
      try {
        for (const body of decoder.push(event.data.subarray())) {
          this.#modules.onBytes('in', body.length);
          const beat = decodeBeat(body);
          if (beat.sequence <= sequence) throw new FrameError('beat out of order');
          sequence = beat.sequence;
          if (beat.part?.isAddition) state.additions.charge(this.#modules.clock.monotonicMs());
          const vector = beat.part && vectors.receive(beat.part);
          if (this.#peers.get(peer) === state) this.#heard(peer, state, beat, vector);
        }
      } catch (error) {
        this.#modules.onRefused(peer, reasonOf(error));
        stream.abort(error instanceof Error ? error : new Error('broken beat'));
      }
    });
    // The sender never ends its stream gracefully while it lives, so this half ends with it.
    stream.addEventListener(
      'end',
      () => void stream.close().catch(() => stream.abort(new Error('beat stream ended'))),
    );
    stream.addEventListener('close', () => {
      if (state.in === stream) state.in = null;
    });
  }

  #heard(peer: NodeId, state: PeerState, beat: Beat, vector: VersionVector | null): void {
    const now = this.#modules.clock.monotonicMs();
    state.heard = { sentMs: beat.sentMs, atMs: now };
    const rttMs = beat.echo === null ? null : roundTripMs(now, beat.echo);
    this.#modules.onHeard(peer, rttMs, { ...beat.beacon, vector });
  }

  #stateOf(peer: NodeId): PeerState {
    const known = this.#peers.get(peer);
    if (known !== undefined) return known;
    const state: PeerState = {
      out: null,
      opening: false,
      sequence: 0,
      vectors: new VectorSender(),
      waiting: null,
      last: null,
      in: null,
      additions: new AdditionRate(),
      heard: null,
    };
    this.#peers.set(peer, state);
    return state;
  }
}

/** @returns ms; null when the echoed time cannot be from our own clock */
function roundTripMs(now: number, echo: { readonly sentMs: number; readonly holdMs: number }): number | null {
  const rttMs = now - echo.sentMs - echo.holdMs;
  return rttMs > -1 && rttMs < RTT_MS_MAX ? Math.max(0, rttMs) : null;
}

/** @returns at most `BEAT_BYTES_MAX` bytes */
export function encodeBeat(beat: Beat): Uint8Array {
  const { part } = beat;
  const tail = part === null ? NO_BYTES : part.dots.write(new ByteWriter(VECTOR_BYTES_MAX)).finish();
  const bytes = Buffer.alloc(BEAT_BYTES + tail.length);
  bytes.set(tail, BEAT_BYTES);
  bytes.writeUInt32BE(beat.sequence >>> 0, 0);
  bytes.writeDoubleBE(beat.sentMs, 4);
  bytes.writeDoubleBE(beat.echo?.sentMs ?? NaN, 12);
  bytes.writeDoubleBE(beat.echo?.holdMs ?? 0, 20);
  bytes.writeUIntBE(beat.beacon.records, 28, 6);
  bytes.write(beat.beacon.root, 34, 32, 'hex');
  bytes.writeUIntBE(beat.beacon.wallMs ?? 0, 66, 6);
  const { isWatching, isResting, isHealing = false, isLazy = false } = beat.beacon;
  const flags = Number(isWatching) + 2 * Number(isResting) + 4 * Number(isHealing) + 8 * Number(isLazy);
  const catchingUp = beat.beacon.isCatchingUp
    ? CATCHING_UP + WAITING * Number(beat.beacon.isWaiting ?? false)
    : 0;
  bytes.writeUInt8(flags + catchingUp + (part?.isAddition ? ADDITION : 0) + (part?.hasMore ? MORE : 0), 72);
  return bytes;
}

/** @throws FrameError when the bytes are not a valid beat */
export function decodeBeat(body: Uint8Array): Beat {
  if (body.length < BEAT_BYTES) throw new FrameError(`beat of ${body.length} bytes`);
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const sentMs = bytes.readDoubleBE(4);
  const echoMs = bytes.readDoubleBE(12);
  const holdMs = bytes.readDoubleBE(20);
  if (!Number.isFinite(sentMs)) throw new FrameError('beat without a time');
  const flags = bytes.readUInt8(72);
  if ((flags & (CATCHING_UP | WAITING)) === WAITING) throw new FrameError(`beat with the flags ${flags}`);
  const dots = body.length === BEAT_BYTES ? null : vectorOf(body.subarray(BEAT_BYTES));
  return {
    sequence: bytes.readUInt32BE(0),
    sentMs,
    echo: Number.isFinite(echoMs) && holdMs >= 0 ? { sentMs: echoMs, holdMs } : null,
    beacon: {
      root: bytes.toString('hex', 34, 66) as Digest,
      records: bytes.readUIntBE(28, 6),
      // 0 is the epoch itself and means: not sent
      wallMs: bytes.readUIntBE(66, 6) || null,
      ...flagsOf(flags % ADDITION),
      ...(flags >= CATCHING_UP && { isCatchingUp: true, isWaiting: flags >= WAITING }),
    },
    part: dots && { dots, isAddition: (flags & ADDITION) !== 0, hasMore: (flags & MORE) !== 0 },
  };
}

function flagsOf(flags: number): Pick<Beacon, 'isWatching' | 'isResting' | 'isHealing' | 'isLazy'> {
  const told = { isWatching: flags % 2 === 1, isResting: flags % 4 >= 2, isHealing: flags % 8 >= 4 };
  return flags >= 8 ? { ...told, isLazy: true } : told;
}

function vectorOf(bytes: Uint8Array): VersionVector {
  try {
    return VersionVector.decode(bytes);
  } catch (error) {
    if (error instanceof CodecError) throw new FrameError(`beat: ${error.reason}`);
    throw error;
  }
}
