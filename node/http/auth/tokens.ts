/**
 * Verifies the bearer tokens of the HTTP API, and defines the rights that a token can have. The access checks in
 * auth.ts, the reader of the token file and the command that creates tokens use this file.
 *
 * A token from the token file consists of a fixed prefix, an id of eight hex digits, and 256 random bits in base64url:
 *
 *   aethel_1f3a9c2e_<43 characters>
 *
 * The node looks up the token's salted hash by the id, so a check takes the same time however many tokens there are.
 * Unlike a password, 256 random bits cannot be guessed, so a fast hash is enough.
 *
 * In addition, the setting `AETHEL_API_TOKEN` may contain one token in plain text, which allows everything.
 */
import { hash, timingSafeEqual } from 'node:crypto';

/** The key prefixes that a client may use. The empty prefix allows all keys, and an empty list allows no key. */
export type KeyPrefixes = readonly string[];

/** What a token or a client certificate allows. */
export interface Rights {
  /** The readable keys. They include all writable keys, because the response to a write can show the old value. */
  readonly read: KeyPrefixes;
  /** The writable keys. */
  readonly write: KeyPrefixes;
  /** Whether the client may make operator calls, such as choosing the node's transport or admitting members. */
  readonly operate: boolean;
  /** The name under which the client appears in the audit log. */
  readonly holder?: string;
}

/**
 * The entries of the token file, which lists both tokens and client certificates. This map has each token under its id.
 * It has each certificate under its subject, such as `CN=alice`, and a certificate's entry has no salt or hash.
 */
export type ApiTokens = ReadonlyMap<string, ApiToken>;

/** One entry of the token file. The entry does not contain the token itself. */
export interface ApiToken {
  /** The salt in hex. */
  readonly salt: string;
  /** The SHA-256 hash of the salt followed by the token, in hex. */
  readonly hash: string;
  readonly rights: Rights;
}

/** All tokens that are configured on a node. */
export interface ConfiguredTokens {
  /** The token from `AETHEL_API_TOKEN`, which allows everything, or null if that setting is absent. */
  readonly apiToken: string | null;
  /** The entries of the token file, or null if there is no file. Even an empty file makes tokens mandatory. */
  readonly apiTokens?: ApiTokens | null;
}

const ALL_KEY_PREFIXES: KeyPrefixes = [''];
/** The rights of the token in `AETHEL_API_TOKEN`. */
export const FULL_RIGHTS: Rights = {
  read: ALL_KEY_PREFIXES,
  write: ALL_KEY_PREFIXES,
  operate: true,
  holder: 'AETHEL_API_TOKEN',
};

const TOKEN_PATTERN = /^aethel_[0-9a-f]{8}_[A-Za-z0-9_-]{43}$/;
const TOKEN_ID_LENGTH = 8;
const TOKEN_ID_START = 'aethel_'.length;
const TOKEN_ID_END = TOKEN_ID_START + TOKEN_ID_LENGTH;

/** Returns whether `AETHEL_API_TOKEN` or a token file is configured. If so, writes need credentials. */
export function hasTokens({ apiToken, apiTokens }: ConfiguredTokens): boolean {
  const hasTokenFile = apiTokens !== undefined && apiTokens !== null;
  return apiToken !== null || hasTokenFile;
}

/** Returns the rights of the token that a client has sent, or null if that token is not valid on this node. */
export function findTokenRights(
  clientToken: string,
  { apiToken, apiTokens }: ConfiguredTokens,
): Rights | null {
  const tokenId = clientToken.slice(TOKEN_ID_START, TOKEN_ID_END);
  const entry = apiTokens?.get(tokenId);
  if (entry !== undefined && matchesFileEntry(clientToken, entry)) return entry.rights;

  const matchesPlainTextToken = apiToken !== null && isEqualInConstantTime(clientToken, apiToken);
  return matchesPlainTextToken ? FULL_RIGHTS : null;
}

/**
 * Returns the key of a client certificate in `ApiTokens`. No token id has this form, so a token can never obtain the
 * rights of a certificate.
 */
export function toCertificateSubject(commonName: string): string {
  return `CN=${commonName}`;
}

/** Returns the SHA-256 hash of the salt followed by the token, in hex. */
export function computeSaltedHash(salt: string, token: string): string {
  return hash('sha256', `${salt}${token}`);
}

/** Returns whether the key starts with one of the prefixes. */
export function matchesAnyPrefix(prefixes: KeyPrefixes, key: string): boolean {
  return prefixes.some((prefix) => key.startsWith(prefix));
}

function matchesFileEntry(clientToken: string, entry: ApiToken): boolean {
  if (!TOKEN_PATTERN.test(clientToken)) return false;
  return isEqualInConstantTime(computeSaltedHash(entry.salt, clientToken), entry.hash);
}

/**
 * Compares the hashes of the two strings rather than the strings themselves. `timingSafeEqual` needs inputs of equal
 * length, and comparing the lengths first would reveal the length of the secret.
 */
function isEqualInConstantTime(candidate: string, secret: string): boolean {
  return timingSafeEqual(hash('sha256', candidate, 'buffer'), hash('sha256', secret, 'buffer'));
}
