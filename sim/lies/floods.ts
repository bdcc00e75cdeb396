/** Genuine records that an honest node would not write: they fill memory and disk, or lock keys. */
import { hash } from 'node:crypto';
import { CERTIFICATE, certificateKey } from '../../node/protocol/members/certificate.ts';
import { signRecord, type Dot, type VerifiedRecord } from '../../node/protocol/state/record.ts';
import { identityFromSeed, type Signer } from '../../node/protocol/state/signature.ts';
import type { LiarModules, Lies } from '../liar.ts';

/** Records spread at once: they fit into one message of gossip. */
const PORTION = 250;

/** Different records under one sequence number. */
export function equivocates(modules: LiarModules): Lies {
  const sequence = nextSequence(modules);
  return flood(1_000, (n) => written(modules, { key: `twice/${n}`, value: `${n}`, sequence }));
}

/** Concurrent writes to one key: none of them covers another. */
export function crowdsKey(modules: LiarModules): Lies {
  const first = nextSequence(modules);
  return flood(2_000, (n) => written(modules, { key: 'crowded', value: `${n}`, sequence: first + n }));
}

/** A write that claims to replace those of 255 authors who never existed. */
export function fillsContext(modules: LiarModules): Lies {
  const context = Array.from({ length: 255 }, (_, n) => ({ author: invented(n).id, sequence: 1 }));
  const sequence = nextSequence(modules);
  return flood(1, () => written(modules, { key: 'locked', value: '0', sequence, context }));
}

/** Writes of thousands of authors who never existed. */
export function inventsAuthors(modules: LiarModules): Lies {
  return flood(4_200, (n) =>
    written(modules, { key: `stranger/${n}`, value: `${n}`, sequence: 1, author: invented(n) }),
  );
}

/** Certificates for members that do not exist. */
export function inventsMembers(modules: LiarModules): Lies {
  const { self } = modules;
  const first = nextSequence(modules);
  return flood(100, (n) => {
    const key = certificateKey(self, invented(n).id);
    return written({ ...modules, keys: '' }, { key, value: CERTIFICATE, sequence: first + n });
  });
}

function flood(count: number, make: (n: number) => VerifiedRecord): Lies {
  let next = 0;
  const records = (): readonly VerifiedRecord[] => {
    const from = next;
    next = Math.min(count, next + PORTION);
    return Array.from({ length: next - from }, (_, n) => make(from + n));
  };
  return { records };
}

interface Written {
  readonly key: string;
  readonly value: string;
  readonly sequence: number;
  /** Default: replaces nothing. */
  readonly context?: readonly Dot[];
  /** Default: the liar itself. */
  readonly author?: Signer;
}

function written(
  { self, sign, wallMs, keys }: LiarModules,
  { key, value, sequence, context = [], author = { id: self, sign } }: Written,
): VerifiedRecord {
  return signRecord(
    {
      key: `${keys}${key}`,
      value,
      dot: { author: author.id, sequence },
      context: context.toSorted((a, b) => (a.author < b.author ? -1 : 1)),
      stamp: { wallMs: wallMs(), counter: 0 },
    },
    (bytes) => author.sign(bytes),
  );
}

/** Honest nodes start their sequences from their clock in µs too. */
export function nextSequence({ wallMs }: LiarModules): number {
  return Math.floor(wallMs() * 1_000);
}

function invented(n: number): Signer {
  return identityFromSeed(Buffer.from(hash('sha256', `invented ${n}`, 'hex'), 'hex'));
}
