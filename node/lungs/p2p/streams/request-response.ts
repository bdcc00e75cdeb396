/**
 * Implements both sides of a simple libp2p protocol in which each call opens a stream, sends one frame with the
 * request, and receives one frame with the response. The test for large messages (links/mtu-probe.ts) and the exchange
 * of addresses (peers/peer-exchange.ts) are built on it.
 */
import { summarizeError } from '../libp2p/errors.ts';
import { encodeFrame, readFrame } from './framing.ts';
import type { Connection, Libp2pStack } from '../libp2p/types.ts';

export interface RequestProtocol {
  /** The protocol id that libp2p negotiates, such as `/aethel/members/1.0.0`. */
  readonly id: string;
  readonly maxRequestBytes: number;
  readonly maxResponseBytes: number;
}

/** The number of concurrent calls of one protocol, for each connection and direction. */
const MAX_CONCURRENT_CALLS = 4;

/**
 * Registers a handler for the requests of all peers. If a request is too large or too slow, its stream is reset.
 *
 * @param timeoutMs the time limit for reading the request and writing the response
 * @param respond computes the response to a request
 */
export async function serveProtocol(
  stack: Libp2pStack,
  protocol: RequestProtocol,
  timeoutMs: number,
  respond: (request: Uint8Array, connection: Connection) => Uint8Array,
): Promise<void> {
  await stack.handle(
    protocol.id,
    async (stream, connection) => {
      const signal = AbortSignal.timeout(timeoutMs);
      try {
        const requestBody = await readFrame(stream, protocol.maxRequestBytes, signal);
        const responseBody = respond(requestBody, connection);
        stream.send(encodeFrame(responseBody));
        await stream.close({ signal });
      } catch (error) {
        stream.abort(error instanceof Error ? error : new Error(summarizeError(error)));
      }
    },
    { maxInboundStreams: MAX_CONCURRENT_CALLS, maxOutboundStreams: MAX_CONCURRENT_CALLS },
  );
}

/**
 * Sends a request and returns the response. Rejects if the response is too large, if the stream or the connection
 * closes, or if `signal` is aborted.
 */
export async function sendProtocolRequest(
  connection: Connection,
  protocol: RequestProtocol,
  body: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const stream = await connection.newStream(protocol.id, {
    signal,
    maxOutboundStreams: MAX_CONCURRENT_CALLS,
  });
  try {
    const pendingResponse = readFrame(stream, protocol.maxResponseBytes, signal);
    // If `send` throws, nothing awaits the response, and its rejection would otherwise be unhandled.
    pendingResponse.catch(() => undefined);
    stream.send(encodeFrame(body));
    return await pendingResponse;
  } finally {
    // The call has either succeeded or failed, so the stream is no longer needed.
    stream.abort(new Error('request over'));
  }
}
