/**
 * `token add|list|revoke`: changes the file of AETHEL_API_TOKENS_FILE. Nodes notice the change within 2 s. A token is
 * shown once, when it is made; the file has only its hash.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseTokenFile, Role, TokenName, tokenFileText, type TokenEntry } from '../config/token-file.ts';
import { TokenError } from '../errors.ts';
import { lockFile } from '../system/file-lock.ts';
import { saltedHash } from '../http/auth/tokens.ts';
import { reasonOf } from './keygen.ts';
import { createFile, replaceFile } from '../system/files.ts';

/** A guess. Another command needs the file for milliseconds, unless it is frozen. */
const PATIENCE_MS = 10_000;

/**
 * @param words `add NAME ROLE…`, `list` or `revoke NAME…`
 * @param isCertificate `add` gives the roles to the client certificate with this name, and makes no token
 * @returns what to print
 * @throws TokenError, leaving the file unchanged
 */
export function runToken(words: readonly string[], file: string, isCertificate = false): string {
  const [verb, ...names] = words;
  if (verb === 'list' && names.length === 0)
    return tokensIn(file).map(lineOf).join('\n') || 'there are no tokens';
  if (verb !== 'add' && verb !== 'revoke')
    throw new TokenError('use token add NAME ROLE…, token list or token revoke NAME…; see --help');
  const release = writing(file, () => {
    if (verb === 'add') mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    return lockFile(file, PATIENCE_MS);
  });
  try {
    const tokens = existsSync(file) ? tokensIn(file) : [];
    return verb === 'add' ? add(tokens, names, file, isCertificate) : revoke(tokens, names, file);
  } finally {
    release();
  }
}

function add(
  tokens: readonly TokenEntry[],
  [name, ...roles]: readonly string[],
  file: string,
  isCertificate: boolean,
): string {
  const named = TokenName.safeParse(name);
  if (!named.success) throw new TokenError(`the name of a token ${messageOf(named.error)}`);
  if (tokens.some((token) => token.name === named.data))
    throw new TokenError(`there is a token ${named.data} already; revoke it first, or choose another name`);
  if (roles.length === 0) throw new TokenError(`token add ${named.data} needs roles: ${ROLES}`);
  for (const role of roles) {
    const parsed = Role.safeParse(role);
    if (!parsed.success) throw new TokenError(`the role ${role} ${messageOf(parsed.error)}`);
  }
  const id = newId(tokens);
  const entry = { id, name: named.data, roles: [...roles], created: new Date().toISOString() };
  if (isCertificate) {
    write(file, [...tokens, { ...entry, certificate: true }]);
    return `the client certificate ${named.data} has the roles ${roles.join(' ')}`;
  }
  const token = `aethel_${id}_${randomBytes(32).toString('base64url')}`;
  const salt = randomBytes(16).toString('hex');
  write(file, [...tokens, { ...entry, salt, hash: saltedHash(salt, token) }]);
  return token;
}

const ROLES = 'read, write, operate, read:PREFIX, write:PREFIX';

function newId(tokens: readonly TokenEntry[]): string {
  for (;;) {
    const id = randomBytes(4).toString('hex');
    if (!tokens.some((token) => token.id === id)) return id;
  }
}

function revoke(tokens: readonly TokenEntry[], names: readonly string[], file: string): string {
  if (names.length === 0) throw new TokenError('token revoke needs the names of tokens');
  const unknown = names.find((name) => !tokens.some((token) => token.name === name));
  if (unknown !== undefined) throw new TokenError(`there is no token ${unknown}`);
  write(
    file,
    tokens.filter(({ name }) => !names.includes(name)),
  );
  return `revoked ${names.join(', ')}`;
}

function lineOf({ id, name, roles, created, certificate }: TokenEntry): string {
  return `${name}  ${roles.join(' ')}  (${certificate === true ? 'certificate' : id}, since ${created.slice(0, 10)})`;
}

function tokensIn(file: string): readonly TokenEntry[] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    throw new TokenError(`cannot read ${file}: ${reasonOf(error)}`);
  }
  const tokens = parseTokenFile(text);
  if (typeof tokens === 'string') throw new TokenError(`${file} is not a list of tokens: ${tokens}`);
  return tokens;
}

function write(file: string, tokens: readonly TokenEntry[]): void {
  const text = tokenFileText(tokens);
  // Never write a file that a node would refuse.
  const problem = parseTokenFile(text);
  if (typeof problem === 'string') throw new TokenError(problem);
  writing(file, () => {
    if (existsSync(file) || !createFile(file, text)) replaceFile(realpathSync(file), text);
  });
}

function writing<T>(file: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw new TokenError(`cannot write ${file}: ${reasonOf(error)}`);
  }
}

function messageOf({ issues }: { readonly issues: readonly { readonly message: string }[] }): string {
  return issues[0]?.message ?? 'is invalid';
}
