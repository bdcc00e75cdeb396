/**
 * Holds the ledger's archive files on the key-value nodes while the disk of the archive is failing. ./archiver.ts adds
 * files to this backlog, and later moves them to the disk.
 *
 * A file is split into parts, which are stored under the keys `backlog/<file name>/<SHA-256 of the content>/<part
 * number>`. All methods throw LatticeError if the nodes fail.
 */
import { hash } from 'node:crypto';
import type { LatticeClient } from '../client/index.ts';
import { isGenuineArchiveFile, type ArchiveFile } from './archive.ts';
import type { LedgerSigner } from './signer.ts';
import type { NodeClients } from './node-clients.ts';

/** A value may have at most 64 KiB, and base64 makes a part a third larger. */
const PART_SIZE_BYTES = 45_000;
/** Captures the file name and the hash in the key of a part, after the backlog's prefix. */
const PART_KEY_PATTERN = /^([^/]+)\/([0-9a-f]{64})\/\d{6}$/;

interface BacklogOptions {
  readonly site: string;
  /** The prefix of all keys of the backlog, including the final slash. */
  readonly prefix: string;
}

export class Backlog {
  readonly #signer: LedgerSigner;
  readonly #nodes: NodeClients;
  readonly #site: string;
  readonly #prefix: string;

  constructor(signer: LedgerSigner, nodes: NodeClients, { site, prefix }: BacklogOptions) {
    this.#signer = signer;
    this.#nodes = nodes;
    this.#site = site;
    this.#prefix = prefix;
  }

  /** Resolves when at least `minCopies` nodes have each part of the file on disk. */
  async add(file: ArchiveFile, minCopies: number): Promise<void> {
    const filePrefix = this.#formatFilePrefix(file.name, hash('sha256', file.content));
    const partCount = Math.ceil(file.content.length / PART_SIZE_BYTES);

    for (let partNumber = 0; partNumber < partCount; partNumber += 1) {
      const offset = partNumber * PART_SIZE_BYTES;
      const encodedPart = file.content.toString('base64', offset, offset + PART_SIZE_BYTES);
      // The number is padded, so that a listing returns the parts in their order.
      const partKey = filePrefix + String(partNumber).padStart(6, '0');
      await this.#nodes.put(partKey, encodedPart, minCopies);
    }
  }

  /** Yields the complete files, oldest first. A file that is still being stored or replicated is left out. */
  async *readFiles(): AsyncGenerator<ArchiveFile> {
    const partKeys = await this.#nodes.sendToAnyNode((client) => listKeys(client, this.#prefix));
    const seenFilePrefixes = new Set<string>();

    for (const partKey of partKeys) {
      const match = PART_KEY_PATTERN.exec(partKey.slice(this.#prefix.length));
      const name = match?.[1];
      const contentHash = match?.[2];
      if (name === undefined || contentHash === undefined) continue;

      const filePrefix = this.#formatFilePrefix(name, contentHash);
      if (seenFilePrefixes.has(filePrefix)) continue;
      seenFilePrefixes.add(filePrefix);

      const content = await this.#nodes.sendToAnyNode((client) => readAndJoinParts(client, filePrefix));
      const isComplete = hash('sha256', content) === contentHash;
      if (!isComplete) continue;

      // The file will overwrite any archive file of the same name. Its signatures are checked so that write access to
      // the nodes is not enough to forge the archive.
      const isGenuine = await isGenuineArchiveFile(this.#signer, this.#site, { name, content });
      if (isGenuine) yield { name, content };
    }
  }

  async remove(file: ArchiveFile): Promise<void> {
    const filePrefix = this.#formatFilePrefix(file.name, hash('sha256', file.content));
    await this.#nodes.sendToAnyNode((client) => client.deletePrefix(filePrefix, { w: 1 }));
  }

  /** Returns the common prefix of the keys of a file's parts. */
  #formatFilePrefix(fileName: string, contentHash: string): string {
    return `${this.#prefix}${fileName}/${contentHash}/`;
  }
}

async function listKeys(client: LatticeClient, prefix: string): Promise<readonly string[]> {
  const keys: string[] = [];
  for await (const key of client.keys({ prefix })) keys.push(key);
  return keys;
}

async function readAndJoinParts(client: LatticeClient, prefix: string): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const { value } of client.list({ prefix })) {
    if (typeof value === 'string') parts.push(Buffer.from(value, 'base64'));
  }
  return Buffer.concat(parts);
}
