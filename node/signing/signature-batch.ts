/**
 * Defines the binary format in which verifying-threads.ts sends a batch of signatures to a worker thread, and in which
 * the worker (verifying-worker.ts) returns the results. The buffer is transferred between the threads, not copied.
 *
 *     batch = number of entries (uint32), entries
 *     entry = signature (64 bytes), length of the message (uint32), signed message
 *
 * The worker returns the same buffer. It overwrites the first byte of each signature with the result, which is 1 if the
 * signature is valid and 0 if it is not.
 */
import { verifySignedStatement, type SignedStatement } from '../protocol/state/record.ts';
import { SIGNATURE_BYTES } from '../protocol/state/signature.ts';

const ENTRY_COUNT_BYTES = 4;
const MESSAGE_LENGTH_BYTES = 4;
const ENTRY_HEADER_BYTES = SIGNATURE_BYTES + MESSAGE_LENGTH_BYTES;

const RESULT_VALID = 1;
const RESULT_INVALID = 0;

/** Returns the size of the buffer that `writeBatch` needs for these messages. */
export function computeBatchBytes(signedMessages: readonly SignedStatement[]): number {
  let bytes = ENTRY_COUNT_BYTES;
  for (const { message } of signedMessages) bytes += ENTRY_HEADER_BYTES + message.length;
  return bytes;
}

/** Encodes the messages and their signatures into the buffer, which must have at least `computeBatchBytes` bytes. */
export function writeBatch(buffer: ArrayBuffer, signedMessages: readonly SignedStatement[]): void {
  const batch = Buffer.from(buffer);
  batch.writeUInt32LE(signedMessages.length, 0);

  let offset = ENTRY_COUNT_BYTES;
  for (const { signature, message } of signedMessages) {
    batch.set(signature, offset);
    batch.writeUInt32LE(message.length, offset + SIGNATURE_BYTES);
    batch.set(message, offset + ENTRY_HEADER_BYTES);
    offset += ENTRY_HEADER_BYTES + message.length;
  }
}

/** Verifies each signature of the batch, and writes the results into the buffer. This function runs in the worker. */
export function verifyBatch(buffer: ArrayBuffer): void {
  const batch = Buffer.from(buffer);
  const entryCount = batch.readUInt32LE(0);

  let offset = ENTRY_COUNT_BYTES;
  for (let index = 0; index < entryCount; index += 1) {
    const signature = batch.subarray(offset, offset + SIGNATURE_BYTES);
    const messageLength = batch.readUInt32LE(offset + SIGNATURE_BYTES);
    const messageStart = offset + ENTRY_HEADER_BYTES;
    const message = batch.subarray(messageStart, messageStart + messageLength);

    signature[0] = verifySignedStatement({ signature, message }) ? RESULT_VALID : RESULT_INVALID;
    offset = messageStart + messageLength;
  }
}

/**
 * Reads the results from a buffer that the worker has returned.
 *
 * @param signedMessages the messages that were written into the buffer
 * @returns for each message, whether its signature is valid
 */
export function readBatchResults(
  buffer: ArrayBuffer,
  signedMessages: readonly SignedStatement[],
): readonly boolean[] {
  const batch = new Uint8Array(buffer);
  const results: boolean[] = [];

  let offset = ENTRY_COUNT_BYTES;
  for (const { message } of signedMessages) {
    results.push(batch[offset] === RESULT_VALID);
    offset += ENTRY_HEADER_BYTES + message.length;
  }
  return results;
}
