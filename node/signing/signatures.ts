/**
 * Deduplicates the signatures of records: all records of a commit share one. Recently verified commit signatures are
 * cached, because the records of a commit may arrive in several messages.
 */
import { signedOf, type Signed, type SignedRecord } from '../protocol/state/record.ts';

/** Commits remembered, half a MiB. A guess: what a busy cluster writes in some seconds. */
const GENUINE_MAX = 1_024;

export interface Signatures {
  /** without duplicates */
  readonly signed: readonly Signed[];
  /** for each record the position of its signature */
  readonly of: readonly number[];
}

export function signaturesOf(records: readonly SignedRecord[]): Signatures {
  const signed: Signed[] = [];
  const positions = new Map<string, number>();
  let last: Signed | null = null;
  let at = -1;
  const positionOf = (one: Signed): number => {
    const name = nameOf(one);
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

export class GenuineCommits {
  /** by their signatures, oldest first */
  readonly #known = new Map<string, Signed>();

  has(signed: Signed): boolean {
    return isSame(this.#known.get(nameOf(signed)), signed);
  }

  add(signed: Signed): void {
    if (this.#known.size >= GENUINE_MAX)
      for (const oldest of this.#known.keys()) {
        this.#known.delete(oldest);
        break;
      }
    // A copy, because the signature may be part of a large record.
    this.#known.set(nameOf(signed), { ...signed, signature: Uint8Array.from(signed.signature) });
  }
}

/** The signature is the lookup key. It could be copied onto another message, so `isSame` compares the messages. */
function nameOf({ signature }: Signed): string {
  return Buffer.from(signature.buffer, signature.byteOffset, signature.length).toString('latin1');
}

function isSame(known: Signed | undefined, signed: Signed): boolean {
  return known === signed || (known !== undefined && Buffer.compare(known.message, signed.message) === 0);
}
