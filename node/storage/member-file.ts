/**
 * A copy of the member list outside the store, so that revocations survive the loss of the store (ADR 90). The file
 * `members.json` holds the signed certificates that decide the list, and the members that this node knew.
 *
 * The file also records when `identity.key` was created on this disk. If that time has changed, the directory was put
 * back from a copy, and both the store and this file may be out of date.
 */
import { lstatSync, readFileSync, statSync } from 'node:fs';
import { open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { codeOf } from '../errors.ts';
import { isNodeId, type NodeId } from '../protocol/ids.ts';
import type { MemberSnapshot, ReadView } from '../protocol/read-view.ts';
import { IDENTITY_FILE } from './identity.ts';

const MEMBER_FILE = 'members.json';

/** The content of the file. */
export interface SavedMembers extends Omit<MemberSnapshot, 'certificates'> {
  /** Encoded records whose signatures have not been checked. */
  readonly certificates: readonly Uint8Array[];
  /** The state directory is a copy of the directory in which the file was written. */
  readonly isCopy: boolean;
}

/** A list of node ids in a file of the state directory. */
export const NodeIdList = z.array(z.custom<NodeId>((id) => typeof id === 'string' && isNodeId(id)));

const MemberFileContent = z.object({
  identityCreatedNs: z.string().nullable(),
  counting: NodeIdList,
  heard: NodeIdList,
  certificates: z.array(z.base64()),
});

/** Returns null if the file is missing or damaged. */
export function readSavedMembers(stateDir: string): SavedMembers | null {
  try {
    const text = readFileSync(join(stateDir, MEMBER_FILE), 'utf8');
    const { identityCreatedNs, counting, heard, certificates } = MemberFileContent.parse(JSON.parse(text));
    const isCopy = identityCreatedNs !== null && identityCreatedNs !== readIdentityCreationTime(stateDir);
    return { counting, heard, certificates: certificates.map((one) => Buffer.from(one, 'base64')), isCopy };
  } catch {
    return null;
  }
}

type MemberListView = Pick<ReadView, 'hasMemberList' | 'memberListVersion' | 'getMemberSnapshot'>;

/** Keeps the file up to date while the node runs. */
export class MemberFile {
  readonly #stateDir: string;
  readonly #core: MemberListView;
  /** The members that the file named as heard at the start. A restored store does not know that the node met them. */
  readonly #heardEarlier: ReadonlySet<NodeId>;
  #savedVersion: number | null = null;
  #writing: Promise<void> = Promise.resolve();
  #failure: string | null = null;

  constructor(core: MemberListView, stateDir: string) {
    this.#core = core;
    this.#stateDir = stateDir;
    this.#heardEarlier = new Set(readSavedMembers(stateDir)?.heard);
  }

  /** Why the last write failed, or null if it succeeded. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Resolves when the current list is durable, or when the write has failed. The next call then tries again. */
  save(): Promise<void> {
    const version = this.#core.memberListVersion;
    // An incomplete list must not replace the copy, because the next start would trust that list.
    if (version === this.#savedVersion || !this.#core.hasMemberList) return this.#writing;

    this.#savedVersion = version;
    const snapshot = this.#core.getMemberSnapshot();
    this.#writing = this.#writing.then(() => this.#write(snapshot));
    return this.#writing;
  }

  async #write({ counting, heard, certificates }: MemberSnapshot): Promise<void> {
    const file = join(this.#stateDir, MEMBER_FILE);
    const everHeard = new Set([...heard, ...counting.filter((id) => this.#heardEarlier.has(id))]);
    try {
      const content = {
        identityCreatedNs: hasCreationTimes(this.#stateDir) ? readIdentityCreationTime(this.#stateDir) : null,
        counting: counting.toSorted(),
        heard: [...everHeard].toSorted(),
        certificates: certificates.map(({ bytes }) => Buffer.from(bytes).toString('base64')).toSorted(),
      };
      const text = `${JSON.stringify(content, null, 2)}\n`;

      // A file that is up to date is not written again, so a start on a full disk does not lose the file.
      const savedText = await readFile(file, 'utf8').catch(() => null);
      if (text !== savedText) {
        await writeFile(`${file}.draft`, text, { mode: 0o600, flush: true });
        await rename(`${file}.draft`, file);
      }
      await syncDirectory(this.#stateDir);
      this.#failure = null;
    } catch (error) {
      this.#failure = codeOf(error);
      this.#savedVersion = null;
      // After a loss, the node would trust an outdated file. Without the file, it fetches the list from the members.
      await rm(file, { force: true }).catch(() => undefined);
    }
  }
}

/** A link is not followed, because its target may be a mounted secret that is created at each start. */
function readIdentityCreationTime(stateDir: string): string {
  return String(lstatSync(join(stateDir, IDENTITY_FILE), { bigint: true }).birthtimeNs);
}

/** Where a file system keeps no creation times, Node reports 0 or the time of the last change instead. */
function hasCreationTimes(stateDir: string): boolean {
  const { birthtimeNs, ctimeNs } = statSync(stateDir, { bigint: true });
  return birthtimeNs !== 0n && birthtimeNs !== ctimeNs;
}

/** Unlike `flushDirectory`, this function does not block the event loop. Windows cannot open a directory. */
async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return;

  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
