/**
 * Protects libp2p from a peer that sends an endless length prefix while the two sides negotiate a protocol.
 *
 * libp2p's `lpStream` reads a length prefix (a varint) byte by byte, and applies its size limits only when the varint
 * ends. It does not yield to the event loop meanwhile, and closing the stream does not stop it. Such bytes must
 * therefore be refused before `lpStream` receives them. libp2p reads varints in three places:
 *
 * - When it negotiates the encryption. Here private-network/greeting.ts allows only one fixed text.
 * - When it negotiates the stream multiplexer (muxer). `requireEarlyMuxer` makes this negotiation unnecessary.
 * - At the start of each stream. `guardNegotiation` checks the negotiation of the stream's protocol. It also checks the
 *   response of "identify", the protocol with which libp2p peers describe themselves.
 *
 * @see @libp2p/utils, `stream-utils.ts`; https://github.com/multiformats/multistream-select
 */
import { FrameError } from '../../../errors.ts';
import type { Stream } from '../libp2p/types.ts';

/** An honest peer sends two messages to choose a protocol: the multistream-select header and the protocol's name. */
const PROTOCOL_CHOICE_MESSAGES = 2;

/** After the two messages that choose the protocol, identify reads at most ten more messages. */
const MAX_NEGOTIATION_MESSAGES = 12;

const IDENTIFY_PROTOCOL_PREFIX = '/ipfs/id/';

/** This bit is set in every byte of a varint except the last. The lower seven bits hold a digit in base 128. */
const CONTINUATION_BIT = 0x80;
const VARINT_BASE = 128;

/** A stream, including the private method through which the muxer delivers data to it. */
export interface MuxedStream extends Stream {
  /** Receives the data of one frame. If this method throws, the connection is closed. */
  onData(data: { subarray(): Uint8Array }): void;
}

/**
 * Refuses a peer that did not choose a muxer early, that is, during the encryption (Noise) handshake.
 *
 * @throws FrameError if the handshake named no muxer
 */
export function requireEarlyMuxer({ streamMuxer }: { readonly streamMuxer?: unknown }): void {
  if (streamMuxer === undefined) throw new FrameError('the handshake names no muxer');
}

/**
 * Checks the negotiation messages on a new stream before libp2p reads them. The check removes itself from the stream
 * after the last of these messages.
 *
 * An outbound stream must propose only one protocol, because the response to a second proposal would not be checked.
 *
 * @param protocols the protocols that the peer may choose for an inbound stream
 */
export function guardNegotiation(stream: MuxedStream, protocols: readonly string[]): MuxedStream {
  const deliver = stream.onData.bind(stream);
  let unparsedBytes: Buffer = Buffer.alloc(0);
  let messageCount = 0;

  const isLastMessage = (text: string): boolean => {
    // The negotiation of an inbound stream ends when the peer names a supported protocol.
    if (stream.direction === 'inbound') return protocols.some((protocol) => text === `${protocol}\n`);
    // On an outbound stream, it ends with the peer's second message. An identify stream is the exception and stays
    // guarded, because its response is length-prefixed too.
    return messageCount === PROTOCOL_CHOICE_MESSAGES && !text.includes(IDENTIFY_PROTOCOL_PREFIX);
  };

  // The guard parses a copy of the data, and passes the data on unchanged unless it finds a problem.
  stream.onData = (data) => {
    unparsedBytes = Buffer.concat([unparsedBytes, data.subarray()]);

    let message = parseFirstMessage(unparsedBytes);
    while (message !== null) {
      messageCount += 1;
      if (messageCount > MAX_NEGOTIATION_MESSAGES) throw new FrameError('a negotiation does not end');

      unparsedBytes = message.rest;
      if (isLastMessage(message.text)) {
        stream.onData = deliver;
        break;
      }
      message = parseFirstMessage(unparsedBytes);
    }

    deliver(data);
  };
  return stream;
}

/**
 * Parses the first length-prefixed message in `bytes`.
 *
 * @returns the message and the bytes after it, or null if the message is still incomplete
 * @throws FrameError if the length prefix is longer than two bytes. Two bytes are enough, because libp2p accepts no
 *   message above 8 KiB here.
 */
function parseFirstMessage(bytes: Buffer): { readonly text: string; readonly rest: Buffer } | null {
  const firstByte = bytes[0] ?? 0;
  const secondByte = bytes[1] ?? 0;
  const isTwoBytePrefix = firstByte >= CONTINUATION_BIT;
  if (isTwoBytePrefix && secondByte >= CONTINUATION_BIT) throw new FrameError('a length prefix is too long');

  const prefixLength = isTwoBytePrefix ? 2 : 1;
  // The first byte holds the low digit of the length, and the second byte holds the high digit.
  const messageLength = isTwoBytePrefix ? firstByte - CONTINUATION_BIT + secondByte * VARINT_BASE : firstByte;
  const end = prefixLength + messageLength;
  if (bytes.length < end) return null;

  return { text: bytes.toString('utf8', prefixLength, end), rest: bytes.subarray(end) };
}
