/**
 * Copies host paths into volumes. A helper container does the work, because it can read other users' files and keep
 * their owners. It mounts the host read-only. Helper and volumes have the run's labels, so every clean-up finds them.
 */
import { addAbortListener } from 'node:events';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BadFileError } from '../core/util/files.ts';
import { labelsOf } from '../backends/docker/engine.ts';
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

  /** @throws BadFileError, or the signal's reason */
  async copy(source: string, volume: string, subpaths: readonly string[]): Promise<string> {
    const { runId, signal } = this.#options;
    const { dockerode } = this.#engine.container;
    try {
      await dockerode.createVolume({ Name: volume, Labels: labelsOf(runId) });
      const place = await this.#fill(await this.#createHelper(source, volume), source, subpaths);
      // An older engine ignores a subpath, and mounts the whole volume.
      if ((place !== '.' || subpaths.length > 0) && Number((await dockerode.version()).ApiVersion) < 1.45)
        throw new Error('single files and nested mounts need Docker 26; upgrade the engine');
      signal.throwIfAborted();
      return place;
    } catch (cause) {
      signal.throwIfAborted();
      throw new BadFileError(`cannot copy ${source}: ${(cause as Error).message}. Or ${REMEDY}`, { cause });
    }
  }

  /** Only the engine knows whether the source exists. Unlike `Binds`, `Mounts` never creates it. */
  async #createHelper(source: string | null, volume: string): Promise<Container> {
    try {
      return await this.#engine.container.dockerode.createContainer({
        Image: FAULTS_IMAGE,
        Labels: labelsOf(this.#options.runId),
        HostConfig: {
          NetworkMode: 'none',
          CapDrop: ['ALL'],
          CapAdd: ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID'],
          // With SELinux, the alternative is to relabel the user's files.
          SecurityOpt: ['label=disable'],
          Binds: [`${volume}:/to`],
          Mounts: source === null ? [] : [{ Type: 'bind', Source: source, Target: '/from', ReadOnly: true }],
        },
      });
    } catch (error) {
      if (source === null || !String(error).includes('source path does not exist')) throw error;
      return this.#createHelper(null, volume);
    }
  }

  async #fill(helper: Container, source: string, subpaths: readonly string[]): Promise<string> {
    const { limitMib, signal, progress } = this.#options;
    await helper.start();
    const interrupt = addAbortListener(signal, () => void helper.kill().catch(() => undefined));
    let timer: NodeJS.Timeout | undefined;
    try {
      const mib = await this.#mibOf(helper, '/from');
      this.#totalMib += mib;
      if (this.#totalMib > limitMib)
        throw new Error(
          `with its ${mib.toFixed(1)} MiB, the copies exceed ${limitMib} MiB; raise copy-limit-mib in the target`,
        );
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
      await helper.remove({ force: true });
    }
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
