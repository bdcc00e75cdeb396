/**
 * Carries acknowledgements over libp2p. With an acknowledgement, a member of the cluster notifies the author of a
 * gossip message that the message's records are on the member's disk. gossip.ts uses this file.
 *
 * Acknowledgements are small and get no response. Each side of a connection opens one stream for its first
 * acknowledgement and then reuses it, because opening a stream would cost more than sending the message. An
 * acknowledgement may be dropped, because the author requests any acknowledgement that does not arrive.
 */
import type { NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { MAX_RELAY_MESSAGE_BYTES } from '../../../protocol/gossip/batch.ts';
import { summarizeError } from '../libp2p/errors.ts';
import { FrameDecoder, encodeFrame } from './framing.ts';
import type { Connection, Libp2pStack, Stream } from '../libp2p/types.ts';

const PROTOCOL = '/aethel/acks/1.0.0';
const MAX_STREAMS_PER_DIRECTION = 2;

/** The number of frames that may wait for the stream to open. Further frames are dropped. The value is an estimate. */
const MAX_QUEUED_FRAMES = 64;

/**
 * The number of bytes that may wait for the socket. Further frames are dropped. `MAX_RELAY_MESSAGE_BYTES` is the size
 * of the largest message, which bundles the acknowledgements of several members.
 */
const MAX_QUEUED_BYTES = MAX_QUEUED_FRAMES * MAX_RELAY_MESSAGE_BYTES;

export interface AcknowledgementsDependencies {
  readonly stack: Libp2pStack;
  /** Returns an open connection to the peer, or null if there is none. */
  readonly findConnection: (peer: NodeId) => Connection | null;
  /** Called for each acknowledgement that arrives. */
  readonly onAcknowledged: (peer: NodeId, bytes: Uint8Array) => void;
  /** Called when a peer sends invalid data. */
  readonly onRefused: (peer: NodeId, reason: string) => void;
}

/** The sending side of one connection. */
interface OutboundChannel {
  /** The stream is null while it is being opened. */
  stream: Stream | null;
  /** The frames that wait for the stream to open. */
  readonly queuedFrames: Uint8Array[];
}

/** Sends and receives acknowledgements. An acknowledgement that can be neither sent nor queued is dropped. */
export class Acknowledgements {
  readonly #dependencies: AcknowledgementsDependencies;
  readonly #streamTimeoutMs: number;
  readonly #channels = new WeakMap<Connection, OutboundChannel>();

  constructor(dependencies: AcknowledgementsDependencies, options: { readonly streamTimeoutMs: number }) {
    this.#dependencies = dependencies;
    this.#streamTimeoutMs = options.streamTimeoutMs;
  }

  async start(): Promise<void> {
    await this.#dependencies.stack.handle(
      PROTOCOL,
      (stream, connection) => this.#handleInboundStream(stream, connection),
      { maxInboundStreams: MAX_STREAMS_PER_DIRECTION, maxOutboundStreams: MAX_STREAMS_PER_DIRECTION },
    );
  }

  send(peer: NodeId, bytes: Uint8Array): void {
    const connection = this.#dependencies.findConnection(peer);
    if (connection === null) return;

    const channel = this.#channels.get(connection);
    const frame = encodeFrame(bytes);
    if (channel === undefined || hasClosedStream(channel)) {
      void this.#openChannel(connection, frame);
    } else if (channel.stream !== null) {
      writeOrDrop(channel.stream, frame);
    } else if (channel.queuedFrames.length < MAX_QUEUED_FRAMES) {
      channel.queuedFrames.push(frame);
    }
  }

  async #openChannel(connection: Connection, firstFrame: Uint8Array): Promise<void> {
    const channel: OutboundChannel = { stream: null, queuedFrames: [firstFrame] };
    this.#channels.set(connection, channel);

    try {
      const stream = await connection.newStream(PROTOCOL, {
        signal: AbortSignal.timeout(this.#streamTimeoutMs),
        maxOutboundStreams: MAX_STREAMS_PER_DIRECTION,
      });
      channel.stream = stream;
      for (const frame of channel.queuedFrames.splice(0)) writeOrDrop(stream, frame);
    } catch {
      // The queued frames are dropped, and the next acknowledgement tries to open a stream again.
      this.#channels.delete(connection);
    }
  }

  #handleInboundStream(stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) {
      stream.abort(new Error('not a member'));
      return;
    }

    const decoder = new FrameDecoder(MAX_RELAY_MESSAGE_BYTES);
    stream.addEventListener('message', ({ data }) => {
      try {
        for (const bytes of decoder.push(data.subarray())) this.#dependencies.onAcknowledged(peer, bytes);
      } catch (error) {
        this.#dependencies.onRefused(peer, summarizeError(error));
        stream.abort(error instanceof Error ? error : new Error('broken acknowledgement'));
      }
    });

    // A sender ends its half of the stream only when it stops. This node then closes its own half too.
    stream.addEventListener('end', () => {
      stream.close().catch(() => stream.abort(new Error('acknowledgements ended')));
    });
  }
}

function hasClosedStream({ stream }: OutboundChannel): boolean {
  return stream !== null && stream.status !== 'open';
}

/** Writes a frame, unless the stream is closed or too much data is already waiting for the socket. */
function writeOrDrop(stream: Stream, frame: Uint8Array): void {
  if (stream.status !== 'open' || stream.writeBufferLength > MAX_QUEUED_BYTES) return;

  try {
    stream.send(frame);
  } catch {
    // The stream is no longer writable. The author will request the missing acknowledgement.
  }
}
