/**
 * Defines the limits and the zod schemas of fields that several requests and responses of the HTTP API share. The text
 * of each `describe` call appears in the OpenAPI document. ../schemas.ts exports all schemas of this folder.
 *
 * This folder defines the shapes of the API's requests and responses. Read requests.ts next for the requests, and
 * state.ts, node.ts and log.ts for the responses.
 */
import * as z from 'zod';

/** The maximum size of a key, encoded as UTF-8. */
export const MAX_KEY_BYTES = 512;
/** The maximum size of a value's JSON text. */
export const MAX_VALUE_BYTES = 65_536;

const utf8Encoder = new TextEncoder();

/**
 * A prefix, or the start or end of a range of keys. Unlike a key, a bound may be empty, and it need not be a key that
 * clients can write.
 */
export const KeyRangeBound = z
  .string()
  .refine((text) => text.isWellFormed(), 'is not well-formed text (lone surrogate)')
  .refine(
    (text) => utf8Encoder.encode(text).length <= MAX_KEY_BYTES,
    `is longer than ${MAX_KEY_BYTES} bytes of UTF-8`,
  );

export const PeerId = z.string().min(1).describe('A node’s id: the libp2p peer id of its Ed25519 key.');

export const Digest = z
  .string()
  .regex(/^[0-9a-f]{64}$/)
  .describe('Merkle root of the live records: SHA-256 in lower-case hex. Equal roots mean equal records.');

export const EpochMs = z.number().nonnegative().describe('Milliseconds since the Unix epoch.');

export const Version = z
  .string()
  .min(1)
  .describe('Identifies one write of this key. It is also the key’s ETag.');

/** Accepts any JSON value. The refinement makes the field required, because `z.unknown()` accepts a missing field. */
export const JsonValue = z
  .unknown()
  .refine((value) => value !== undefined, 'is required')
  .describe(`Any JSON, at most ${MAX_VALUE_BYTES} bytes of text.`);

/** The lung that is currently in use between nodes. A lung is one of the node's two transports, P2P or HTTP. */
export const SyncModeSchema = z.enum(['P2P', 'HTTP', 'NONE']);

export const ForcedModeSchema = z
  .enum(['P2P', 'HTTP'])
  .nullable()
  .describe(
    'The lung that an operator forced with `POST /api/lattice/sync/switch`. Null if the node chooses the lung itself.',
  );

/** The failure detector's assessment of one peer on one lung. */
export const LinkStateSchema = z.enum(['unknown', 'alive', 'suspect', 'dead']);

export const LungNameSchema = z.enum(['p2p', 'http']);

/** A key of the store. Any well-formed text of 1 to 512 bytes of UTF-8 is valid, even `__proto__`. */
export const Key = z
  .string()
  .min(1, 'is empty')
  .refine((key) => key.isWellFormed(), 'is not well-formed text (lone surrogate)')
  .refine(
    (key) => utf8Encoder.encode(key).length <= MAX_KEY_BYTES,
    `is longer than ${MAX_KEY_BYTES} bytes of UTF-8`,
  )
  .describe(
    `1–${MAX_KEY_BYTES} bytes of UTF-8. In a URL, percent-encode the key, with slashes as \`%2F\`. ` +
      'You cannot write the keys `.` and `..`, because HTTP clients remove them from URLs, nor keys that begin with ' +
      '`\\0aethel/`, which belong to the cluster.',
  );

export const Incarnation = z
  .string()
  .optional()
  .describe(
    'Identifies the store of the responding node, and changes whenever that store loses records or is restored. ' +
      'Writes that only this node had may then be gone. Absent if that has never happened.',
  );
