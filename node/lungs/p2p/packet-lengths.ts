/**
 * After each packet, Noise looks for the length of the next one, which has rarely arrived. It then throws a new
 * RangeError, and its decoder catches it. Collecting the stack for it took 2.7 % of a busy node's main thread, as much
 * as writing to the sockets. So our connections read lengths with a function that throws nothing.
 *
 * @see @chainsafe/libp2p-noise, `utils.ts`: `EncryptedMessageStream`; @libp2p/utils, `length-prefixed-decoder.ts`
 */
import { afterHandshake } from './after-handshake.ts';
import type { MakeEncrypter } from './types.ts';

interface Bytes {
  readonly byteLength: number;
  get(index: number): number;
}

export function withQuickLengths(make: MakeEncrypter): MakeEncrypter {
  return afterHandshake(make, hasten);
}

/** Another version of Noise may have no such decoder. In that case nothing is patched. */
function hasten(secured: { readonly connection: object }): void {
  const decoder = 'decoder' in secured.connection ? secured.connection.decoder : null;
  if (typeof decoder === 'object' && decoder !== null && 'lengthDecoder' in decoder)
    decoder.lengthDecoder = lengthIn;
}

/** @returns bytes of the next packet; 1 where the length has not arrived: then the decoder waits for more */
function lengthIn(bytes: Bytes): number {
  if (bytes.byteLength < 2) return 1;
  return 256 * bytes.get(0) + bytes.get(1);
}
