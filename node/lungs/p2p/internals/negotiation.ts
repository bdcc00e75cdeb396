/**
 * Keeps endless length prefixes away from libp2p. Its `lpStream` reads a varint byte by byte, and applies its limits
 * only when the varint ends. It does not yield meanwhile, and closing the stream does not stop it. So the bytes must be
 * refused before it gets them. It reads varints in three places:
 *
 *   the choice of encryption   greeting.ts allows only one text
 *   the choice of a muxer      `requireEarlyMuxer` makes it unnecessary
 *   the start of a stream      `guardNegotiation` checks the choice of its protocol, and the answer to identify
 *
 * @see @libp2p/utils, `stream-utils.ts`; https://github.com/multiformats/multistream-select
 */
import { FrameError } from '../../../errors.ts';
import type { Stream } from '../libp2p/types.ts';

/** A member sends two to choose a protocol, and identify reads ten more at most. */
const MESSAGES_MAX = 12;
const IDENTIFY = '/ipfs/id/';
/** The bit of a varint's byte that announces a further byte. */
const MORE = 0x80;

export interface MuxedStream extends Stream {
  /** takes the data of one frame; an error closes the connection */
  onData(data: { subarray(): Uint8Array }): void;
}

/** Refuses a peer that named no muxer in the Noise handshake. @throws FrameError */
export function requireEarlyMuxer({ streamMuxer }: { readonly streamMuxer?: unknown }): void {
  if (streamMuxer === undefined) throw new FrameError('the handshake names no muxer');
}

/**
 * Checks the messages that libp2p will read from a new stream, and then removes itself.
 *
 * An outbound stream must propose only one protocol. The answer to a second proposal would not be checked.
 *
 * @param protocols those that the peer may choose for an inbound stream
 */
export function guardNegotiation(stream: MuxedStream, protocols: readonly string[]): MuxedStream {
  const deliver = stream.onData.bind(stream);
  let unread: Buffer = Buffer.alloc(0);
  let count = 0;
  const isLast = (text: string): boolean =>
    stream.direction === 'inbound'
      ? protocols.some((protocol) => text === `${protocol}\n`)
      : count === 2 && !text.includes(IDENTIFY);
  stream.onData = (data) => {
    unread = Buffer.concat([unread, data.subarray()]);
    for (let message = firstOf(unread); message !== null; message = firstOf(unread)) {
      count += 1;
      if (count > MESSAGES_MAX) throw new FrameError('a negotiation does not end');
      unread = message.rest;
      if (isLast(message.text)) {
        stream.onData = deliver;
        break;
      }
    }
    deliver(data);
  };
  return stream;
}

/**
 * @returns the first message; null while it is incomplete
 * @throws FrameError when its length takes more than two bytes. libp2p accepts no message above 8 KiB here
 */
function firstOf(bytes: Buffer): { readonly text: string; readonly rest: Buffer } | null {
  const [low = 0, high = 0] = bytes;
  if (low >= MORE && high >= MORE) throw new FrameError('a length prefix is too long');
  const [start, length] = low < MORE ? [1, low] : [2, low - MORE + high * MORE];
  const end = start + length;
  return bytes.length < end ? null : { text: bytes.toString('utf8', start, end), rest: bytes.subarray(end) };
}
