/**
 * The tokens of the API, and what each of them allows.
 *
 *   aethel_1f3a9c2e_<43 characters>    the token's id and 256 random bits in base64url
 *
 * The id leads to the token's salted hash, so a check takes the same time however many tokens there are. Random
 * bits cannot be guessed, so they need no slow hash as passwords do. The plain-text token in `AETHEL_API_TOKEN` allows
 * everything.
 */
import { hash, timingSafeEqual } from 'node:crypto';

/** Key prefixes that a client may use. An empty prefix allows all keys; an empty list allows none. */
export type Prefixes = readonly string[];

/** What a token or a client certificate allows. */
export interface Rights {
  /** includes every key of `write`, because answers to writes show what was there */
  readonly read: Prefixes;
  readonly write: Prefixes;
  /** to choose a lung, and to admit members */
  readonly operate: boolean;
  /** for the audit log */
  readonly holder?: string;
}

/** By id: eight hex digits. A client certificate is listed by its subject, without salt or hash. */
export type ApiTokens = ReadonlyMap<string, ApiToken>;

/** One entry of the token file. It does not contain the token. */
export interface ApiToken {
  /** hex */
  readonly salt: string;
  /** SHA-256 of salt and token, hex */
  readonly hash: string;
  readonly rights: Rights;
}

/** All tokens that are configured. */
export interface Tokens {
  /** allows everything; null: there is none */
  readonly apiToken: string | null;
  /** the tokens from the token file; null: there is no file. An empty file still makes tokens mandatory */
  readonly apiTokens?: ApiTokens | null;
}

const ALL: Prefixes = [''];
/** The rights of `AETHEL_API_TOKEN`. */
export const EVERYTHING: Rights = { read: ALL, write: ALL, operate: true, holder: 'AETHEL_API_TOKEN' };

const SHAPE = /^aethel_[0-9a-f]{8}_[A-Za-z0-9_-]{43}$/;
const ID_FROM = 'aethel_'.length;
const ID_TO = ID_FROM + 8;

/** Whether clients need a token for something. */
export function hasTokens({ apiToken, apiTokens }: Tokens): boolean {
  return apiToken !== null || (apiTokens ?? null) !== null;
}

/** @returns null for a token that is not ours */
export function rightsOf(given: string, { apiToken, apiTokens }: Tokens): Rights | null {
  const token = apiTokens?.get(given.slice(ID_FROM, ID_TO));
  if (token !== undefined && SHAPE.test(given) && isSame(saltedHash(token.salt, given), token.hash))
    return token.rights;
  return apiToken !== null && isSame(given, apiToken) ? EVERYTHING : null;
}

/** No token id has this form, so a token can never get a certificate's rights. */
export function subjectOf(commonName: string): string {
  return `CN=${commonName}`;
}

/** @returns hex */
export function saltedHash(salt: string, token: string): string {
  return hash('sha256', `${salt}${token}`);
}

/** Whether the key begins with one of the prefixes. */
export function covers(prefixes: Prefixes, key: string): boolean {
  return prefixes.some((prefix) => key.startsWith(prefix));
}

/** Compares digests, because `timingSafeEqual` needs equal lengths, and the secret's length is a secret too. */
function isSame(given: string, secret: string): boolean {
  return timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', secret, 'buffer'));
}
