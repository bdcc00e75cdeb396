/**
 * Two optimisations that save processor time for each packet: one in yamux (libp2p's stream multiplexer) and one in
 * Noise (libp2p's encryption). Both patch private fields of these libraries. packet-cost.test.ts fails when a new
 * version of a library changes those fields.
 */

/**
 * The private members of a yamux stream that control its window updates. The receive window limits how many bytes the
 * other side may send, and a window update permits it to send more.
 */
interface YamuxStreamInternals {
  readonly state: number;
  /** The full size of the receive window, in bytes. */
  readonly recvWindow: number;
  /** The number of bytes that are still free in the receive window. */
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}

/**
 * The value of yamux's `StreamState.Established`. In earlier states, a window update also opens or accepts the stream,
 * so it must not be skipped.
 */
const ESTABLISHED_STATE = 3;

/** An update is sent once less than this fraction of the window is free. HashiCorp's yamux uses one half. */
const MIN_FREE_WINDOW_FRACTION = 0.75;

/**
 * Patches a stream so that it sends a window update only after a quarter of its receive window has been used. By
 * default, yamux sends an update for every data frame, however small, which doubles the number of packets.
 *
 * @see @chainsafe/libp2p-yamux, `stream.ts`: `handleData`
 */
export function withFewerWindowUpdates<S extends object>(stream: S): S {
  const internals = stream as S & YamuxStreamInternals;
  const sendWindowUpdate = internals.sendWindowUpdate.bind(stream);
  internals.sendWindowUpdate = () => {
    const { state, recvWindow, recvWindowCapacity } = internals;
    const isWindowLow = recvWindowCapacity < MIN_FREE_WINDOW_FRACTION * recvWindow;
    if (state !== ESTABLISHED_STATE || isWindowLow) sendWindowUpdate();
  };
  return stream;
}

/** Noise puts the length in front of each packet, as a big-endian number of this many bytes. */
const LENGTH_PREFIX_BYTES = 2;

interface ByteList {
  readonly byteLength: number;
  get(index: number): number;
}

/**
 * Patches a Noise connection so that it does not throw while it waits for the length of a packet.
 *
 * After each packet, Noise tries to read the length of the next packet, which usually has not arrived yet. Noise then
 * throws a RangeError and catches it. Collecting the error's stack trace costs as much as a write to the socket.
 *
 * @see @chainsafe/libp2p-noise, `utils.ts`: `EncryptedMessageStream`
 */
export function readLengthsWithoutThrowing(connection: object): void {
  const { decoder } = connection as { readonly decoder: { lengthDecoder: (bytes: ByteList) => number } };
  decoder.lengthDecoder = (bytes) => {
    // The length has not fully arrived. Returning any positive number makes the decoder wait for more bytes.
    if (bytes.byteLength < LENGTH_PREFIX_BYTES) return 1;

    const highByte = bytes.get(0);
    const lowByte = bytes.get(1);
    return 256 * highByte + lowByte;
  };
}
