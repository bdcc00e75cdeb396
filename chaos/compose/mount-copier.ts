/**
 * Copies host paths into volumes. A helper container does the work, because it can read other users' files and keep
 * their owners. It mounts the host read-only. If the engine cannot see the path, the lab uploads the files to the
 * helper instead. Helper and volumes have the run's labels, so every clean-up finds them.
 */
import { addAbortListener } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { lstat, readdir } from 'node:fs/promises';
import path from 'node:path';
import { Readable } from 'node:stream';
import { create as createTarball } from 'tar';
import type { ReadEntry } from 'tar';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BadFileError } from '../core/util/files.ts';
import { isPodman, getRunLabels, removeContainer } from '../backends/docker/engine.ts';
import type { Container } from '../backends/docker/engine.ts';
import { FAULTS_IMAGE } from '../backends/docker/image.ts';
import type { Copier } from './mounts.ts';

interface MountCopierOptions {
  readonly runId: string;
  /** for all copies together */
  readonly limitMib: number;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

const PROGRESS_EVERY_MS = 5_000;
/** A file system that a virtual machine shares with its host may round the time of a file. */
const TIME_TOLERANCE_MS = 2_000;
const REMEDY = 'mount it and the paths below it with :ro, or replace it in a second compose file';
/** Arguments: the group or '', then the subpaths. Prints where the copy is. */
const COPY = `
  group=$1; shift; place=.
  if [ -f /from ]; then place=file; fi
  if [ -e /from ]; then cp --archive --no-target-directory /from /to/$place; fi
  for subpath; do [ -e "/to/$subpath" ] || mkdir -p "/to/$subpath"; done
  if [ -n "$group" ]; then find /to -uid 0 -gid "$group" ! -type l -exec chmod g=u {} +; fi
  echo $place`;

export class MountCopier implements Copier {
  /** Docker Desktop shows the user's files as root's, yet lets every container user write them. A volume does not. */
  readonly group = process.platform === 'linux' ? null : '0';
  readonly #engine: ContainerRuntimeClient;
  readonly #options: MountCopierOptions;
  #totalMib = 0;

  constructor(engine: ContainerRuntimeClient, options: MountCopierOptions) {
    this.#engine = engine;
    this.#options = options;
  }

  /** The engine may have created an empty directory at the same path, so this compares the times of the last change. */
  async isHiddenFromEngine(source: string): Promise<boolean> {
    const localTimeMs = findModificationTimeMs(source);
    if (localTimeMs === null) return false;

    const helper = await this.#createHelper(source, null);
    try {
      await helper.start();
      const seconds = await this.#run(helper, 'if [ -e /from ]; then stat --format %Y /from; fi', []);
      if (seconds === '') return true;

      const engineTimeMs = Number(seconds) * 1_000;
      // A program may have changed the file since the first look.
      const latestTimeMs = findModificationTimeMs(source) ?? localTimeMs;
      return (
        engineTimeMs < localTimeMs - TIME_TOLERANCE_MS || engineTimeMs > latestTimeMs + TIME_TOLERANCE_MS
      );
    } finally {
      await removeContainer(helper);
    }
  }

  /** @throws BadFileError, or the signal's reason */
  async copy(source: string, volume: string, subpaths: readonly string[]): Promise<string> {
    const { runId, signal } = this.#options;
    const { dockerode } = this.#engine.container;
    try {
      await dockerode.createVolume({ Name: volume, Labels: getRunLabels(runId) });
      const isHidden = await this.isHiddenFromEngine(source);
      // Podman would create a missing source in the user's project.
      const isMissing = (await isPodman(this.#engine)) && !existsSync(source);
      const helper = await this.#createHelper(isHidden || isMissing ? null : source, volume);
      await helper.start();
      if (isHidden) await this.#upload(helper, source);
      const place = await this.#fill(helper, source, subpaths);
      if (place !== '.' || subpaths.length > 0) await this.#requireSubpaths();
      signal.throwIfAborted();
      return place;
    } catch (cause) {
      signal.throwIfAborted();
      throw new BadFileError(`cannot copy ${source}: ${(cause as Error).message}. Or ${REMEDY}`, { cause });
    }
  }

  /** These engines ignore the subpath of a mount, and would mount the whole volume. */
  async #requireSubpaths(): Promise<void> {
    if (await isPodman(this.#engine))
      throw new Error('Podman cannot mount copies of single files or nested mounts');
    const { ApiVersion } = await this.#engine.container.dockerode.version();
    if (Number(ApiVersion) < 1.45)
      throw new Error('single files and nested mounts need Docker 26; upgrade the engine');
  }

  /** Only the engine knows whether the source exists. Unlike `Binds`, `Mounts` never creates it on Docker. */
  async #createHelper(source: string | null, volume: string | null): Promise<Container> {
    try {
      return await this.#engine.container.dockerode.createContainer({
        Image: FAULTS_IMAGE,
        Labels: getRunLabels(this.#options.runId),
        HostConfig: {
          NetworkMode: 'none',
          CapDrop: ['ALL'],
          CapAdd: ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID'],
          // With SELinux, the alternative is to relabel the user's files.
          SecurityOpt: ['label=disable'],
          Binds: volume === null ? [] : [`${volume}:/to`],
          Mounts: source === null ? [] : [{ Type: 'bind', Source: source, Target: '/from', ReadOnly: true }],
        },
      });
    } catch (error) {
      if (source === null || !String(error).includes('source path does not exist')) throw error;
      return this.#createHelper(null, volume);
    }
  }

  /** Puts the files at /from in the helper. */
  async #upload(helper: Container, source: string): Promise<void> {
    const { signal, progress } = this.#options;
    this.#requireRoomFor(await measureMib(source));
    progress(`uploading ${source}, which the engine cannot see`);

    // Without the dot, tar would take a name that begins with @ for another archive.
    const name = `./${path.basename(source)}`;
    // If tar reads several files at once, it sometimes never finishes a directory with hard links.
    const options = { cwd: path.dirname(source), filter: isCopyable, strict: true, jobs: 1 };
    const tarball = createTarball(options, [name]);
    const { promise: unreadable, reject } = Promise.withResolvers<never>();
    const body = Readable.from(tarball, { objectMode: false }).on('error', reject);
    await Promise.race([helper.putArchive(body, { path: '/mnt', abortSignal: signal }), unreadable]);
    await this.#run(helper, 'cd /mnt; mv "$1" /from', [name]);
  }

  async #fill(helper: Container, source: string, subpaths: readonly string[]): Promise<string> {
    const { signal, progress } = this.#options;
    const interrupt = addAbortListener(signal, () => void helper.kill().catch(() => undefined));
    let timer: NodeJS.Timeout | undefined;
    try {
      const mib = await this.#mibOf(helper, '/from');
      this.#requireRoomFor(mib);
      this.#totalMib += mib;
      const report = (done: number): void => progress(`copied ${done.toFixed(1)} of ${mib.toFixed(1)} MiB`);
      progress(`copying ${source} (${mib.toFixed(1)} MiB)`);
      timer = setInterval(
        () => void this.#mibOf(helper, '/to').then(report, () => undefined),
        PROGRESS_EVERY_MS,
      );
      return await this.#run(helper, COPY, [this.group ?? '', ...subpaths]);
    } finally {
      clearInterval(timer);
      interrupt[Symbol.dispose]();
      await removeContainer(helper);
    }
  }

  #requireRoomFor(mib: number): void {
    const { limitMib } = this.#options;
    if (this.#totalMib + mib > limitMib)
      throw new Error(
        `with its ${mib.toFixed(1)} MiB, the copies exceed ${limitMib} MiB; raise copy-limit-mib in the target`,
      );
  }

  async #mibOf(helper: Container, place: string): Promise<number> {
    const kib = await this.#run(helper, 'if [ -e "$1" ]; then du -sk "$1"; else echo 0; fi', [place]);
    return Number.parseInt(kib, 10) / 1_024;
  }

  async #run(helper: Container, script: string, args: readonly string[]): Promise<string> {
    const command = ['sh', '-ec', script, 'sh', ...args];
    const { exitCode, stdout, stderr } = await this.#engine.container.exec(helper, command, { log: false });
    if (exitCode !== 0)
      throw new Error(`${stderr.split('\n', 1)[0]}; if a program writes to it, stop that first`);
    return stdout.trim();
  }
}

/** @returns null if the path is missing, or in a directory that only another user can read */
function findModificationTimeMs(file: string): number | null {
  try {
    return statSync(file).mtimeMs;
  } catch {
    return null;
  }
}

/** The size of a file, or of all files in a directory. A file with several names counts once. */
async function measureMib(source: string): Promise<number> {
  const bytesByInode = new Map<bigint, bigint>();
  const visit = async (file: string): Promise<void> => {
    const stats = await lstat(file, { bigint: true });
    bytesByInode.set(stats.ino, stats.size);
    if (stats.isDirectory()) for (const name of await readdir(file)) await visit(path.join(file, name));
  };

  await visit(source);
  return [...bytesByInode.values()].reduce((sum, bytes) => sum + Number(bytes), 0) / 2 ** 20;
}

/** A socket or a pipe means nothing on another machine, and makes tar wait for ever. */
function isCopyable(_file: string, entry: Stats | ReadEntry): boolean {
  return 'isFile' in entry && (entry.isFile() || entry.isDirectory() || entry.isSymbolicLink());
}
