/**
 * Two changes to yamux and Noise that guard nothing, but save processor time for each packet. Both need private
 * fields; packet-cost.test.ts fails when the libraries change them.
 */

/** The private members of a yamux stream that its window updates depend on. */
interface Windowed {
  readonly state: number;
  readonly recvWindow: number;
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}

/** yamux's `StreamState.Established`. In earlier states, an update also opens or accepts the stream. */
const ESTABLISHED = 3;
/** An update is sent once less than this share of the window is left. HashiCorp's yamux waits for a half. */
const LEFT_SHARE_MIN = 0.75;

/**
 * yamux answers every data frame, however small, with a window update, which doubles the number of packets.
 *
 * @see @chainsafe/libp2p-yamux, `stream.ts`: `handleData`
 */
export function withFewerWindowUpdates<S extends object>(stream: S): S {
  const windowed = stream as S & Windowed;
  const send = windowed.sendWindowUpdate.bind(stream);
  windowed.sendWindowUpdate = () => {
    const { state, recvWindow, recvWindowCapacity } = windowed;
    if (state !== ESTABLISHED || recvWindowCapacity < LEFT_SHARE_MIN * recvWindow) send();
  };
  return stream;
}

interface Bytes {
  readonly byteLength: number;
  get(index: number): number;
}

/**
 * After each packet, Noise looks for the length of the next one, which has rarely arrived. It then throws a RangeError
 * and catches it. Collecting that stack costs as much as writing to the socket.
 *
 * @see @chainsafe/libp2p-noise, `utils.ts`: `EncryptedMessageStream`
 */
export function readLengthsWithoutThrowing(connection: object): void {
  const { decoder } = connection as { readonly decoder: { lengthDecoder: (bytes: Bytes) => number } };
  // With an incomplete length, any positive answer makes the decoder wait for more.
  decoder.lengthDecoder = (bytes) => (bytes.byteLength < 2 ? 1 : 256 * bytes.get(0) + bytes.get(1));
}
