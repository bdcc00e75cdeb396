/**
 * What operators did with this node, one JSON object a line, in `audit.jsonl` of its state directory:
 *
 *     {"at":"2026-12-23T08:00:00.000Z","action":"switch","by":"billing","from":"192.0.2.7","detail":{"mode":"http"},
 *      "node":"12D3KooW…","previous":"<SHA-256 of the line before, hex>","signature":"<base64>"}
 *
 * The node signs everything before `,"signature"`. Each line has the hash of the previous one, and members keep the
 * hash of the last one, so no line can be changed or removed unnoticed. Requests do not wait for the write.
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
const BYTES_MAX = 16_777_216;
const DOMAIN = 'aethel/audit/v1\n';
const NOTHING = '0'.repeat(64);
const LINE = /^(\{.*),"signature":"([A-Za-z0-9+/]{86}==)"\}$/s;
const PREVIOUS = /"previous":"([0-9a-f]{64})","signature":"[^"]*"\}$/;
const NEWLINE = 0x0a;

export class AuditLog {
  readonly #file: string;
  readonly #modules: AuditLogModules;
  #last: string;
  #writing: Promise<void> = Promise.resolve();

  constructor(file: string, modules: AuditLogModules) {
    this.#file = file;
    this.#modules = modules;
    this.#last = endOf(file, modules);
  }

  note(done: OperatorAction): void {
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

  /** Resolves when everything noted is in the file. */
  close(): Promise<void> {
    return this.#writing;
  }

  async #append(line: string): Promise<void> {
    try {
      if (existsSync(this.#file) && statSync(this.#file).size > BYTES_MAX)
        renameSync(this.#file, `${this.#file}.1`);
      await appendLine(this.#file, line);
      this.#modules.ends(hashOf(line));
    } catch (error) {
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
  const at = lines.findLastIndex((line) => hashOf(line) === published);
  const own =
    at === -1 ? undefined : lines.slice(at).findLast((line) => signerOf(line)?.node === identity.id);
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

export interface AuditReport {
  readonly lines: number;
  /** what is wrong, with the number of the line */
  readonly problems: readonly string[];
  /** hash of the last line; null: there is none */
  readonly last: string | null;
  /** the nodes that signed the lines, in that order. There are several if the node lost its identity */
  readonly signers: readonly string[];
}

/**
 * Checks a file offline: the signature of each line, and that none is missing before it. The first line may continue
 * the previous file, `<file>.1`. Anybody can sign a log with a key of their own, so the caller must look at `signers`.
 */
export function checkAuditLog(file: string): AuditReport {
  const lines = linesOf(file);
  const problems: string[] = [];
  const signers: string[] = [];
  let genuine = NOTHING;
  for (const [i, line] of lines.entries()) {
    const found = signerOf(line);
    if (found === null) {
      problems.push(`line ${i + 1} was changed, or is not complete`);
      continue;
    }
    const { node, previous } = found;
    if (i === 0) problems.push(...problemsBefore(previous, file));
    // A line that was cut off is reported above. The next one may continue the line before it.
    else if (previous !== genuine && previous !== hashOf(lines[i - 1]))
      problems.push(`lines are missing before line ${i + 1}`);
    genuine = hashOf(line);
    if (node !== signers.at(-1)) signers.push(node);
  }
  const last = lines.length === 0 ? null : hashOf(lines.at(-1));
  return { lines: lines.length, problems, last, signers };
}

/** Checks what precedes a first line with this `previous`. Its signature covers `<file>.1` through the hashes. */
function problemsBefore(previous: string, file: string): readonly string[] {
  if (previous === NOTHING) return [];
  const lines = linesOf(`${file}.1`);
  if (previous !== hashOf(lines.at(-1))) return ['lines are missing before line 1'];
  // Only a full file is renamed. A smaller one that continues an even older file has lost its first lines.
  const isFull = lines.reduce((bytes, line) => bytes + Buffer.byteLength(line) + 1, 0) > BYTES_MAX;
  const gap = lines.findLastIndex(
    (line, i) => !(i === 0 && isFull) && PREVIOUS.exec(line)?.[1] !== hashOf(lines[i - 1]),
  );
  return gap === -1 ? [] : [`lines were changed or are missing before line ${gap + 1} of the previous file`];
}

/** @returns null when the signature is not that of the node it names */
function signerOf(line: string): { readonly node: string; readonly previous: string } | null {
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
  return isGenuine ? { node, previous } : null;
}

function linesOf(file: string): readonly string[] {
  return existsSync(file)
    ? readFileSync(file, 'utf8')
        .split('\n')
        .filter((line) => line !== '')
    : [];
}

function hashOf(line: string | undefined): string {
  return line === undefined ? NOTHING : hash('sha256', line);
}
