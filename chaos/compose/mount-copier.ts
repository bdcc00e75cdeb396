/**
 * Copies files and directories of the host into Docker volumes. The lab (this chaos-testing tool) mounts these copies
 * into the containers under test, so that they never write to the user's files. The file ./mounts.ts decides which
 * paths are copied.
 *
 * A helper container does the copying, because it can read other users' files and preserve their owners. The helper has
 * the host path read-only at /from, and the volume at /to. If the container engine cannot see the path (for example,
 * because it runs on another machine), the lab uploads the files to the helper instead. The helper and the volumes
 * carry the labels of the run, so every clean-up finds them.
 */
import { addAbortListener } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { lstat, readdir } from 'node:fs/promises';
import path from 'node:path';
import { Readable } from 'node:stream';
import { create as createTarball } from 'tar';
import type { CreateStats, ReadEntry } from 'tar';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BadFileError } from '../core/util/files.ts';
import { isPodman, getRunLabels, removeContainer } from '../backends/docker/engine.ts';
import type { Container } from '../backends/docker/engine.ts';
import { FAULTS_IMAGE } from '../backends/docker/image.ts';
import type { HostPathCopier } from './mounts.ts';

interface MountCopierOptions {
  readonly runId: string;
  /** The maximum size of all copies together. */
  readonly limitMib: number;
  readonly signal: AbortSignal;
  readonly reportProgress: (line: string) => void;
}

const PROGRESS_INTERVAL_MS = 5_000;
/** A file system that a virtual machine shares with its host may round a file's modification time by this much. */
const TIME_TOLERANCE_MS = 2_000;
/** The API version of Docker 26, which is the first release that can mount a subpath of a volume. */
const MIN_SUBPATH_API_VERSION = 1.45;
const KIB_PER_MIB = 1_024;
const BYTES_PER_MIB = 2 ** 20;

const COPY_FAILURE_REMEDY =
  'mount it and the paths below it read-only (:ro), or replace the mount in a second compose file';

/**
 * The shell script that copies /from into /to. Its first argument is `MountCopier.writeGroupId`, or '' for null. The
 * other arguments are paths within the volume that will be mounted separately ("subpaths"). The script takes these
 * steps:
 *
 * - It copies the source, if that exists. A directory becomes the volume's root (`.`), and a single file is stored
 *   under the name `file`.
 * - It creates each missing subpath as a directory.
 * - If a group is given, it grants that group the owner's permissions on root's files in that group.
 * - It prints the path of the copy, which is `.` or `file`.
 */
const COPY_SCRIPT = `
  group=$1; shift; place=.
  if [ -f /from ]; then place=file; fi
  if [ -e /from ]; then cp --archive --no-target-directory /from /to/$place; fi
  for subpath; do [ -e "/to/$subpath" ] || mkdir -p "/to/$subpath"; done
  if [ -n "$group" ]; then find /to -uid 0 -gid "$group" ! -type l -exec chmod g=u {} +; fi
  echo $place`;

export class MountCopier implements HostPathCopier {
  /**
   * The group that gets write access to the copies, or null for none.
   *
   * Outside Linux, Docker Desktop shows the user's files as owned by root, but lets every user in a container write to
   * them. The copies in a volume would be writable only by root, so root's group (id 0) gets write access as well.
   */
  readonly writeGroupId = process.platform === 'linux' ? null : '0';
  readonly #engine: ContainerRuntimeClient;
  readonly #options: MountCopierOptions;
  #totalCopiedMib = 0;

  constructor(engine: ContainerRuntimeClient, options: MountCopierOptions) {
    this.#engine = engine;
    this.#options = options;
  }

  /**
   * Returns whether the path exists on this machine, but the container engine cannot see it. The engine may have an
   * empty directory at the same path, so this method compares the modification times too.
   */
  async isHiddenFromEngine(source: string): Promise<boolean> {
    const localTimeMs = findModificationTimeMs(source);
    if (localTimeMs === null) return false;

    const helper = await this.#createHelper(source, null);
    try {
      await helper.start();
      const script = 'if [ -e /from ]; then stat --format %Y /from; fi';
      const engineTimeSeconds = await this.#runScript(helper, script, []);
      if (engineTimeSeconds === '') return true;

      const engineTimeMs = Number(engineTimeSeconds) * 1_000;
      // A program may have changed the file while the helper was starting, so the local time is read again.
      const latestLocalTimeMs = findModificationTimeMs(source) ?? localTimeMs;
      const isOlderInEngine = engineTimeMs < localTimeMs - TIME_TOLERANCE_MS;
      const isNewerInEngine = engineTimeMs > latestLocalTimeMs + TIME_TOLERANCE_MS;
      return isOlderInEngine || isNewerInEngine;
    } finally {
      await removeContainer(helper);
    }
  }

  /**
   * Creates the volume, copies `source` into it, and returns the path of the copy in the volume.
   *
   * @throws BadFileError if the copy fails, or the signal's reason if the run is aborted.
   */
  async copy(source: string, volume: string, subpaths: readonly string[]): Promise<string> {
    const { runId, signal } = this.#options;
    const { dockerode } = this.#engine.container;
    try {
      await dockerode.createVolume({ Name: volume, Labels: getRunLabels(runId) });

      const isHidden = await this.isHiddenFromEngine(source);
      // Podman would create a missing source in the user's project, so the helper must not mount that source.
      const isMissingOnPodman = (await isPodman(this.#engine)) && !existsSync(source);
      const sourceToMount = isHidden || isMissingOnPodman ? null : source;
      const helper = await this.#createHelper(sourceToMount, volume);
      await helper.start();
      if (isHidden) await this.#upload(helper, source);

      const pathInVolume = await this.#copyIntoVolume(helper, source, subpaths);
      const needsSubpathMounts = pathInVolume !== '.' || subpaths.length > 0;
      if (needsSubpathMounts) await this.#requireSubpathSupport();

      signal.throwIfAborted();
      return pathInVolume;
    } catch (cause) {
      signal.throwIfAborted();
      const reason = (cause as Error).message;
      throw new BadFileError(
        `cannot copy ${source}: ${reason}. The lab copies writable host mounts to ` +
          `protect your files. To avoid the copy, ${COPY_FAILURE_REMEDY}`,
        { cause },
      );
    }
  }

  /** Throws on Podman and on old versions of Docker, which ignore a mount's subpath and mount the whole volume. */
  async #requireSubpathSupport(): Promise<void> {
    if (await isPodman(this.#engine)) {
      throw new Error('Podman cannot mount copies of single files or nested mounts');
    }

    const { ApiVersion } = await this.#engine.container.dockerode.version();
    if (Number(ApiVersion) < MIN_SUBPATH_API_VERSION) {
      throw new Error('copies of single files and nested mounts need Docker 26 or later; upgrade Docker');
    }
  }

  /**
   * Creates a helper container.
   *
   * @param source The host path to mount at /from, or null to mount nothing there.
   * @param volume The volume to mount at /to, or null to mount nothing there.
   */
  async #createHelper(source: string | null, volume: string | null): Promise<Container> {
    try {
      return await this.#engine.container.dockerode.createContainer({
        // This is the lab's own image with basic tools.
        Image: FAULTS_IMAGE,
        Labels: getRunLabels(this.#options.runId),
        HostConfig: {
          NetworkMode: 'none',
          CapDrop: ['ALL'],
          CapAdd: ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID'],
          // Under SELinux, the only other way to read the user's files would be to relabel them.
          SecurityOpt: ['label=disable'],
          Binds: volume === null ? [] : [`${volume}:/to`],
          // Docker creates a missing source that is listed in `Binds`, but never a source that is listed in `Mounts`.
          Mounts: source === null ? [] : [{ Type: 'bind', Source: source, Target: '/from', ReadOnly: true }],
        },
      });
    } catch (error) {
      // Only the engine knows whether the source exists. If it does not, the helper is created without it.
      const isSourceMissing = source !== null && String(error).includes('source path does not exist');
      if (!isSourceMissing) throw error;
      return this.#createHelper(null, volume);
    }
  }

  /** Uploads the source as a tar archive, and moves it to /from in the helper. */
  async #upload(helper: Container, source: string): Promise<void> {
    const { signal, reportProgress } = this.#options;
    this.#requireRoomFor(await measureLocalSizeMib(source));
    reportProgress(`uploading ${source}, because the container engine cannot access that path`);

    // Without the leading `./`, tar would treat a name that begins with @ as another archive.
    const entryName = `./${path.basename(source)}`;
    const tarOptions = { cwd: path.dirname(source), filter: isCopyable, strict: true };
    const tarball = createTarball(tarOptions, [entryName]);

    // A file that cannot be read must fail the upload.
    const readFailure = Promise.withResolvers<never>();
    const body = Readable.from(tarball, { objectMode: false }).on('error', readFailure.reject);
    const upload = helper.putArchive(body, { path: '/mnt', abortSignal: signal });
    await Promise.race([upload, readFailure.promise]);

    await this.#runScript(helper, 'cd /mnt; mv "$1" /from', [entryName]);
  }

  /** Copies /from into /to, reports the progress, and removes the helper. Returns the copy's path in the volume. */
  async #copyIntoVolume(helper: Container, source: string, subpaths: readonly string[]): Promise<string> {
    const { signal, reportProgress } = this.#options;
    const abortListener = addAbortListener(signal, () => {
      helper.kill().catch(() => undefined);
    });
    let progressTimer: NodeJS.Timeout | undefined;

    try {
      const sizeMib = await this.#measureSizeMib(helper, '/from');
      this.#requireRoomFor(sizeMib);
      this.#totalCopiedMib += sizeMib;

      const reportCopiedSize = (copiedMib: number): void =>
        reportProgress(`copied ${copiedMib.toFixed(1)} of ${sizeMib.toFixed(1)} MiB`);
      reportProgress(`copying ${source} (${sizeMib.toFixed(1)} MiB)`);
      progressTimer = setInterval(() => {
        // A failed measurement only skips one progress line.
        this.#measureSizeMib(helper, '/to').then(reportCopiedSize, () => undefined);
      }, PROGRESS_INTERVAL_MS);

      return await this.#runScript(helper, COPY_SCRIPT, [this.writeGroupId ?? '', ...subpaths]);
    } finally {
      clearInterval(progressTimer);
      abortListener[Symbol.dispose]();
      await removeContainer(helper);
    }
  }

  /** Throws if another copy of this size would exceed the limit for all copies. */
  #requireRoomFor(sizeMib: number): void {
    const { limitMib } = this.#options;
    if (this.#totalCopiedMib + sizeMib > limitMib) {
      const size = sizeMib.toFixed(1);
      throw new Error(
        `its ${size} MiB would bring all copies above the limit of ${limitMib} ` +
          'MiB; raise `copy-limit-mib` in the target file',
      );
    }
  }

  /** Returns the disk usage of a path in the helper, or 0 if the path does not exist. */
  async #measureSizeMib(helper: Container, pathInHelper: string): Promise<number> {
    const script = 'if [ -e "$1" ]; then du -sk "$1"; else echo 0; fi';
    const output = await this.#runScript(helper, script, [pathInHelper]);
    const sizeKib = Number.parseInt(output, 10);
    return sizeKib / KIB_PER_MIB;
  }

  /** Runs a shell script in the helper and returns its standard output. Throws if the script fails. */
  async #runScript(helper: Container, script: string, args: readonly string[]): Promise<string> {
    // The second `sh` becomes the script's $0, so that the arguments start at $1.
    const command = ['sh', '-ec', script, 'sh', ...args];
    const { exitCode, stdout, stderr } = await this.#engine.container.exec(helper, command, { log: false });
    if (exitCode !== 0) {
      const firstErrorLine = stderr.split('\n', 1)[0];
      throw new Error(`${firstErrorLine}; if a program is writing to that path, stop the program first`);
    }
    return stdout.trim();
  }
}

/** Returns null if the file is missing, or if it is in a directory that only another user can read. */
function findModificationTimeMs(file: string): number | null {
  try {
    return statSync(file).mtimeMs;
  } catch {
    return null;
  }
}

/** Returns the size of a file, or of all files in a directory. A file with several hard links counts once. */
async function measureLocalSizeMib(source: string): Promise<number> {
  const bytesByInode = new Map<bigint, bigint>();
  const visit = async (file: string): Promise<void> => {
    const stats = await lstat(file, { bigint: true });
    bytesByInode.set(stats.ino, stats.size);
    if (!stats.isDirectory()) return;

    for (const name of await readdir(file)) await visit(path.join(file, name));
  };
  await visit(source);

  const totalBytes = [...bytesByInode.values()].reduce((sum, bytes) => sum + Number(bytes), 0);
  return totalBytes / BYTES_PER_MIB;
}

/** Excludes sockets and pipes, which are useless on another machine. */
function isCopyable(_file: string, entry: CreateStats | ReadEntry): boolean {
  return 'isFile' in entry && (entry.isFile() || entry.isDirectory() || entry.isSymbolicLink());
}
