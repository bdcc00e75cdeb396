/**
 * Deduplicates the signatures of records: all records of a commit share one. Recently verified commit signatures are
 * cached, because the records of a commit may arrive in several messages.
 */
import { bufferOf } from '../protocol/state/kept-record.ts';
import { signedOf, type Signed, type SignedRecord } from '../protocol/state/record.ts';

/** Commits remembered, half a MiB. A guess: what a busy cluster writes in some seconds. */
const GENUINE_MAX = 1_024;

/** The distinct signatures of a list of records. */
export interface Signatures {
  /** without duplicates */
  readonly signed: readonly Signed[];
  /** for each record the position of its signature */
  readonly of: readonly number[];
}

/** Finds the distinct signatures, so that each is verified once. */
export function signaturesOf(records: readonly SignedRecord[]): Signatures {
  const signed: Signed[] = [];
  const positions = new Map<string, number>();
  let last: Signed | null = null;
  let at = -1;
  const positionOf = (one: Signed): number => {
    const name = textOf(one.signature);
    const known = positions.get(name);
    if (known !== undefined && isSame(signed[known], one)) return known;
    positions.set(name, signed.length);
    return signed.push(one) - 1;
  };
  const of = records.map((record) => {
    const one = signedOf(record);
    // Records that came together have the same object.
    if (one !== last) at = positionOf(one);
    last = one;
    return at;
  });
  return { signed, of };
}

/** The commit signatures that were last found genuine, with their messages. */
export class VerifiedCommitCache {
  /**
   * Messages by their signatures, oldest first. Both are texts, because a small buffer would keep alive the 64 KiB that
   * it shares with others.
   */
  readonly #known = new Map<string, string>();

  has({ signature, message }: Signed): boolean {
    const known = this.#known.get(textOf(signature));
    return known !== undefined && known === textOf(message);
  }

  add({ signature, message }: Signed): void {
    if (this.#known.size >= GENUINE_MAX)
      for (const oldest of this.#known.keys()) {
        this.#known.delete(oldest);
        break;
      }
    this.#known.set(textOf(signature), textOf(message));
  }
}

function textOf(bytes: Uint8Array): string {
  return bufferOf(bytes).toString('latin1');
}

/** A signature could be copied onto another message, so the messages are compared too. */
function isSame(known: Signed | undefined, signed: Signed): boolean {
  return known === signed || (known !== undefined && Buffer.compare(known.message, signed.message) === 0);
}
