/**
 * Acknowledgements of gossip: a member tells the author that a message is on its disk. They are small and get no reply.
 * Each side of a connection opens one stream with its first acknowledgement and reuses it, because a stream per message
 * would cost more than the message. The author asks for acknowledgements that do not arrive.
 */
import type { NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { RELAYED_BYTES_MAX } from '../../../protocol/gossip/batch.ts';
import { reasonOf } from '../libp2p/errors.ts';
import { FrameDecoder, frameOf } from './framing.ts';
import type { Connection, Stack, Stream } from '../libp2p/types.ts';

const PROTOCOL = '/aethel/acks/1.0.0';
const STREAMS_MAX = 2;
/** Frames that wait for the stream to open, or for the socket; further ones are dropped. A guess. */
const WAITING_MAX = 64;
const WAITING_BYTES_MAX = WAITING_MAX * RELAYED_BYTES_MAX;

export interface AcknowledgementsModules {
  readonly stack: Stack;
  readonly connectionTo: (peer: NodeId) => Connection | null;
  readonly onAcknowledged: (peer: NodeId, bytes: Uint8Array) => void;
  readonly onRefused: (peer: NodeId, reason: string) => void;
}

interface Outbound {
  /** null: it is being opened */
  stream: Stream | null;
  readonly waiting: Uint8Array[];
}

/** Sends and receives them. One that cannot be sent now is dropped. */
export class Acknowledgements {
  readonly #modules: AcknowledgementsModules;
  readonly #streamTimeoutMs: number;
  readonly #outbounds = new WeakMap<Connection, Outbound>();

  constructor(modules: AcknowledgementsModules, options: { readonly streamTimeoutMs: number }) {
    this.#modules = modules;
    this.#streamTimeoutMs = options.streamTimeoutMs;
  }

  async start(): Promise<void> {
    await this.#modules.stack.handle(PROTOCOL, (stream, connection) => this.#accept(stream, connection), {
      maxInboundStreams: STREAMS_MAX,
      maxOutboundStreams: STREAMS_MAX,
    });
  }

  send(peer: NodeId, bytes: Uint8Array): void {
    const connection = this.#modules.connectionTo(peer);
    if (connection === null) return;
    const outbound = this.#outbounds.get(connection);
    const frame = frameOf(bytes);
    if (outbound === undefined || (outbound.stream !== null && outbound.stream.status !== 'open'))
      void this.#open(connection, frame);
    else if (outbound.stream !== null) write(outbound.stream, frame);
    else if (outbound.waiting.length < WAITING_MAX) outbound.waiting.push(frame);
  }

  async #open(connection: Connection, first: Uint8Array): Promise<void> {
    const outbound: Outbound = { stream: null, waiting: [first] };
    this.#outbounds.set(connection, outbound);
    try {
      const stream = await connection.newStream(PROTOCOL, {
        signal: AbortSignal.timeout(this.#streamTimeoutMs),
        maxOutboundStreams: STREAMS_MAX,
      });
      outbound.stream = stream;
      for (const frame of outbound.waiting.splice(0)) write(stream, frame);
    } catch {
      this.#outbounds.delete(connection);
    }
  }

  #accept(stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) return stream.abort(new Error('not a member'));
    const decoder = new FrameDecoder(RELAYED_BYTES_MAX);
    stream.addEventListener('message', ({ data }) => {
      try {
        for (const bytes of decoder.push(data.subarray())) this.#modules.onAcknowledged(peer, bytes);
      } catch (error) {
        this.#modules.onRefused(peer, reasonOf(error));
        stream.abort(error instanceof Error ? error : new Error('broken acknowledgement'));
      }
    });
    // The sender never ends its stream while it lives, so this half ends with it.
    stream.addEventListener(
      'end',
      () => void stream.close().catch(() => stream.abort(new Error('acknowledgements ended'))),
    );
  }
}

function write(stream: Stream, frame: Uint8Array): void {
  if (stream.status !== 'open' || stream.writeBufferLength > WAITING_BYTES_MAX) return;
  try {
    stream.send(frame);
  } catch {
    // The stream can no longer be written. The author asks for what it misses.
  }
}
