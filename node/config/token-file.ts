/**
 * The file of AETHEL_API_TOKENS_FILE: who has a token, what it allows, and its salted hash. `token add` writes it
 * (cli/token-command.ts). A token cannot be recovered from its hash, so others may read the file, but not write it.
 *
 *   {"version": 1, "tokens": [{"id": "1f3a9c2e", "name": "billing", "roles": ["read", "write:bills/"], "salt": …}]}
 */
import * as z from 'zod';
import { subjectOf, type ApiTokens, type Rights } from '../http/auth/tokens.ts';
import { codeOf } from '../errors.ts';
import type { Exposure, Files } from './exposure.ts';
import { checkPermissions, type SecretContext } from './secrets.ts';
import { clip, unreadable } from './values.ts';

/** Guesses: more than people manage by hand, and few enough to search for each request. */
const TOKENS_MAX = 256;
const ROLES_MAX = 64;

const hex = (bytes: number): z.ZodString =>
  z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`), `must be ${2 * bytes} hex digits`);

/** `read` and `write` may be limited to a key prefix. */
export const Role = z
  .string()
  .max(600, 'is too long')
  .regex(/^(operate|(read|write)(:.+)?)$/s, 'must be read, write, operate, read:PREFIX or write:PREFIX');

export const TokenName = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$/, 'must be 1–64 letters, digits, dots, dashes, @ or _');

const TokenEntry = z
  .strictObject({
    id: hex(4),
    name: TokenName,
    roles: z.array(Role).min(1).max(ROLES_MAX),
    salt: hex(16).optional(),
    hash: hex(32).optional(),
    /** instead of salt and hash: the roles are those of the TLS client with this name */
    certificate: z.literal(true).optional(),
    created: z.iso.datetime(),
  })
  .refine(
    ({ salt, hash, certificate }) =>
      [salt, hash].every((part) => (part === undefined) === (certificate === true)),
    'needs either salt and hash, or certificate',
  );
export type TokenEntry = z.infer<typeof TokenEntry>;

const TokenFile = z.strictObject({
  version: z.literal(1),
  tokens: z
    .array(TokenEntry)
    .max(TOKENS_MAX)
    .refine((all) => areDifferent(all.map(({ id }) => id)), 'has an id twice')
    .refine((all) => areDifferent(all.map(({ name }) => name)), 'has a name twice'),
});

/** @returns the tokens, or what is wrong with the text */
export function parseTokenFile(text: string): readonly TokenEntry[] | string {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    return 'is not JSON';
  }
  const parsed = TokenFile.safeParse(json);
  if (parsed.success) return parsed.data.tokens;
  const [issue] = parsed.error.issues;
  return `${issue?.path.join('.') || 'the file'}: ${issue?.message ?? 'is invalid'}`;
}

/** The whole file as indented JSON of version 1, with a final newline. It holds salted hashes, never a token. */
export function tokenFileText(tokens: readonly TokenEntry[]): string {
  return `${JSON.stringify({ version: 1, tokens }, null, 2)}\n`;
}

const SOURCE = 'AETHEL_API_TOKENS_FILE';

/** @returns null when the file is missing or invalid */
export function readTokens(
  path: string,
  { complain, warn }: Pick<SecretContext, 'complain' | 'warn'>,
  files: Files,
): ApiTokens | null {
  let text: string;
  let exposure: Exposure;
  try {
    text = Buffer.from(files.read(path)).toString('utf8');
    exposure = files.exposure(path);
  } catch (error) {
    const hint = codeOf(error) === 'ENOENT' ? '; `token add` creates it' : '';
    complain(SOURCE, `${unreadable(error)}${hint}`);
    return null;
  }
  if (exposure.is !== 'readable' && !checkPermissions(SOURCE, path, exposure, { complain, warn }))
    return null;
  const entries = parseTokenFile(text);
  if (typeof entries === 'string') {
    complain(SOURCE, `${clip(path)} is not a list of tokens: ${entries}`);
    return null;
  }
  return new Map(
    entries.map(({ id, name, salt = '', hash = '', certificate, roles }) => [
      certificate === true ? subjectOf(name) : id,
      { salt, hash, rights: { ...rightsOf(roles), holder: name } },
    ]),
  );
}

function rightsOf(roles: readonly string[]): Rights {
  const prefixesOf = (role: string): readonly string[] =>
    roles
      .filter((one) => one === role || one.startsWith(`${role}:`))
      .map((one) => one.slice(role.length + 1));
  const write = prefixesOf('write');
  return { read: [...prefixesOf('read'), ...write], write, operate: roles.includes('operate') };
}

function areDifferent(values: readonly string[]): boolean {
  return new Set(values).size === values.length;
}
