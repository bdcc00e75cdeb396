/**
 * The messages to and from a thread that verifies signatures. The memory is transferred, not copied:
 *
 *     u32 signatures
 *     signatures × (64 bytes, u32 length, message)
 *
 * The answer is the same memory with a verdict in the first byte of each signature: 1 when it is the author's.
 */
import { verifySigned, type Signed } from '../protocol/state/record.ts';
import { SIGNATURE_BYTES } from '../protocol/state/signature.ts';

const COUNT_BYTES = 4;
const HEAD_BYTES = SIGNATURE_BYTES + 4;

/** The size of the message for these signatures. */
export function batchBytes(signed: readonly Signed[]): number {
  let bytes = COUNT_BYTES;
  for (const { message } of signed) bytes += HEAD_BYTES + message.length;
  return bytes;
}

/** @param memory of `batchBytes` at least */
export function writeBatch(memory: ArrayBuffer, signed: readonly Signed[]): void {
  const batch = Buffer.from(memory);
  let at = batch.writeUInt32LE(signed.length, 0);
  for (const { signature, message } of signed) {
    batch.set(signature, at);
    at = batch.writeUInt32LE(message.length, at + SIGNATURE_BYTES);
    batch.set(message, at);
    at += message.length;
  }
}

/** In the thread: puts the verdicts into the batch. */
export function verifyBatch(memory: ArrayBuffer): void {
  const batch = Buffer.from(memory);
  let at = COUNT_BYTES;
  for (let left = batch.readUInt32LE(0); left > 0; left -= 1) {
    const from = at + HEAD_BYTES;
    const end = from + batch.readUInt32LE(from - 4);
    const signature = batch.subarray(at, at + SIGNATURE_BYTES);
    signature[0] = verifySigned({ signature, message: batch.subarray(from, end) }) ? 1 : 0;
    at = end;
  }
}

/** @returns one verdict for each signature of the batch */
export function readVerdicts(memory: ArrayBuffer, signed: readonly Signed[]): readonly boolean[] {
  const batch = new Uint8Array(memory);
  let at = COUNT_BYTES;
  return signed.map(({ message }) => {
    const verdict = batch[at];
    at += HEAD_BYTES + message.length;
    return verdict === 1;
  });
}
