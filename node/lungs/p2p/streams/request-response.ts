/** Small protocols that use one stream for each call: one frame with the request, and one with the response. */
import { reasonOf } from '../libp2p/errors.ts';
import { frameOf, readFrame } from './framing.ts';
import type { Connection, Stack } from '../libp2p/types.ts';

export interface RequestProtocol {
  /** libp2p's name of the protocol */
  readonly id: string;
  readonly requestBytesMax: number;
  readonly responseBytesMax: number;
}

/** Calls of one protocol at a time, for each connection and direction. */
const STREAMS_MAX = 4;

/**
 * Answers the requests of all peers. The stream of a request that is too large or too slow is reset.
 *
 * @param timeoutMs for reading the request and writing the response
 */
export async function serve(
  stack: Stack,
  protocol: RequestProtocol,
  timeoutMs: number,
  respond: (request: Uint8Array, connection: Connection) => Uint8Array,
): Promise<void> {
  await stack.handle(
    protocol.id,
    async (stream, connection) => {
      const signal = AbortSignal.timeout(timeoutMs);
      try {
        stream.send(frameOf(respond(await readFrame(stream, protocol.requestBytesMax, signal), connection)));
        await stream.close({ signal });
      } catch (error) {
        stream.abort(error instanceof Error ? error : new Error(reasonOf(error)));
      }
    },
    { maxInboundStreams: STREAMS_MAX, maxOutboundStreams: STREAMS_MAX },
  );
}

/** Rejects when the response is too large, the stream or the connection closes, or `signal` aborts. */
export async function request(
  connection: Connection,
  protocol: RequestProtocol,
  body: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const stream = await connection.newStream(protocol.id, { signal, maxOutboundStreams: STREAMS_MAX });
  try {
    const response = readFrame(stream, protocol.responseBytesMax, signal);
    // If sending throws first, nobody awaits the response, and its rejection would be unhandled.
    response.catch(() => undefined);
    stream.send(frameOf(body));
    return await response;
  } finally {
    stream.abort(new Error('request over'));
  }
}
