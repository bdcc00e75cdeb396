/**
 * Keeps a copy of the cluster's member list outside the store, so that the node still knows which members were revoked
 * if the store is lost (see ADR 90). The file `members.json` in the state directory holds the signed certificates that
 * admit and revoke members, and the ids of the members that this node knew. The node reads the file when it starts, and
 * saves it with each flush of the store.
 *
 * The file also records when the node's key file, `identity.key`, was created on this disk. If that time has changed,
 * the directory was restored from a copy, and both the store and this file may be out of date.
 */
import { lstatSync, readFileSync, statSync } from 'node:fs';
import { open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { getErrorCode } from '../errors.ts';
import { isNodeId, type NodeId } from '../protocol/ids.ts';
import type { MemberSnapshot, ReadView } from '../protocol/read-view.ts';
import { IDENTITY_FILE } from './identity.ts';

const MEMBER_FILE = 'members.json';

/** The member list as it was read from the file. */
export interface SavedMembers extends Omit<MemberSnapshot, 'certificates'> {
  /** The encoded certificates. Their signatures have not been checked. */
  readonly certificates: readonly Uint8Array[];
  /** Whether the state directory is a copy of the directory in which the file was written. */
  readonly isCopy: boolean;
}

/** The schema of a list of node ids in a file of the state directory. */
export const NodeIdListSchema = z.array(z.custom<NodeId>((id) => typeof id === 'string' && isNodeId(id)));

const MemberFileSchema = z.object({
  /** The creation time of `identity.key`, or null if the file system keeps no creation times. */
  identityCreatedNs: z.string().nullable(),
  /** The other members that count towards the quorum of a write. */
  counting: NodeIdListSchema,
  /** The members from which this node has ever received a message. */
  heard: NodeIdListSchema,
  certificates: z.array(z.base64()),
});

/** Reads the member file. Returns null if the file is missing or damaged. */
export function readSavedMembers(stateDir: string): SavedMembers | null {
  try {
    const text = readFileSync(join(stateDir, MEMBER_FILE), 'utf8');
    const content = MemberFileSchema.parse(JSON.parse(text));

    const { identityCreatedNs } = content;
    const isCopy = identityCreatedNs !== null && identityCreatedNs !== readIdentityCreationTime(stateDir);
    const certificates = content.certificates.map((certificate) => Buffer.from(certificate, 'base64'));
    return { counting: content.counting, heard: content.heard, certificates, isCopy };
  } catch {
    return null;
  }
}

type MemberListView = Pick<ReadView, 'hasMemberList' | 'memberListVersion' | 'getMemberSnapshot'>;

/** Keeps the member file up to date while the node runs. */
export class MemberFile {
  readonly #stateDir: string;
  readonly #core: MemberListView;
  /**
   * The members that this node had seen before its start, according to the file. A store that was restored from a
   * backup does not know about them.
   */
  readonly #membersSeenBeforeStart: ReadonlySet<NodeId>;
  /** The version of the member list that was last saved or queued, or null if the list must be saved again. */
  #savedVersion: number | null = null;
  #lastWrite: Promise<void> = Promise.resolve();
  #failure: string | null = null;

  constructor(core: MemberListView, stateDir: string) {
    this.#core = core;
    this.#stateDir = stateDir;
    this.#membersSeenBeforeStart = new Set(readSavedMembers(stateDir)?.heard);
  }

  /** The error code of the last write, or null if that write succeeded. */
  get failure(): string | null {
    return this.#failure;
  }

  /**
   * Saves the current member list if it has changed. Resolves when the list is durable, and also when the write has
   * failed. After a failure, the next call tries again.
   */
  save(): Promise<void> {
    const version = this.#core.memberListVersion;
    if (version === this.#savedVersion) return this.#lastWrite;
    // An incomplete list must not replace the file, because the next start would trust that list.
    if (!this.#core.hasMemberList) return this.#lastWrite;

    this.#savedVersion = version;
    const snapshot = this.#core.getMemberSnapshot();
    this.#lastWrite = this.#lastWrite.then(() => this.#write(snapshot));
    return this.#lastWrite;
  }

  async #write(snapshot: MemberSnapshot): Promise<void> {
    const file = join(this.#stateDir, MEMBER_FILE);
    try {
      const text = this.#formatFile(snapshot);

      // A file that is up to date is not written again. On a full disk, the write would fail, and the error handler
      // below would then remove a correct file.
      const savedText = await readFile(file, 'utf8').catch(() => null);
      if (text !== savedText) {
        await writeFile(`${file}.draft`, text, { mode: 0o600, flush: true });
        await rename(`${file}.draft`, file);
      }
      await syncDirectory(this.#stateDir);
      this.#failure = null;
    } catch (error) {
      this.#failure = getErrorCode(error);
      this.#savedVersion = null;

      // The file is outdated now, so it is removed. If the store were lost later, the node would trust the outdated
      // list. Without the file, the node fetches the list from the other members.
      await rm(file, { force: true }).catch(() => undefined);
    }
  }

  #formatFile(snapshot: MemberSnapshot): string {
    // Members that were seen only before the start stay in the file for as long as they count towards quorums.
    const quorumMembersSeenEarlier = snapshot.counting.filter((id) => this.#membersSeenBeforeStart.has(id));
    const membersEverSeen = new Set([...snapshot.heard, ...quorumMembersSeenEarlier]);
    const certificates = snapshot.certificates.map(({ bytes }) => Buffer.from(bytes).toString('base64'));

    const content = {
      identityCreatedNs: hasCreationTimes(this.#stateDir) ? readIdentityCreationTime(this.#stateDir) : null,
      counting: snapshot.counting.toSorted(),
      heard: [...membersEverSeen].toSorted(),
      certificates: certificates.toSorted(),
    };
    return `${JSON.stringify(content, null, 2)}\n`;
  }
}

/**
 * Returns the creation time of the key file in nanoseconds. A symbolic link is not followed, because its target may be
 * a mounted secret that is created at each start.
 */
function readIdentityCreationTime(stateDir: string): string {
  const { birthtimeNs } = lstatSync(join(stateDir, IDENTITY_FILE), { bigint: true });
  return String(birthtimeNs);
}

/**
 * Returns whether the file system keeps creation times. If it does not, Node.js reports the creation time as 0 or as
 * the time of the last change. The state directory has changed since its creation, so its two times differ if they are
 * real.
 */
function hasCreationTimes(stateDir: string): boolean {
  const { birthtimeNs, ctimeNs } = statSync(stateDir, { bigint: true });
  return birthtimeNs !== 0n && birthtimeNs !== ctimeNs;
}

/**
 * Makes the directory's entries durable. Unlike `flushDirectory` in system/files.ts, this function does not block the
 * event loop. It does nothing on Windows, which cannot open a directory.
 */
async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return;

  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
