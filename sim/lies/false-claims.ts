/**
 * Lies about what a member has, has seen, and has replaced.
 * Each tells everybody the same lie, in every message.
 */
import { ByteReader, ByteWriter } from '../../node/protocol/codec.ts';
import { publicKeyOf, type Digest, type NodeId } from '../../node/protocol/ids.ts';
import { acknowledgerOf } from '../../node/protocol/state/acknowledgement.ts';
import { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { recordsOf, type SyncRequest } from '../../node/protocol/sync/messages.ts';
import type { Answer, LiarModules, Lies } from '../liar.ts';
import { below } from '../rng.ts';

export const NO_ROOT = 'f'.repeat(64) as Digest;
const AHEAD_MS = 600_000;

/** Claims to have no records, and to have replaced every record that others offer. */
export function coversAll(): Lies {
  const root = NO_ROOT;
  return {
    beacon: (truth) => ({ ...truth, root, isHealing: false }),
    question: (truth) => ({ ...truth, root }),
    answer: (truth, question) => {
      switch (truth.type) {
        case 'missing':
          return { ...truth, root, vector: new VersionVector(), after: null, left: 0, records: [] };
        case 'differences':
          return { ...truth, root, ...nothingBelow(question) };
        case 'transferred': {
          const covered = recordsOf(question).map((_, position) => position);
          return { ...truth, root, refused: 0, covered, records: [] };
        }
      }
    },
  };
}

/** Claims to have the listener's root and to have seen everything. Never sends records. */
export function echoes({ rng, members, wallMs }: LiarModules): Lies {
  const rootOf = (to: NodeId | null, truth: Digest): Digest => {
    const others = members();
    return (others.find(({ id }) => id === to) ?? others[below(rng, others.length)])?.root ?? truth;
  };
  const everything = (): VersionVector =>
    vectorUpTo(
      members().map(({ id }) => id),
      Math.floor(wallMs() * 1_000),
    );
  return {
    beacon: (truth, to) => ({
      ...truth,
      root: rootOf(to, truth.root),
      isHealing: false,
      vector: everything(),
    }),
    question: (truth) =>
      truth.type === 'delta' || truth.type === 'transfer' ? { ...truth, records: [] } : truth,
    answer: (truth, question) => {
      const { root } = question;
      switch (truth.type) {
        case 'missing':
          return { ...truth, root, vector: everything(), after: null, left: 0, records: [] };
        case 'transferred':
          return { ...truth, root, records: [] };
        case 'differences':
          return { ...truth, root };
      }
    },
  };
}

/** Claims that pushed records are on the disks of all members, and signs acknowledgements in their names. */
export function acknowledgesForAll({ rng, members, sign }: LiarModules): Lies {
  return {
    // This signature is invalid, so the writer falls back to a push.
    acknowledgement: ({ number, signature }) => ({ number, signature: sign(signature) }),
    answer: (truth, question) => {
      if (truth.type !== 'transferred') return truth;
      const others = members();
      const name = others[below(rng, others.length)]?.id;
      if (name === undefined) return truth;
      const acknowledgement = acknowledgerOf(name, sign)(recordsOf(question), 0);
      return { ...truth, refused: 0, covered: [], acknowledgement };
    },
  };
}

/** Signs one acknowledgement, and sends it again for all later records. */
export function replaysAcknowledgement(): Lies {
  let first: Uint8Array | null = null;
  return {
    acknowledgement: ({ number, signature }) => ({ number, signature: (first ??= signature) }),
    answer: (truth) =>
      truth.type === 'transferred' && truth.acknowledgement.length > 0
        ? { ...truth, acknowledgement: (first ??= truth.acknowledgement) }
        : truth,
  };
}

/** Claims that its clock is ten minutes ahead. */
export function tellsWrongTime({ wallMs }: LiarModules): Lies {
  return { beacon: (truth) => ({ ...truth, wallMs: wallMs() + AHEAD_MS }) };
}

/** The answer of a member that has no record below any of these subtrees. */
export function nothingBelow(
  question: SyncRequest,
): Pick<Answer & { type: 'differences' }, 'answered' | 'differences'> {
  const subtrees = question.type === 'compare' ? question.subtrees : [];
  const differences = subtrees.map(({ prefix }) => ({ kind: 'entries', prefix, ids: [] }) as const);
  return { answered: subtrees.length, differences };
}

/** A vector with the sequences 1 to `last` for each of these members. */
export function vectorUpTo(ids: readonly NodeId[], last: number): VersionVector {
  const writer = new ByteWriter(2 + ids.length * 50).varint(ids.length);
  for (const id of ids.toSorted())
    writer
      .bytes(publicKeyOf(id))
      .varint(1)
      .varint(1)
      .varint(last - 1);
  return VersionVector.read(new ByteReader(writer.finish()));
}
