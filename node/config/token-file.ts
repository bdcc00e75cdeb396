/**
 * Parses and formats the file that AETHEL_API_TOKENS_FILE names. For each token of the HTTP API, the file has a name,
 * the roles that the token grants, and a salted hash of the token. `aethel token add` writes the file (see
 * cli/token-command.ts), and the nodes read it. A token cannot be recovered from its hash, so other users may read the
 * file, but they must not be able to write it.
 *
 *   {"version": 1, "tokens": [{"id": "1f3a9c2e", "name": "billing", "roles": ["read", "write:bills/"], "salt": …}]}
 */
import * as z from 'zod';
import { toCertificateSubject, type ApiTokens, type Rights } from '../http/auth/tokens.ts';
import { getErrorCode } from '../errors.ts';
import type { FileExposure, ConfigFileSystem } from './exposure.ts';
import { checkPermissions, type SecretContext } from './secrets.ts';
import { redactValue, describeUnreadableSecretFile } from './values.ts';

const SETTING_NAME = 'AETHEL_API_TOKENS_FILE';

/** Both limits are higher than anyone manages by hand, and low enough to keep the check of each request fast. */
const MAX_TOKENS = 256;
const MAX_ROLES_PER_TOKEN = 64;

/** The schema of a role. `read` and `write` may be limited to the keys with a prefix, as in `write:bills/`. */
export const Role = z
  .string()
  .max(600, 'is too long')
  .regex(/^(operate|(read|write)(:.+)?)$/s, 'must be read, write, operate, read:PREFIX or write:PREFIX');

export const TokenName = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$/, 'must be 1–64 letters, digits, dots, dashes, @ or _');

const TokenEntry = z
  .strictObject({
    id: createHexSchema(4),
    name: TokenName,
    roles: z.array(Role).min(1).max(MAX_ROLES_PER_TOKEN),
    salt: createHexSchema(16).optional(),
    hash: createHexSchema(32).optional(),
    /** If set, the entry has no salt and no hash, and its roles belong to the TLS client certificate with this name. */
    certificate: z.literal(true).optional(),
    created: z.iso.datetime(),
  })
  .refine(({ salt, hash, certificate }) => {
    if (certificate === true) return salt === undefined && hash === undefined;
    return salt !== undefined && hash !== undefined;
  }, 'needs either salt and hash, or certificate');
export type TokenEntry = z.infer<typeof TokenEntry>;

const TokenFile = z.strictObject({
  version: z.literal(1),
  tokens: z
    .array(TokenEntry)
    .max(MAX_TOKENS)
    .refine((entries) => areDistinct(entries.map((entry) => entry.id)), 'two tokens have the same id')
    .refine((entries) => areDistinct(entries.map((entry) => entry.name)), 'two tokens have the same name'),
});

/** Returns the entries of a token file, or a string that describes the first thing that is wrong with the file. */
export function parseTokenFile(text: string): readonly TokenEntry[] | string {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    return 'the file is not JSON';
  }

  const result = TokenFile.safeParse(json);
  if (result.success) return result.data.tokens;

  const [firstIssue] = result.error.issues;
  const fieldPath = firstIssue?.path.join('.') ?? '';
  const location = fieldPath === '' ? 'the file' : fieldPath;
  return `${location}: ${firstIssue?.message ?? 'is invalid'}`;
}

/** Returns the content of a token file with these entries, as indented JSON with a final newline. */
export function formatTokenFile(entries: readonly TokenEntry[]): string {
  return `${JSON.stringify({ version: 1, tokens: entries }, null, 2)}\n`;
}

/** Reads the token file for a node. If the file is missing or invalid, reports the problem and returns null. */
export function readTokens(
  path: string,
  context: Pick<SecretContext, 'reportProblem' | 'reportWarning'>,
  files: ConfigFileSystem,
): ApiTokens | null {
  let text: string;
  let exposure: FileExposure;
  try {
    text = Buffer.from(files.read(path)).toString('utf8');
    exposure = files.getExposure(path);
  } catch (error) {
    const hint = getErrorCode(error) === 'ENOENT' ? '; create the file with `aethel token add`' : '';
    context.reportProblem(SETTING_NAME, `${describeUnreadableSecretFile(error)}${hint}`);
    return null;
  }

  // The exposure describes what other users can do with the file. The file holds only hashes, so they may read it.
  if (exposure.level !== 'readable') {
    const isProtected = checkPermissions(SETTING_NAME, path, exposure, context);
    if (!isProtected) return null;
  }

  const entriesOrProblem = parseTokenFile(text);
  if (typeof entriesOrProblem === 'string') {
    context.reportProblem(SETTING_NAME, `${redactValue(path)} is not a list of tokens: ${entriesOrProblem}`);
    return null;
  }
  return toApiTokens(entriesOrProblem);
}

/** Indexes the entries for the HTTP API: a token by its id, and a client certificate by its subject. */
function toApiTokens(entries: readonly TokenEntry[]): ApiTokens {
  return new Map(
    entries.map((entry) => {
      const lookupKey = entry.certificate === true ? toCertificateSubject(entry.name) : entry.id;
      const rights = { ...toRights(entry.roles), holder: entry.name };
      return [lookupKey, { salt: entry.salt ?? '', hash: entry.hash ?? '', rights }];
    }),
  );
}

/** Converts roles to rights. The right to write a key includes the right to read it. */
function toRights(roles: readonly string[]): Rights {
  const writablePrefixes = listKeyPrefixes(roles, 'write');
  const readablePrefixes = [...listKeyPrefixes(roles, 'read'), ...writablePrefixes];
  return { read: readablePrefixes, write: writablePrefixes, operate: roles.includes('operate') };
}

/** Returns the key prefix of each role with this name. A role without a prefix gives "", which matches every key. */
function listKeyPrefixes(roles: readonly string[], roleName: string): readonly string[] {
  const nameWithColon = `${roleName}:`;
  const matchingRoles = roles.filter((role) => role === roleName || role.startsWith(nameWithColon));
  return matchingRoles.map((role) => role.slice(nameWithColon.length));
}

function createHexSchema(byteCount: number): z.ZodString {
  const digitCount = 2 * byteCount;
  return z.string().regex(new RegExp(`^[0-9a-f]{${digitCount}}$`), `must be ${digitCount} hex digits`);
}

function areDistinct(values: readonly string[]): boolean {
  return new Set(values).size === values.length;
}
