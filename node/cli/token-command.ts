/**
 * Implements `aethel token add|list|revoke`, which manage the tokens of the HTTP API in the file that
 * AETHEL_API_TOKENS_FILE names. Running nodes notice a change of the file within 2 s. A token is printed only once,
 * when it is created, because the file stores only a salted hash of it.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseTokenFile, Role, TokenName, formatTokenFile, type TokenEntry } from '../config/token-file.ts';
import { TokenError } from '../errors.ts';
import { lockFile } from '../system/file-lock.ts';
import { computeSaltedHash } from '../http/auth/tokens.ts';
import { describeFileError } from './keygen.ts';
import { createFile, replaceFile } from '../system/files.ts';

/** How long to wait for the file's lock. Another command normally holds it for only milliseconds. */
const LOCK_TIMEOUT_MS = 10_000;

const TOKEN_ID_BYTES = 4;
const TOKEN_SECRET_BYTES = 32;
const SALT_BYTES = 16;
/** The length of `YYYY-MM-DD` at the start of an ISO 8601 time. */
const ISO_DATE_LENGTH = 10;
const ROLES_HELP = 'read, write, operate, read:PREFIX, write:PREFIX';

/**
 * Runs one `token` command.
 *
 * @param args The words after `token`: `add NAME ROLE…`, `list` or `revoke NAME…`.
 * @param isCertificate If true, `add` creates no token, and gives the roles to the TLS client certificate with that
 *   name.
 * @returns The text to print. After `add`, that is the new token, if one was created.
 * @throws TokenError if the arguments are invalid or the file cannot be used. The file is then unchanged.
 */
export function runTokenCommand(args: readonly string[], file: string, isCertificate = false): string {
  const [action, ...actionArgs] = args;
  if (action === 'list' && actionArgs.length === 0) return formatTokenList(readTokenEntries(file));
  if (action !== 'add' && action !== 'revoke')
    throw new TokenError('use token add NAME ROLE…, token list or token revoke NAME…; see --help');

  const releaseLock = wrapWriteErrors(file, () => {
    if (action === 'add') mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    return lockFile(file, LOCK_TIMEOUT_MS);
  });
  try {
    const entries = existsSync(file) ? readTokenEntries(file) : [];
    if (action === 'add') return addToken(entries, actionArgs, file, isCertificate);
    return revokeTokens(entries, actionArgs, file);
  } finally {
    releaseLock();
  }
}

/** Adds an entry to the file. Returns the new token or, for a certificate, a confirmation. */
function addToken(
  entries: readonly TokenEntry[],
  args: readonly string[],
  file: string,
  isCertificate: boolean,
): string {
  const [nameArgument, ...roles] = args;
  const name = parseNewName(nameArgument, entries);
  assertValidRoles(name, roles);

  const id = generateUnusedId(entries);
  const newEntry = { id, name, roles: [...roles], created: new Date().toISOString() };
  if (isCertificate) {
    writeTokenEntries(file, [...entries, { ...newEntry, certificate: true }]);
    return `the client certificate ${name} has the roles ${roles.join(' ')}`;
  }

  const token = `aethel_${id}_${randomBytes(TOKEN_SECRET_BYTES).toString('base64url')}`;
  const salt = randomBytes(SALT_BYTES).toString('hex');
  writeTokenEntries(file, [...entries, { ...newEntry, salt, hash: computeSaltedHash(salt, token) }]);
  return token;
}

/** Returns the name for a new token, or throws if the name is invalid or already in use. */
function parseNewName(nameArgument: string | undefined, entries: readonly TokenEntry[]): string {
  const parsedName = TokenName.safeParse(nameArgument);
  if (!parsedName.success)
    throw new TokenError(`the name of a token ${describeFirstIssue(parsedName.error)}`);

  const name = parsedName.data;
  if (entries.some((entry) => entry.name === name))
    throw new TokenError(`a token named ${name} already exists; revoke it first, or choose another name`);
  return name;
}

function assertValidRoles(tokenName: string, roles: readonly string[]): void {
  if (roles.length === 0) throw new TokenError(`token add ${tokenName} needs roles: ${ROLES_HELP}`);

  for (const role of roles) {
    const parsedRole = Role.safeParse(role);
    if (!parsedRole.success) throw new TokenError(`the role ${role} ${describeFirstIssue(parsedRole.error)}`);
  }
}

function generateUnusedId(entries: readonly TokenEntry[]): string {
  for (;;) {
    const id = randomBytes(TOKEN_ID_BYTES).toString('hex');
    const isInUse = entries.some((entry) => entry.id === id);
    if (!isInUse) return id;
  }
}

/** Writes the file without the named entries, and returns a confirmation. */
function revokeTokens(entries: readonly TokenEntry[], names: readonly string[], file: string): string {
  if (names.length === 0) throw new TokenError('token revoke needs the names of tokens');

  const unknownName = names.find((name) => !entries.some((entry) => entry.name === name));
  if (unknownName !== undefined)
    throw new TokenError(
      `there is no token ${unknownName}; "aethel token list" shows the names of all tokens`,
    );

  const remainingEntries = entries.filter((entry) => !names.includes(entry.name));
  writeTokenEntries(file, remainingEntries);
  return `revoked ${names.join(', ')}`;
}

function formatTokenList(entries: readonly TokenEntry[]): string {
  if (entries.length === 0) return 'there are no tokens';
  return entries.map(formatTokenEntry).join('\n');
}

function formatTokenEntry(entry: TokenEntry): string {
  const credential = entry.certificate === true ? 'certificate' : entry.id;
  const creationDate = entry.created.slice(0, ISO_DATE_LENGTH);
  return `${entry.name}  ${entry.roles.join(' ')}  (${credential}, since ${creationDate})`;
}

function readTokenEntries(file: string): readonly TokenEntry[] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    throw new TokenError(`cannot read ${file}: ${describeFileError(error)}`);
  }

  const entriesOrProblem = parseTokenFile(text);
  if (typeof entriesOrProblem === 'string')
    throw new TokenError(`${file} is not a list of tokens: ${entriesOrProblem}`);
  return entriesOrProblem;
}

/** Creates or replaces the file atomically. */
function writeTokenEntries(file: string, entries: readonly TokenEntry[]): void {
  const text = formatTokenFile(entries);

  // The text is parsed again, so that the command never writes a file that a node would refuse.
  const entriesOrProblem = parseTokenFile(text);
  if (typeof entriesOrProblem === 'string') throw new TokenError(entriesOrProblem);

  wrapWriteErrors(file, () => {
    // `createFile` returns false if the file has appeared in the meantime.
    const wasCreated = existsSync(file) ? false : createFile(file, text);
    // The real path is used so that a symbolic link keeps pointing to the file, and is not replaced itself.
    if (!wasCreated) replaceFile(realpathSync(file), text);
  });
}

/** Runs an operation on the file, and converts any error to a TokenError. */
function wrapWriteErrors<T>(file: string, operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    throw new TokenError(`cannot write ${file}: ${describeFileError(error)}`);
  }
}

/** Returns the message of the first issue that a zod schema found. */
function describeFirstIssue(error: { readonly issues: readonly { readonly message: string }[] }): string {
  return error.issues[0]?.message ?? 'is invalid';
}
