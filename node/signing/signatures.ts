/**
 * Avoids verifying the same signature twice. An author signs several records together, as one commit, so all records of
 * a commit share one signature. This file finds the distinct signatures in a list of records. It also caches recently
 * verified signatures, because the records of a commit may arrive in several messages.
 */
import { viewAsBuffer } from '../protocol/state/stored-form.ts';
import { getSignedStatement, type SignedStatement, type SignedRecord } from '../protocol/state/record.ts';

/**
 * The maximum number of cached commits, which take half a MiB. The value is a guess, and covers what a busy cluster
 * writes in a few seconds.
 */
const MAX_CACHED_COMMITS = 1_024;

/** The distinct signatures of a list of records. */
export interface DistinctSignatures {
  /** The signatures, each with the message that it signs, without duplicates. */
  readonly signedMessages: readonly SignedStatement[];
  /** For each record, the index of its signature in `signedMessages`. */
  readonly signatureIndexByRecord: readonly number[];
}

/** Finds the distinct signatures of the records, so that each signature needs to be verified only once. */
export function findDistinctSignatures(records: readonly SignedRecord[]): DistinctSignatures {
  const distinctMessages: SignedStatement[] = [];
  const indexBySignature = new Map<string, number>();

  const findOrAddIndex = (signedMessage: SignedStatement): number => {
    const signatureKey = toBinaryString(signedMessage.signature);
    const existingIndex = indexBySignature.get(signatureKey);
    // An attacker could copy a signature onto another message, so the messages are compared too.
    if (existingIndex !== undefined && hasSameMessage(distinctMessages[existingIndex], signedMessage)) {
      return existingIndex;
    }

    const newIndex = distinctMessages.length;
    distinctMessages.push(signedMessage);
    indexBySignature.set(signatureKey, newIndex);
    return newIndex;
  };

  const indexes: number[] = [];
  let previousMessage: SignedStatement | null = null;
  // The first record always replaces this placeholder, because it has no previous message.
  let currentIndex = -1;
  for (const record of records) {
    const signedMessage = getSignedStatement(record);
    // Adjacent records of one commit often share one `signedMessage` object. The lookup is then skipped.
    if (signedMessage !== previousMessage) currentIndex = findOrAddIndex(signedMessage);
    previousMessage = signedMessage;
    indexes.push(currentIndex);
  }
  return { signedMessages: distinctMessages, signatureIndexByRecord: indexes };
}

/** Remembers the commits whose signatures were most recently found valid. When full, it evicts the oldest commit. */
export class VerifiedCommitCache {
  /**
   * The signed messages by their signatures, oldest first. Both are stored as strings, because a small buffer would
   * keep alive the whole 64 KiB block that it shares with other buffers.
   */
  readonly #messageBySignature = new Map<string, string>();

  has({ signature, message }: SignedStatement): boolean {
    const cachedMessage = this.#messageBySignature.get(toBinaryString(signature));
    return cachedMessage !== undefined && cachedMessage === toBinaryString(message);
  }

  add({ signature, message }: SignedStatement): void {
    if (this.#messageBySignature.size >= MAX_CACHED_COMMITS) {
      const [oldestSignature] = this.#messageBySignature.keys();
      if (oldestSignature !== undefined) this.#messageBySignature.delete(oldestSignature);
    }
    this.#messageBySignature.set(toBinaryString(signature), toBinaryString(message));
  }
}

/** Converts bytes to a string with one character for each byte. */
function toBinaryString(bytes: Uint8Array): string {
  return viewAsBuffer(bytes).toString('latin1');
}

function hasSameMessage(existing: SignedStatement | undefined, candidate: SignedStatement): boolean {
  if (existing === undefined) return false;
  return existing === candidate || Buffer.compare(existing.message, candidate.message) === 0;
}
