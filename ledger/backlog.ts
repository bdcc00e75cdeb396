/**
 * The archive files that wait in the lattice while the disk of the archive fails. A file is stored in parts, under
 * `backlog/<file name>/<SHA-256 of its content>/<part>`. All methods throw LatticeError if the nodes fail.
 */
import { hash } from 'node:crypto';
import type { LatticeClient } from '../client/index.ts';
import { isGenuineArchiveFile, type ArchiveFile } from './archive.ts';
import type { Keys } from './keys.ts';
import type { Nodes } from './nodes.ts';

/** A value has 64 KiB, and base64 adds a third. */
const PART_BYTES = 45_000;
const PART_KEY = /^([^/]+)\/([0-9a-f]{64})\/\d{6}$/;

export class Backlog {
  readonly #keys: Keys;
  readonly #nodes: Nodes;
  readonly #site: string;
  readonly #prefix: string;

  /** @param options.prefix The start of all keys of the backlog, with its final slash. */
  constructor(
    keys: Keys,
    nodes: Nodes,
    { site, prefix }: { readonly site: string; readonly prefix: string },
  ) {
    this.#keys = keys;
    this.#nodes = nodes;
    this.#site = site;
    this.#prefix = prefix;
  }

  /** Resolves when this many nodes have the whole file on disk. */
  async add(file: ArchiveFile, copies: number): Promise<void> {
    const folder = this.#getFolder(file.name, hash('sha256', file.content));
    for (let part = 0; part * PART_BYTES < file.content.length; part += 1) {
      const text = file.content.toString('base64', part * PART_BYTES, (part + 1) * PART_BYTES);
      await this.#nodes.put(folder + String(part).padStart(6, '0'), text, copies);
    }
  }

  /** Yields the complete files, oldest first. A file that is still being stored or replicated is left out. */
  async *readFiles(): AsyncGenerator<ArchiveFile> {
    const keys = await this.#nodes.any((client) => listKeys(client, this.#prefix));
    const seenFolders = new Set<string>();
    for (const key of keys) {
      const [, name, digest] = PART_KEY.exec(key.slice(this.#prefix.length)) ?? [];
      if (name === undefined || digest === undefined) continue;
      const folder = this.#getFolder(name, digest);
      if (seenFolders.has(folder)) continue;
      seenFolders.add(folder);

      const content = await this.#nodes.any((client) => readParts(client, folder));
      if (hash('sha256', content) !== digest) continue;
      // The file replaces one of the same name, so whoever can write to the lattice must not be able to forge it.
      if (await isGenuineArchiveFile(this.#keys, this.#site, { name, content })) yield { name, content };
    }
  }

  async remove(file: ArchiveFile): Promise<void> {
    const folder = this.#getFolder(file.name, hash('sha256', file.content));
    await this.#nodes.any((client) => client.deletePrefix(folder));
  }

  #getFolder(name: string, digest: string): string {
    return `${this.#prefix}${name}/${digest}/`;
  }
}

async function listKeys(client: LatticeClient, prefix: string): Promise<readonly string[]> {
  const keys: string[] = [];
  for await (const key of client.keys({ prefix })) keys.push(key);
  return keys;
}

async function readParts(client: LatticeClient, prefix: string): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const { value } of client.list({ prefix }))
    if (typeof value === 'string') parts.push(Buffer.from(value, 'base64'));
  return Buffer.concat(parts);
}
