/**
 * Writes the audit log, which records what operators have done with this node. The log is the file `audit.jsonl` in the
 * node's state directory, with one JSON object per line:
 *
 *     {"at":"2026-12-23T08:00:00.000Z","action":"switch","by":"billing","from":"192.0.2.7","detail":{"mode":"http"},
 *      "node":"12D3KooW…","previous":"<SHA-256 of the line before, hex>","signature":"<base64>"}
 *
 * The node signs everything before `,"signature"`. Each line contains the hash of the previous line, and the node
 * publishes the hash of the last line to the other members of the cluster. No line can therefore be changed or removed
 * unnoticed (see audit-check.ts). An operator's request does not wait for its line to be written.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { Identity, Logger, OperatorAction } from '../ports.ts';
import { isNodeId, toPublicKey } from '../protocol/ids.ts';
import { verifySignature } from '../protocol/state/signature.ts';

export const AUDIT_FILE = 'audit.jsonl';

export interface AuditLogDependencies {
  readonly identity: Pick<Identity, 'id' | 'sign'>;
  readonly logger: Pick<Logger, 'error'>;
  /**
   * The hash that this node last passed to `publishLastHash`, as read from the replicated state when the node starts.
   * It is null if the node has never published a hash.
   */
  readonly publishedHash: string | null;
  /** Publishes the hash of the log's last line to the members of the cluster. */
  readonly publishLastHash: (last: string) => void;
  /** Called for each action that is appended. */
  readonly onAppend?: (action: OperatorAction) => void;
}

/**
 * A log above this size is renamed to `<file>.1`, and a new file begins. The size is an estimate, and holds a few tens
 * of thousands of actions.
 */
export const MAX_AUDIT_FILE_BYTES = 16_777_216;

/** The `previous` hash of the very first line of a log. */
export const INITIAL_HASH = '0'.repeat(64);

/** This prefix is signed with each line, so that the signature is not valid for any other kind of message. */
const SIGNATURE_DOMAIN = 'aethel/audit/v1\n';

/** Matches a line. The first group is the signed text, and the second group is the signature in base64. */
const SIGNED_LINE_PATTERN = /^(\{.*),"signature":"([A-Za-z0-9+/]{86}==)"\}$/s;

const NEWLINE_BYTE = 0x0a;
const OWNER_ONLY_FILE_MODE = 0o600;

/**
 * Appends signed, hash-chained lines in the order of the calls to `append`, and flushes each line to disk. A failed
 * write is logged instead of thrown.
 */
export class AuditLog {
  readonly #file: string;
  readonly #dependencies: AuditLogDependencies;
  /** The hash that the next line will have in its `previous` field. */
  #lastHash: string;
  #failure: string | null = null;
  /** Resolves when all lines that were appended so far have been written. */
  #pendingWrites: Promise<void> = Promise.resolve();

  constructor(file: string, dependencies: AuditLogDependencies) {
    this.#file = file;
    this.#dependencies = dependencies;
    this.#lastHash = findChainEnd(file, dependencies.publishedHash, dependencies.identity);
  }

  /** The reason why the last line could not be written, or null if it was written. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Signs a line for the action, and writes it in the background. */
  append(operatorAction: OperatorAction): void {
    const { action, by, from, detail } = operatorAction;
    const { identity, onAppend } = this.#dependencies;
    onAppend?.(operatorAction);

    const json = JSON.stringify({
      at: new Date().toISOString(),
      action,
      by,
      from,
      detail,
      node: identity.id,
      previous: this.#lastHash,
    });

    // The closing brace is removed, so that the signature can be added as the last field.
    const signedText = json.slice(0, -1);
    const signatureBytes = identity.sign(Buffer.from(SIGNATURE_DOMAIN + signedText));
    const signature = Buffer.from(signatureBytes).toString('base64');
    const line = `${signedText},"signature":"${signature}"}`;

    this.#lastHash = hashAuditLine(line);
    this.#pendingWrites = this.#pendingWrites.then(() => this.#writeLine(line));
  }

  /**
   * Publishes the hash of the last line, if `aethel restore --replace` wrote that line while the node was stopped.
   *
   * After a restore into a new directory, nothing is published until the next action. Publishing is a write, so it
   * would make the restored state differ from its backup.
   *
   * @param publishedHash the hash that this node last published, or null if there is none. If the file lacks the line
   *   with that hash, nothing is published, so that the loss remains detectable.
   */
  publishRestore(publishedHash: string | null): void {
    if (publishedHash === this.#lastHash) return;

    const { identity, logger, publishLastHash } = this.#dependencies;
    try {
      const lastLine = readAuditLines(this.#file).at(-1) ?? '';
      // The file's last line counts only if it is the end of the chain that this log continues.
      const entry = hashAuditLine(lastLine) === this.#lastHash ? parseAuditEntry(lastLine) : null;
      const isOwnRestore = entry?.node === identity.id && entry.action === 'restore';
      if (!isOwnRestore || entry.detail?.mode !== 'replace') return;

      const continuesPublishedLine = findChainEnd(this.#file, publishedHash, identity) === this.#lastHash;
      if (continuesPublishedLine) publishLastHash(this.#lastHash);
    } catch (error) {
      logger.error('the audit log cannot be read; check the file and its permissions', {
        reason: String(error),
      });
    }
  }

  /** Resolves when all lines that were appended so far are in the file. */
  flush(): Promise<void> {
    return this.#pendingWrites;
  }

  /** Resolves when all lines are in the file, including lines that are appended while this method waits. */
  async close(): Promise<void> {
    const awaitedWrites = this.#pendingWrites;
    await awaitedWrites;

    const hasNewWrites = awaitedWrites !== this.#pendingWrites;
    if (hasNewWrites) await this.close();
  }

  async #writeLine(line: string): Promise<void> {
    try {
      const isFull = existsSync(this.#file) && statSync(this.#file).size > MAX_AUDIT_FILE_BYTES;
      if (isFull) renameSync(this.#file, `${this.#file}.1`);

      await appendLine(this.#file, line);
      this.#failure = null;
      this.#dependencies.publishLastHash(hashAuditLine(line));
    } catch (error) {
      this.#failure = String(error);
      this.#dependencies.logger.error(
        'the audit log cannot be written, so this entry is missing from it; check the disk and the file ' +
          'permissions',
        { reason: String(error), line },
      );
    }
  }
}

/**
 * Returns the hash that the next line must have in its `previous` field.
 *
 * This is normally the hash of the file's last line. However, someone may have tampered with the file: it may lack the
 * line whose hash was published, or it may end in lines that another key has signed. Continuing from the last line
 * would make such a file look intact. The next line therefore refers to the last line that this node really wrote, and
 * the check of the log finds the break.
 */
function findChainEnd(file: string, publishedHash: string | null, identity: Pick<Identity, 'id'>): string {
  const currentLines = readAuditLines(file);
  if (publishedHash === hashAuditLine(currentLines.at(-1))) return publishedHash;

  const allLines = [...readAuditLines(`${file}.1`), ...currentLines];
  if (publishedHash === null) return hashAuditLine(allLines.at(-1));

  // Find the published line. If that line was removed, the line after it will do, because its `previous` field already
  // reveals the removal.
  const isPublishedLineOrSuccessor = (line: string): boolean =>
    hashAuditLine(line) === publishedHash || line.includes(`"previous":"${publishedHash}"`);
  const publishedIndex = allLines.findLastIndex(isPublishedLineOrSuccessor);
  if (publishedIndex === -1) return publishedHash;

  const lastOwnLine = allLines
    .slice(publishedIndex)
    .findLast((line) => parseAuditEntry(line)?.node === identity.id);
  return lastOwnLine === undefined ? publishedHash : hashAuditLine(lastOwnLine);
}

/**
 * Appends a line to the file and flushes it to disk. A full disk or a power loss may have cut off the previous line, so
 * a line break is inserted first if the file does not end in one.
 */
async function appendLine(file: string, line: string): Promise<void> {
  const handle = await open(file, 'a+', OWNER_ONLY_FILE_MODE);
  try {
    const { size } = await handle.stat();
    // An empty file is treated as if it ended in a line break.
    const lastByte = Buffer.of(NEWLINE_BYTE);
    if (size > 0) await handle.read(lastByte, 0, 1, size - 1);

    const separator = lastByte[0] === NEWLINE_BYTE ? '' : '\n';
    await handle.appendFile(`${separator}${line}\n`);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * The content of a line that has a valid signature. Anybody can sign a line with a key of their own, so the optional
 * fields may contain anything.
 */
export interface AuditEntry {
  /** The id of the node that signed the line. */
  readonly node: string;
  /** The hash of the previous line. */
  readonly previous: string;
  /** The time of the action. */
  readonly at?: unknown;
  readonly action?: unknown;
  /** Who performed the action. */
  readonly by?: unknown;
  /**
   * The details that the code reads. `gap` is the id of a break in the log that an operator has acknowledged, and
   * `mode` is the kind of a restore.
   */
  readonly detail?: { readonly gap?: unknown; readonly reason?: unknown; readonly mode?: unknown } | null;
}

/**
 * Parses a line and verifies its signature.
 *
 * @returns null if the line is malformed, or was not signed by the node that it names
 */
export function parseAuditEntry(line: string): AuditEntry | null {
  const match = SIGNED_LINE_PATTERN.exec(line);
  const signedText = match?.[1] ?? '';
  const signature = match?.[2] ?? '';
  if (signedText === '') return null;

  let fields: { readonly node?: unknown; readonly previous?: unknown };
  try {
    // The signed text lacks the closing brace of the JSON object.
    fields = JSON.parse(`${signedText}}`) as typeof fields;
  } catch {
    return null;
  }

  const { node, previous } = fields;
  if (typeof node !== 'string' || !isNodeId(node) || typeof previous !== 'string') return null;

  const isSignatureValid = verifySignature(
    Buffer.from(signature, 'base64'),
    Buffer.from(SIGNATURE_DOMAIN + signedText),
    toPublicKey(node),
  );
  return isSignatureValid ? { ...fields, node, previous } : null;
}

/** Returns the non-empty lines of a file, or an empty list if the file does not exist. */
export function readAuditLines(file: string): readonly string[] {
  if (!existsSync(file)) return [];

  const lines = readFileSync(file, 'utf8').split('\n');
  return lines.filter((line) => line !== '');
}

/** Returns the SHA-256 of a line in hex. If there is no line, as in an empty log, it returns `INITIAL_HASH`. */
export function hashAuditLine(line: string | undefined): string {
  return line === undefined ? INITIAL_HASH : hash('sha256', line);
}
