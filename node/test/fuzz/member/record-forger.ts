/** Signs the records of the lying member. It holds two keys: its own, and that of an author who is no member. */
import type { NodeId } from '../../../protocol/ids.ts';
import { signRecord, type LatticeRecord, type SignedRecord } from '../../../protocol/state/record.ts';
import type { Signer } from '../../../protocol/state/signature.ts';
import { testIdentity } from '../../../../test/support/records.ts';

/** Records by the liar's own key would make its core suspect a copy of itself, so most have this author. */
const ACCOMPLICE = testIdentity(201);
const DAY_MS = 86_400_000;

export class RecordForger {
  readonly accomplice: NodeId = ACCOMPLICE.id;
  readonly #self: Signer;
  readonly #numbered: SignedRecord[] = [];
  /** The sequences below this one are left for the contexts. */
  #sequence = 1_000;

  constructor(self: Signer) {
    this.#self = self;
  }

  /** Creates a valid record with a new dot and a new key, in which every optional field is present. */
  create(): SignedRecord {
    this.#sequence += 1;
    const now = Date.now();
    const fields = {
      key: `false/${this.#sequence}`,
      value: '"false"',
      expiresAt: now + DAY_MS,
      dot: { author: this.accomplice, sequence: this.#sequence },
      context: [{ author: this.accomplice, sequence: 500, after: 1 }],
      stamp: { wallMs: now, counter: 0 },
    } satisfies Required<LatticeRecord>;
    return this.sign(fields);
  }

  /** Returns the same record for the same index, so that long lists do not make the state grow. */
  getNth(index: number): SignedRecord {
    this.#numbered[index] ??= this.create();
    return this.#numbered[index];
  }

  /** The signature is valid if the author is the liar or its accomplice. @throws CodecError for illegal fields */
  sign(fields: LatticeRecord): SignedRecord {
    const signer = fields.dot.author === this.#self.id ? this.#self : ACCOMPLICE;
    // A tombstone cannot have a time of expiry.
    const expiresAt = fields.value === null ? undefined : (fields.expiresAt ?? undefined);
    return signRecord({ ...fields, expiresAt }, (bytes) => signer.sign(bytes));
  }

  /** Creates a record in the liar's own name that replaces all its earlier records of this key. */
  createOwn(key: string, value: string): SignedRecord {
    const now = Date.now();
    const dot = { author: this.#self.id, sequence: now * 1_000 };
    const context = [{ ...dot, sequence: dot.sequence - 1 }];
    return this.sign({ key, value, dot, context, stamp: { wallMs: now, counter: 0 } });
  }

  createWithWrongSignature(): SignedRecord {
    return signRecord(this.create(), (bytes) => this.#self.sign(bytes));
  }

  createEquivocation(): SignedRecord {
    return this.sign({ ...this.create(), dot: this.getNth(0).dot });
  }
}

export function isRecord(value: unknown): value is SignedRecord {
  return typeof value === 'object' && value !== null && 'dot' in value && 'bytes' in value;
}

/** Returns the fields that the author chooses. The id and the bytes follow from them. */
export function getSignedFields(record: SignedRecord): Record<keyof LatticeRecord, unknown> {
  const { key, value, expiresAt, dot, context, stamp } = record;
  return { key, value, expiresAt, dot, context, stamp };
}
