/**
 * What operators did with this node, one JSON object a line, in `audit.jsonl` of its state directory:
 *
 *     {"at":"2026-12-23T08:00:00.000Z","action":"switch","by":"billing","from":"192.0.2.7","detail":{"mode":"http"},
 *      "node":"12D3KooW…","previous":"<SHA-256 of the line before, hex>","signature":"<base64>"}
 *
 * The node signs everything before `,"signature"`. Each line has the hash of the previous one, and members keep the
 * hash of the last one, so no line can be changed or removed unnoticed (audit-check.ts). Requests do not wait for the
 * write.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { Identity, Logger, OperatorAction } from '../ports.ts';
import { isNodeId, publicKeyOf } from '../protocol/ids.ts';
import { verifySignature } from '../protocol/state/signature.ts';

export const AUDIT_FILE = 'audit.jsonl';

export interface AuditLogModules {
  readonly identity: Pick<Identity, 'id' | 'sign'>;
  readonly logger: Pick<Logger, 'error'>;
  /** the hash that this node last gave to `ends`, read from its state at the start; null: none */
  readonly published: string | null;
  /** tells members where the log ends now */
  readonly ends: (last: string) => void;
  /** called for each action */
  readonly noted?: (action: OperatorAction) => void;
}

/** A guess: some ten thousand actions. The previous file is kept as well. */
export const BYTES_MAX = 16_777_216;
const DOMAIN = 'aethel/audit/v1\n';
export const NOTHING = '0'.repeat(64);
const LINE = /^(\{.*),"signature":"([A-Za-z0-9+/]{86}==)"\}$/s;
const NEWLINE = 0x0a;

/**
 * Appends signed, hash-chained lines in the order of `append`, and flushes each. A failed write is logged, not thrown.
 */
export class AuditLog {
  readonly #file: string;
  readonly #modules: AuditLogModules;
  #last: string;
  #failure: string | null = null;
  #writing: Promise<void> = Promise.resolve();

  constructor(file: string, modules: AuditLogModules) {
    this.#file = file;
    this.#modules = modules;
    this.#last = endOf(file, modules);
  }

  /** Why the last line was not written; null: it was. */
  get failure(): string | null {
    return this.#failure;
  }

  append(done: OperatorAction): void {
    const { action, by, from, detail } = done;
    const { identity, noted } = this.#modules;
    noted?.(done);
    const { id: node } = identity;
    const text = JSON.stringify({
      at: new Date().toISOString(),
      action,
      by,
      from,
      detail,
      node,
      previous: this.#last,
    });
    const signed = text.slice(0, -1);
    const signature = Buffer.from(identity.sign(Buffer.from(DOMAIN + signed))).toString('base64');
    const line = `${signed},"signature":"${signature}"}`;
    this.#last = hashOf(line);
    this.#writing = this.#writing.then(() => this.#append(line));
  }

  /**
   * Publishes the last line if `aethel restore --replace` wrote it while the node was stopped. The first line of a new
   * directory waits for the next action instead, so that the restored state keeps the root of its backup.
   *
   * @param published the end of the log as the cluster knows it now. If the file lacks that line, the gap must stay
   *   visible, and nothing is published.
   */
  publishRestore(published: string | null): void {
    if (published === this.#last) return;
    const { identity, logger, ends } = this.#modules;
    try {
      const line = linesOf(this.#file).at(-1) ?? '';
      const entry = hashOf(line) === this.#last ? entryOf(line) : null;
      const isOwnRestore = entry?.node === identity.id && entry.action === 'restore';
      if (!isOwnRestore || entry.detail?.mode !== 'replace') return;

      if (endOf(this.#file, { ...this.#modules, published }) === this.#last) ends(this.#last);
    } catch (error) {
      logger.error('the audit log cannot be read', { reason: String(error) });
    }
  }

  /** Resolves when everything noted so far is in the file. */
  flush(): Promise<void> {
    return this.#writing;
  }

  /** Resolves when everything noted is in the file, also what is noted meanwhile. */
  async close(): Promise<void> {
    const writing = this.#writing;
    await writing;
    if (writing !== this.#writing) await this.close();
  }

  async #append(line: string): Promise<void> {
    try {
      if (existsSync(this.#file) && statSync(this.#file).size > BYTES_MAX)
        renameSync(this.#file, `${this.#file}.1`);
      await appendLine(this.#file, line);
      this.#failure = null;
      this.#modules.ends(hashOf(line));
    } catch (error) {
      this.#failure = String(error);
      this.#modules.logger.error('the audit log cannot be written', { reason: String(error), line });
    }
  }
}

/**
 * The hash that the next line continues. If the file lacks the published line, or ends in lines of a stranger, the next
 * line must not vouch for the file. It continues what the node really wrote, so the check finds the gap.
 */
function endOf(file: string, { published, identity }: AuditLogModules): string {
  const current = linesOf(file);
  if (published === hashOf(current.at(-1))) return published;
  const lines = [...linesOf(`${file}.1`), ...current];
  if (published === null) return hashOf(lines.at(-1));
  // A line that continues the published one shows a gap before itself, so the next line may continue it.
  const at = lines.findLastIndex(
    (line) => hashOf(line) === published || line.includes(`"previous":"${published}"`),
  );
  const own = at === -1 ? undefined : lines.slice(at).findLast((line) => entryOf(line)?.node === identity.id);
  return own === undefined ? published : hashOf(own);
}

/** A full disk or a power loss may have cut off the last line. The new one starts on a line of its own. */
async function appendLine(file: string, line: string): Promise<void> {
  const handle = await open(file, 'a+', 0o600);
  try {
    const { size } = await handle.stat();
    const last = Buffer.of(NEWLINE);
    if (size > 0) await handle.read(last, 0, 1, size - 1);
    await handle.appendFile(`${last[0] === NEWLINE ? '' : '\n'}${line}\n`);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** A line whose signature is right. Anybody may have signed it, so the other fields may hold anything. */
export interface Entry {
  readonly node: string;
  readonly previous: string;
  readonly at?: unknown;
  readonly action?: unknown;
  readonly by?: unknown;
  readonly detail?: { readonly gap?: unknown; readonly reason?: unknown; readonly mode?: unknown } | null;
}

/** @returns null when the signature is not that of the node it names */
export function entryOf(line: string): Entry | null {
  const [, signed = '', signature = ''] = LINE.exec(line) ?? [];
  if (signed === '') return null;
  let entry: { readonly node?: unknown; readonly previous?: unknown };
  try {
    entry = JSON.parse(`${signed}}`) as typeof entry;
  } catch {
    return null;
  }
  const { node, previous } = entry;
  if (typeof node !== 'string' || !isNodeId(node) || typeof previous !== 'string') return null;
  const isGenuine = verifySignature(
    Buffer.from(signature, 'base64'),
    Buffer.from(DOMAIN + signed),
    publicKeyOf(node),
  );
  return isGenuine ? { ...entry, node, previous } : null;
}

/** The non-empty lines of a file; none if it does not exist. */
export function linesOf(file: string): readonly string[] {
  return existsSync(file)
    ? readFileSync(file, 'utf8')
        .split('\n')
        .filter((line) => line !== '')
    : [];
}

/** SHA-256 in hex; 64 zeros for the line before the first. */
export function hashOf(line: string | undefined): string {
  return line === undefined ? NOTHING : hash('sha256', line);
}
