/**
 * Defines the request bodies and query strings of the HTTP API. The routes validate requests with these schemas. The
 * schemas reject unknown fields, because an unknown field is a mistake of the caller. Query parameters arrive as text,
 * so the schemas validate numeric parameters as strings.
 *
 * The exported names that end in `Request` become type names in the OpenAPI document.
 */
import * as z from 'zod';
import { Digest, EpochMs, JsonValue, Key, KeyRangeBound, PeerId } from './fields.ts';

/** The maximum number of writes and deletes in one batch. */
export const MAX_BATCH_ENTRIES = 1000;

/**
 * How long a write waits by default for other members of the cluster to acknowledge it. The value is an estimate. It
 * is more than twice the time that a node needs to switch from its P2P transport to HTTP.
 */
export const DEFAULT_ACK_TIMEOUT_MS = 5000;
const MAX_ACK_TIMEOUT_MS = 60_000;

/** The longest time for which a read with the `wait` parameter may wait for a change of the state. */
export const MAX_WAIT_SECONDS = 30;

const MAX_PAGE_ENTRIES = 1000;
export const DEFAULT_PAGE_ENTRIES = 100;

/** The maximum number of keys that one request with `count=1` counts. Counting that many takes about 20 ms. */
export const MAX_COUNTED_KEYS = 10_000;

/** The longest time to live is ten years. */
const MAX_TTL_MS = 315_576_000_000;
/** The latest expiry time, in ms since the Unix epoch. A record stores its expiry time in 48 bits. */
const MAX_EXPIRES_AT_MS = 2 ** 48 - 1;

/** The fields that describe a value to write. */
const valueFields = {
  value: JsonValue,
  ttl_ms: z
    .int()
    .min(1)
    .max(MAX_TTL_MS)
    .optional()
    .describe(
      'The value expires after this many milliseconds, ten years at most. Default: never, even if the value that it ' +
        'replaces had an expiry time.',
    ),
  expires_at: z
    .int()
    .min(0)
    .max(MAX_EXPIRES_AT_MS)
    .optional()
    .describe('Instead of `ttl_ms`: when the value expires, in milliseconds since the Unix epoch.'),
};

/** The body of a request that writes the key that is named in the URL. */
export const PutRequest = z.strictObject(valueFields);
export type PutRequest = z.infer<typeof PutRequest>;

const EntryPut = z.strictObject({ key: Key, ...valueFields });
const EntryDelete = z.strictObject({ key: Key, delete: z.literal(true) });

/** A write or a delete of one key. */
export const EntryRequest = z.union([EntryPut, EntryDelete]);
export type EntryRequest = z.infer<typeof EntryRequest>;

export const BatchRequest = z.strictObject({
  entries: z
    .array(EntryRequest)
    .min(1)
    .max(MAX_BATCH_ENTRIES)
    .describe('Writes and deletes. Either all of them are accepted or none.'),
});
export type BatchRequest = z.infer<typeof BatchRequest>;

export const MAX_GROUP_WRITES = 100;
export const MAX_GROUP_BYTES = 262_144;

/** The request headers in which the writes of a group may differ. */
export const GROUPED_WRITE_HEADERS = [
  'idempotency-key',
  'if-match',
  'if-none-match',
  'aethel-condition',
  'aethel-deadline',
  'aethel-session',
  'aethel-require',
] as const;

const groupedWriteHeaders = z
  .strictObject(Object.fromEntries(GROUPED_WRITE_HEADERS.map((name) => [name, z.string().optional()])))
  .optional()
  .describe('The headers of this write, with their names in lower case.');

export const WriteGroupRequest = z.strictObject({
  writes: z
    .array(
      z.union([
        EntryPut.extend({ headers: groupedWriteHeaders }),
        EntryDelete.extend({ headers: groupedWriteHeaders }),
      ]),
    )
    .min(1)
    .max(MAX_GROUP_WRITES)
    .describe('Independent writes and deletes of different keys.'),
});

export const DeletePrefixRequest = z.strictObject({
  prefix: Key.describe('Keys that begin with this text are deleted. The text must not be empty.'),
  after: Key.nullish().describe('The `next_after` of the previous response.'),
});

/** A node can store this many members, so one request may name all of them. */
const MAX_MEMBERS_PER_REQUEST = 4096;

/**
 * The body of a request that admits or removes members of the cluster. It has one of two forms:
 *
 * - A cluster with an operator's key takes `certificates` that were signed with that key.
 * - Any other cluster takes an action (`word`) and the `members` to apply it to.
 */
export const MembersRequest = z.union([
  z.strictObject({
    certificates: z
      .array(z.base64().max(2048))
      .min(1)
      .max(MAX_MEMBERS_PER_REQUEST)
      .describe(
        'With an operator’s key: certificates as `member admit` and `member revoke` sign them, base64.',
      ),
  }),
  z.strictObject({
    word: z
      .enum(['admit', 'revoke', 'forget'])
      .describe('Without an operator’s key: the action that this node applies to `members`.'),
    members: z
      .array(z.string().max(64))
      .min(1)
      .max(MAX_MEMBERS_PER_REQUEST)
      .describe('The peer ids of the members.'),
  }),
]);

/** The body of a request that logs a restore from a backup. The root is the Merkle root of the backup's state. */
export const RestoreRequest = z.strictObject({
  merkle_root: Digest.describe('The root in the backup.'),
  peer_id: PeerId.describe('The node that signed the root.'),
  timestamp: EpochMs.describe('When the root was signed, in milliseconds since the Unix epoch.'),
  delete_others: z.boolean().describe('Whether keys that the backup does not have are deleted.'),
});
export type RestoreRequest = z.infer<typeof RestoreRequest>;

/**
 * The body of a request with which an operator acknowledges a gap in the audit log, which is a place where lines are
 * missing or changed.
 */
export const GapRequest = z.strictObject({
  gap: z
    .string()
    .regex(/^[0-9a-f]{32}$/, 'must be 32 hex digits')
    .describe('The id that `aethel audit` prints.'),
  reason: z.string().min(1).max(500).describe('Why the lines are missing or changed.'),
});

/** The query of a route that takes no query parameters. */
export const NoQuery = z.strictObject({});

/** A boolean query parameter. */
const booleanFlag = z.enum(['0', '1'], 'must be 0 or 1');

export const StatusQuery = z.strictObject({
  members: z
    .enum(['all'], 'must be all')
    .describe('`all`: the response has `members.counting`, and `members.absent` is not shortened.')
    .optional(),
});

/**
 * The query of all routes that write. `w` states how many members must store the write, and `timeout_ms` limits the
 * wait for them.
 */
export const WriteQuery = z.strictObject({
  w: z
    .string()
    .regex(
      /^(majority|all|(zones:)?[1-9][0-9]{0,3})$/,
      'must be a count, majority, all, or zones:N with N of at least 1',
    )
    .describe(
      'How many members must have the write on disk before the node responds, this node included: a count, ' +
        '`majority` or `all`. With `zones:N`, members in N zones must have it; a node without a zone responds with ' +
        '400. If they cannot, the status is 503 or 504. Without `w`, the node waits for a majority, and responds ' +
        'with 202 if it gets none.',
    )
    .optional(),
  timeout_ms: z
    .string()
    .regex(/^[0-9]{1,5}$/, 'must be a whole number of milliseconds')
    .refine(
      (text) => Number(text) >= 1 && Number(text) <= MAX_ACK_TIMEOUT_MS,
      `must be 1–${MAX_ACK_TIMEOUT_MS} milliseconds`,
    )
    .describe(
      `Longest wait for the other members, 1–${MAX_ACK_TIMEOUT_MS} milliseconds. Default: ` +
        `${DEFAULT_ACK_TIMEOUT_MS}. After this time, the node responds with 202, or with 504 if \`w\` is given. The ` +
        'write continues to replicate.',
    )
    .optional(),
  signatures: booleanFlag
    .describe(
      '`1` adds the signed acknowledgements of the members that `acks` counts. They also name the versions of other ' +
        'writes, so where reads need a token, it must allow reading all keys.',
    )
    .optional(),
});
export type WriteQuery = z.infer<typeof WriteQuery>;

/** The query of a read whose key is in the URL's path. */
export const EntryQuery = z.strictObject({
  proof: booleanFlag
    .describe('`1` adds a proof that the key has this value, or none, together with the signed root.')
    .optional(),
});

/** The query of a read whose key is in the query string, where proxies do not rewrite it. */
export const KeyQuery = EntryQuery.extend({ key: Key });

/**
 * The query of `GET /api/lattice/state`. By default the route returns the signed Merkle root of the state, and accepts
 * `wait` and `note`. With `entries=1` it returns a page of entries instead, and accepts the remaining parameters.
 */
export const StateQuery = z.strictObject({
  wait: z
    .string()
    .regex(/^[0-9]{1,2}(\.[0-9]{1,3})?$/, 'must be a number of seconds, such as 25 or 0.5')
    .refine((text) => Number(text) <= MAX_WAIT_SECONDS, `must be at most ${MAX_WAIT_SECONDS} seconds`)
    .describe(
      `How many seconds to wait for a change of the root before responding, 0–${MAX_WAIT_SECONDS}. With ` +
        '`If-None-Match`, the node responds immediately if the root already differs from the given root.',
    )
    .optional(),
  note: booleanFlag.describe('`1` adds a signed note of the root.').optional(),
  entries: booleanFlag.describe('`1` returns a page of entries instead of the signed root.').optional(),
  reserved: booleanFlag
    .describe(
      '`1` returns the entries that the cluster keeps for itself, instead of those of its clients: the certificates ' +
        'of its members, and the ballots of conditional writes. The root covers both. Only with `entries=1`.',
    )
    .optional(),
  prefix: KeyRangeBound.describe('Only keys that begin with this text. Only with `entries=1`.').optional(),
  start: KeyRangeBound.describe(
    'Only keys from this one on, by the order of their UTF-8 bytes. Only with `entries=1`.',
  ).optional(),
  end: KeyRangeBound.describe('Only keys before this one. Only with `entries=1`.').optional(),
  reverse: booleanFlag.describe('`1` begins with the last key. Only with `entries=1`.').optional(),
  keys: booleanFlag.describe('`1` returns keys without their values. Only with `entries=1`.').optional(),
  count: booleanFlag
    .describe(
      `\`1\` only counts the keys, up to ${MAX_COUNTED_KEYS} in one response. To count more keys, add up the ` +
        'counts of all pages. Only with `entries=1`.',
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
    .refine((text) => Number(text) >= 1 && Number(text) <= MAX_PAGE_ENTRIES, `must be 1–${MAX_PAGE_ENTRIES}`)
    .describe(
      `Entries or keys per page, 1–${MAX_PAGE_ENTRIES}. Default: ${DEFAULT_PAGE_ENTRIES}. Only with \`entries=1\`.`,
    )
    .optional(),
});
export type StateQuery = z.infer<typeof StateQuery>;

/** The query of the route that streams the changes of keys as server-sent events. */
export const WatchQuery = z.strictObject({
  prefix: KeyRangeBound.describe('Only keys that begin with this text. Default: all keys.').optional(),
  from: z
    .string()
    .regex(/^(now|w1\.[\w.-]{1,1000})$/, 'must be now, or the id of an earlier event')
    .describe(
      'Where to resume: the `id` of the last event that you received, or `now` for later changes only. Default: a ' +
        'snapshot first. The header `Last-Event-ID` takes precedence over this parameter.',
    )
    .optional(),
});
export type WatchQuery = z.infer<typeof WatchQuery>;

/**
 * The query of a backup download. `held` names the records that the client already has from an interrupted download.
 */
export const BackupQuery = z.strictObject({
  held: z
    .string()
    .regex(
      /^\w{52}:[0-9]{1,16}(,\w{52}:[0-9]{1,16}){0,63}$/,
      'must be up to 64 comma-separated pairs of the form <peer id>:<sequence>',
    )
    .describe(
      'Resumes an interrupted backup: up to 64 authors, each as `<peer id>:<sequence>`, separated by commas. ' +
        'For each author’s records up to that sequence number, the response contains only the ids.',
    )
    .optional(),
});

/** The query of the route that selects the node's transport. The API calls the two transports "lungs". */
export const SwitchQuery = z.strictObject({
  mode: z
    .enum(['p2p', 'http', 'auto'], 'must be p2p, http or auto')
    .describe('The lung to use, or `auto` to let the node choose again.'),
});
export type SwitchQuery = z.infer<typeof SwitchQuery>;
