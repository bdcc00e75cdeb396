/** Bodies and queries. They are strict: an unknown field is a mistake of the caller. */
import * as z from 'zod';
import { Digest, EpochMs, JsonValue, Key, KeyPart, PeerId } from './fields.ts';

/** Entries of one batch. */
export const BATCH_ENTRIES_MAX = 1000;
/** How long a write waits for acknowledgements by default, in ms. A guess: longer than two failovers. */
export const ACK_TIMEOUT_MS = 5000;
const ACK_TIMEOUT_MS_MAX = 60_000;
/** Longest hold of a conditional read, in seconds. */
export const WAIT_SECONDS_MAX = 30;
const PAGE_ENTRIES_MAX = 1000;
export const PAGE_ENTRIES_DEFAULT = 100;
/** Most keys that one answer counts. Counting them takes about 20 ms. */
export const COUNTED_MAX = 10_000;

/** Ten years. */
const TTL_MS_MAX = 315_576_000_000;
/** A record stores its expiry time in 48 bits. */
const EXPIRES_AT_MAX = 2 ** 48 - 1;

const valueFields = {
  value: JsonValue,
  ttl_ms: z
    .int()
    .min(1)
    .max(TTL_MS_MAX)
    .optional()
    .describe(
      'The value expires after so many milliseconds, ten years at most. Default: never, even if the value that it ' +
        'replaces had a time.',
    ),
  expires_at: z
    .int()
    .min(0)
    .max(EXPIRES_AT_MAX)
    .optional()
    .describe('Instead of `ttl_ms`: when the value expires, in milliseconds since the Unix epoch.'),
};

export const PutRequest = z.strictObject(valueFields);
export type PutRequest = z.infer<typeof PutRequest>;

export const EntryRequest = z.union([
  z.strictObject({ key: Key, ...valueFields }),
  z.strictObject({ key: Key, delete: z.literal(true) }),
]);
export type EntryRequest = z.infer<typeof EntryRequest>;

export const BatchRequest = z.strictObject({
  entries: z
    .array(EntryRequest)
    .min(1)
    .max(BATCH_ENTRIES_MAX)
    .describe('Writes and deletes. Either all of them are accepted or none.'),
});
export type BatchRequest = z.infer<typeof BatchRequest>;

export const DeletePrefixRequest = z.strictObject({
  prefix: Key.describe('Keys that begin with this text are deleted. It may not be empty.'),
  after: Key.nullish().describe('`next_after` of the previous answer.'),
});

/** The number of members that a node's store can remember. */
const CERTIFICATES_MAX = 4096;

export const MembersRequest = z.union([
  z.strictObject({
    certificates: z
      .array(z.base64().max(2048))
      .min(1)
      .max(CERTIFICATES_MAX)
      .describe(
        'With an operator’s key: certificates as `member admit` and `member revoke` sign them, base64.',
      ),
  }),
  z.strictObject({
    word: z
      .enum(['admit', 'revoke', 'forget'])
      .describe('Without an operator’s key: what this node shall do with `members`.'),
    members: z.array(z.string().max(64)).min(1).max(CERTIFICATES_MAX).describe('Their peer ids.'),
  }),
]);

export const RestoreRequest = z.strictObject({
  merkle_root: Digest.describe('The root in the backup.'),
  peer_id: PeerId.describe('The node that signed it.'),
  timestamp: EpochMs.describe('When it was signed, in milliseconds since the Unix epoch.'),
  delete_others: z.boolean().describe('Whether keys that the backup does not have are deleted.'),
});
export type RestoreRequest = z.infer<typeof RestoreRequest>;

export const GapRequest = z.strictObject({
  gap: z
    .string()
    .regex(/^[0-9a-f]{32}$/, 'must be 32 hex digits')
    .describe('The id that `aethel audit` prints.'),
  reason: z.string().min(1).max(500).describe('Why the lines are missing or changed.'),
});

export const NoQuery = z.strictObject({});

const flag = z.enum(['0', '1'], 'must be 0 or 1');

export const StatusQuery = z.strictObject({
  members: z
    .enum(['all'], 'must be all')
    .describe('`all`: the response has `members.counting`, and `members.absent` is not shortened.')
    .optional(),
});

export const WriteQuery = z.strictObject({
  w: z
    .string()
    .regex(
      /^(majority|all|(zones:)?[1-9][0-9]{0,3})$/,
      'must be a count, majority, all, or zones:N with N from 1',
    )
    .describe(
      'How many members must have the write on disk before the answer, this node included: a count, ' +
        '`majority` or `all`. With `zones:N`, members in N zones must have it; a node without a zone answers 400. ' +
        'Default: 1.',
    )
    .optional(),
  timeout_ms: z
    .string()
    .regex(/^[0-9]{1,5}$/, 'must be milliseconds')
    .refine(
      (text) => Number(text) >= 1 && Number(text) <= ACK_TIMEOUT_MS_MAX,
      `must be 1–${ACK_TIMEOUT_MS_MAX} milliseconds`,
    )
    .describe(
      `Longest wait for the members of \`w\`, 1–${ACK_TIMEOUT_MS_MAX} milliseconds. Default: ${ACK_TIMEOUT_MS}. ` +
        'After it the answer is 504, and the write keeps spreading.',
    )
    .optional(),
  signatures: flag
    .describe(
      '`1` adds the signed acknowledgements of the members that `acks` counts. They also name the versions of other ' +
        'writes, so where reads need a token, it must allow reading all keys.',
    )
    .optional(),
});
export type WriteQuery = z.infer<typeof WriteQuery>;

export const EntryQuery = z.strictObject({
  proof: flag
    .describe('`1` adds a proof that the key has this value, or none, together with the signed root.')
    .optional(),
});

export const KeyQuery = EntryQuery.extend({ key: Key });

/** Either the root (`wait`), or a page of entries (`entries=1` and what follows it). */
export const StateQuery = z.strictObject({
  wait: z
    .string()
    .regex(/^[0-9]{1,2}(\.[0-9]{1,3})?$/, 'must be seconds, like 25 or 0.5')
    .refine((text) => Number(text) <= WAIT_SECONDS_MAX, `must be at most ${WAIT_SECONDS_MAX} seconds`)
    .describe(
      `How many seconds to wait for a change of the root before the answer, 0–${WAIT_SECONDS_MAX}. With ` +
        '`If-None-Match`, the answer comes at once if the root already differs from that one.',
    )
    .optional(),
  note: flag.describe('`1` adds a signed note of the root.').optional(),
  entries: flag.describe('`1` returns a page of entries instead of the signed root.').optional(),
  reserved: flag
    .describe(
      '`1` returns the entries that the cluster keeps for itself, instead of those of its clients: the certificates ' +
        'of its members. The root covers both. Only with `entries=1`.',
    )
    .optional(),
  prefix: KeyPart.describe('Only keys that begin with this text. Only with `entries=1`.').optional(),
  start: KeyPart.describe(
    'Only keys from this one on, by the order of their UTF-8 bytes. Only with `entries=1`.',
  ).optional(),
  end: KeyPart.describe('Only keys before this one. Only with `entries=1`.').optional(),
  reverse: flag.describe('`1` begins with the last key. Only with `entries=1`.').optional(),
  keys: flag.describe('`1` returns keys without their values. Only with `entries=1`.').optional(),
  count: flag
    .describe(
      `\`1\` only counts the keys, up to ${COUNTED_MAX} in one answer. Add up the answers to count more. Only with ` +
        '`entries=1`.',
    )
    .optional(),
  cursor: z
    .string()
    .max(1000, 'is not a cursor')
    .describe('`next_cursor` of the previous page. Only with `entries=1`.')
    .optional(),
  after: Key.describe(
    'Return the entries that follow this key in the order of the listing, whether it exists or not. Only with ' +
      '`entries=1`, instead of `cursor`.',
  ).optional(),
  limit: z
    .string()
    .regex(/^[0-9]{1,4}$/, 'must be a number')
    .refine((text) => Number(text) >= 1 && Number(text) <= PAGE_ENTRIES_MAX, `must be 1–${PAGE_ENTRIES_MAX}`)
    .describe(
      `Entries or keys per page, 1–${PAGE_ENTRIES_MAX}. Default: ${PAGE_ENTRIES_DEFAULT}. Only with \`entries=1\`.`,
    )
    .optional(),
});
export type StateQuery = z.infer<typeof StateQuery>;

export const WatchQuery = z.strictObject({
  prefix: KeyPart.describe('Only keys that begin with this text. Default: all keys.').optional(),
  from: z
    .string()
    .regex(/^(now|w1\.[\w.-]{1,1000})$/, 'must be now, or the id of an earlier event')
    .describe(
      'Where to go on: the `id` of the last event that you have, or `now` for later changes only. Default: a ' +
        'snapshot first. `Last-Event-ID` counts more than this.',
    )
    .optional(),
});
export type WatchQuery = z.infer<typeof WatchQuery>;

export const BackupQuery = z.strictObject({
  held: z
    .string()
    .regex(/^\w{52}:[0-9]{1,16}(,\w{52}:[0-9]{1,16}){0,63}$/, 'must be up to 64 of peer id:sequence')
    .describe(
      'To go on with an interrupted backup: up to 64 authors, each as `<peer id>:<sequence>`, with commas between. ' +
        'Of their records up to this sequence, the answer has only the ids.',
    )
    .optional(),
});

export const SwitchQuery = z.strictObject({
  mode: z
    .enum(['p2p', 'http', 'auto'], 'must be p2p, http or auto')
    .describe('The lung to use, or `auto` to let the node choose again.'),
});
export type SwitchQuery = z.infer<typeof SwitchQuery>;
