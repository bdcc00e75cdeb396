/** Limits and fields that several requests and answers share. */
import * as z from 'zod';

export const KEY_BYTES_MAX = 512;
/** of a value's JSON text */
export const VALUE_BYTES_MAX = 65_536;

const utf8 = new TextEncoder();

/** A bound of a range of keys. It may be empty, and need not be a key that can be written. */
export const KeyPart = z
  .string()
  .refine((text) => text.isWellFormed(), 'is not well-formed text (lone surrogate)')
  .refine(
    (text) => utf8.encode(text).length <= KEY_BYTES_MAX,
    `is longer than ${KEY_BYTES_MAX} bytes of UTF-8`,
  );

export const PeerId = z.string().min(1).describe('A node’s id: the libp2p peer id of its Ed25519 key.');
export const Digest = z
  .string()
  .regex(/^[0-9a-f]{64}$/)
  .describe('Merkle root of the live records: SHA-256 in lower-case hex. Equal roots mean equal records.');
export const EpochMs = z.number().nonnegative().describe('Milliseconds since the Unix epoch.');
export const Version = z.string().min(1).describe('Names one write of this key. It is also the key’s ETag.');
/** Any JSON, but required. (zod accepts an absent field as `unknown`.) */
export const JsonValue = z
  .unknown()
  .refine((value) => value !== undefined, 'is required')
  .describe(`Any JSON, at most ${VALUE_BYTES_MAX} bytes of text.`);

export const SyncModeSchema = z.enum(['P2P', 'HTTP', 'NONE']);
export const ForcedModeSchema = z
  .enum(['P2P', 'HTTP'])
  .nullable()
  .describe('The lung that an operator forced with `POST /api/lattice/sync/switch`. Null: the node chooses.');

export const LinkStateSchema = z.enum(['unknown', 'alive', 'suspect', 'dead']);
export const LungNameSchema = z.enum(['p2p', 'http']);

/** A key: 1–512 bytes of well-formed UTF-8 text, `__proto__` included. */
export const Key = z
  .string()
  .min(1, 'is empty')
  .refine((key) => key.isWellFormed(), 'is not well-formed text (lone surrogate)')
  .refine((key) => utf8.encode(key).length <= KEY_BYTES_MAX, `is longer than ${KEY_BYTES_MAX} bytes of UTF-8`)
  .describe(
    `1–${KEY_BYTES_MAX} bytes of UTF-8. In a URL, percent-encode the key, with slashes as \`%2F\`. ` +
      'You cannot write the keys `.` and `..`, because HTTP clients remove them from URLs, nor keys that begin with ' +
      '`\\0aethel/`, which belong to the cluster.',
  );

export const Incarnation = z
  .string()
  .optional()
  .describe(
    'Names the store of the responding node, and changes whenever that store loses records or is restored. Writes ' +
      'that only this node had may then be gone. Absent if that has never happened.',
  );
