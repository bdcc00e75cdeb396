/** Answers about the replicated state: its root, entries and writes. */
import * as z from 'zod';
import { Digest, EpochMs, PeerId, Version, Incarnation } from './fields.ts';

const StateSize = z.number().int().nonnegative().describe('Keys that have a value.');

export const StateResponse = z.object({
  success: z.literal(true),
  merkle_root: Digest,
  state_size: StateSize,
  timestamp: EpochMs.describe('When the root was signed, in milliseconds since the Unix epoch.'),
  peer_id: PeerId,
  signature: z
    .base64()
    .describe(
      'Ed25519 signature by this node over the text `aethel/state/v1\\n<merkle_root>\\n<timestamp>\\n<peer_id>`.',
    ),
  signed: z.literal(true),
  note: z
    .string()
    .optional()
    .describe(
      'The same and the end of this node’s log, as a signed note (https://c2sp.org/signed-note). docs/reference/protocol.md ' +
        'describes its lines; `scripts/verify-proof.ts` checks it. Present with `note=1`.',
    ),
});
export type StateResponse = z.infer<typeof StateResponse>;

const Author = PeerId.describe('The node that accepted the write.');
const WrittenAt = EpochMs.describe('When the write was accepted, in milliseconds since the Unix epoch.');
const Deleted = z.boolean().describe('Whether the write deleted the key.');

const SiblingResponse = z.object({
  value: z.unknown().describe('Null when `deleted` is true.'),
  deleted: Deleted,
  version: Version,
  author: Author,
  timestamp: WrittenAt,
});
const Siblings = z
  .array(SiblingResponse)
  .describe(
    'Concurrent writes that lost against the shown value. The next write that knows them replaces them.',
  );

const entryFields = {
  key: z.string(),
  value: z.unknown().describe('The value, as JSON.'),
  version: Version,
  author: Author,
  timestamp: WrittenAt,
  expires_at: EpochMs.optional().describe(
    'When the value expires, in milliseconds since the Unix epoch. Present if it was written with `ttl_ms` or ' +
      '`expires_at`. The cluster deletes it soon after this time.',
  ),
  conflict: z
    .boolean()
    .describe('Whether concurrent writes lost against this value and are kept in `siblings`.'),
  siblings: Siblings,
};

const hex32 = z.string().regex(/^[0-9a-f]{64}$/);

/**
 * As protocol/state/proof/proof-document.ts writes it. `scripts/verify-proof.ts` and other implementations check it
 * offline.
 */
const ProofResponse = z.object({
  version: z.literal(1),
  key: z.string(),
  root: Digest,
  timestamp: EpochMs,
  peer_id: PeerId,
  signature: z.base64().describe('Signature of the root, as in the answer of `GET /api/lattice/state`.'),
  records: z
    .array(z.base64())
    .describe('The key’s live records in canonical, signed form, the winner first. Empty: the key has none.'),
  path: z
    .object({
      version: z.literal(1),
      siblings: z.array(z.array(hex32)),
      entries: z.array(z.object({ path: hex32, ids: z.array(hex32) })),
    })
    .describe(
      'Hashes from the root to the bucket where the key is, or would be. docs/reference/protocol.md tells how to ' +
        'check them.',
    ),
});
const proof = ProofResponse.optional().describe(
  'Proves offline that the key has this value, or none, under a signed root. Present with `proof=1`.',
);

export const EntryResponse = z.object({
  success: z.literal(true),
  ...entryFields,
  incarnation: Incarnation,
  proof,
});
export type EntryResponse = z.infer<typeof EntryResponse>;

const pageFields = {
  count: z.number().int().nonnegative().describe('Entries or keys on this page.'),
  next_cursor: z
    .string()
    .nullable()
    .describe(
      'Pass this as `cursor` to get the next page. It needs no encoding in a URL. Null: this is the last page.',
    ),
};

export const EntriesResponse = z.object({
  success: z.literal(true),
  merkle_root: Digest,
  state_size: StateSize,
  entries: z
    .array(z.object(entryFields))
    .describe('One page of entries, ordered by the UTF-8 bytes of the key.'),
  unreadable: z
    .array(z.string())
    .optional()
    .describe(
      'Keys that the page omits, because their values are damaged at this node. ' +
        'Only with the header `Prefer: handling=lenient`; without it, such a page gets 503.',
    ),
  ...pageFields,
});
export type EntriesResponse = z.infer<typeof EntriesResponse>;

/** With `keys=1` or `count=1`. */
export const KeysResponse = z.object({
  success: z.literal(true),
  merkle_root: Digest,
  state_size: StateSize,
  keys: z.array(z.string()).optional().describe('One page of keys. Present with `keys=1`.'),
  ...pageFields,
});
export type KeysResponse = z.infer<typeof KeysResponse>;

const summaryFields = { version: Version, author: Author, timestamp: WrittenAt, deleted: Deleted };

/** The record that wins now, without its value. */
const RecordSummaryResponse = z
  .object(summaryFields)
  .describe(
    'The key’s current record, which may be a delete. Author and time tell whether it is your own write.',
  );
export type RecordSummaryResponse = z.infer<typeof RecordSummaryResponse>;

const replaced = z
  .array(
    z.object({
      ...summaryFields,
      value: z
        .unknown()
        .optional()
        .describe(
          'Null when `deleted` is true. Left out beyond 64 KiB of values for a key, or about 1 MiB for a batch.',
        ),
    }),
  )
  .optional()
  .describe(
    'Every record that this write replaced, the shown one first. Present when the key was in conflict.',
  );
const condition = z
  .literal('local')
  .optional()
  .describe(
    'Present when the request had a condition. The condition was checked against this node’s state, not the ' +
      'cluster’s.',
  );

export const Acknowledgements = z
  .array(
    z.object({
      versions: z
        .array(z.string().regex(/^[0-9a-f]{64}$/))
        .describe('The records that were acknowledged together, in the signed order.'),
      signatures: z
        .array(z.object({ peer_id: PeerId, signature: z.string().describe('Ed25519, in base64.') }))
        .describe('One for each member that has these records on disk.'),
    }),
  )
  .describe('With `signatures=1`: what the members signed. `scripts/verify-proof.ts` checks it offline.');

export const WriteResponse = z.object({
  success: z.literal(true),
  key: z.string(),
  version: Version,
  merkle_root: Digest,
  condition,
  replaced,
  acks: z.number().int().positive().describe('Nodes that have the write on disk, this one included.'),
  acknowledgements: Acknowledgements.optional(),
});
export type WriteResponse = z.infer<typeof WriteResponse>;

export const BatchResponse = z.object({
  success: z.literal(true),
  entries: z
    .array(
      z.object({
        key: z.string(),
        version: Version,
        created: z.boolean().describe('Whether the key had no value before.'),
        replaced,
      }),
    )
    .describe('One result for each entry of the request, in its order.'),
  count: z.number().int().nonnegative(),
  merkle_root: Digest,
  acks: z.number().int().positive().describe('Nodes that have the whole batch on disk, this one included.'),
  acknowledgements: Acknowledgements.optional(),
});
export type BatchResponse = z.infer<typeof BatchResponse>;

export const DeletePrefixResponse = BatchResponse.extend({
  entries: BatchResponse.shape.entries.describe('One result for each deleted key.'),
  next_after: z
    .string()
    .nullable()
    .describe('Send this as `after` to delete the next keys. Null: none are left.'),
});

/** RFC 9457; `application/problem+json`. */
export const Problem = z.looseObject({
  success: z.literal(false),
  type: z.string().describe('`urn:aethel:problem:<slug>`. Programs tell problems apart by this field.'),
  title: z.string().describe('The type in a few words.'),
  status: z.number().int().min(400).max(599).describe('The HTTP status.'),
  detail: z.string().describe('What went wrong and what to do about it. The wording may change.'),
  help: z.string().optional().describe('The page of this node that explains the type: `/problems/<slug>`.'),
});
export type Problem = z.infer<typeof Problem>;

/** The key has no value. It may have siblings: a delete can win over writes that did not know of it. */
export const AbsentProblem = Problem.extend({
  conflict: z.boolean().optional().describe('Whether writes lost against a concurrent delete.'),
  siblings: Siblings.optional(),
  proof,
});

export const PreconditionProblem = Problem.extend({
  version: z.string().nullable().describe('The key’s current version. Null: it has no value.'),
  condition,
  current: RecordSummaryResponse.nullable().optional(),
});

/** The request deletes a key that has no value. Nothing of its batch was written. */
export const NothingToDeleteProblem = Problem.extend({
  key: z.string().describe('The key that has no value.'),
  index: z.number().int().nonnegative().optional().describe('Position of the entry in the batch, from 0.'),
  current: RecordSummaryResponse.nullable().describe(
    'The earlier delete, while the node still remembers it.',
  ),
});

/** 504: the write is durable on `acks` members, this node included, and keeps spreading. */
export const TooFewAcksProblem = Problem.extend({
  accepted: z
    .literal(true)
    .describe('The write is durable on this node and keeps spreading. Do not repeat it.'),
  acks: z
    .number()
    .int()
    .positive()
    .describe('Members that had the write on disk in time, this node included.'),
  need: z.number().int().positive().describe('Members that the request asked for.'),
  zones: z
    .number()
    .int()
    .positive()
    .optional()
    .describe('With `w=zones:N`: zones that had the write in time.'),
  need_zones: z.number().int().positive().optional().describe('With `w=zones:N`: N.'),
  merkle_root: Digest,
});
