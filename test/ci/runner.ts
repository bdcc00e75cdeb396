/**
 * A runner of a CI system: a new container with Node and git, whose working directory holds the project to
 * break. Like a hosted runner, it shares this machine's Docker engine and loopback.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { findLocalBaseImage } from '../../chaos/backends/docker/image.ts';
import { docker, run } from '../../chaos/test/support/docker.ts';
import { deferCleanUp } from '../../chaos/test/support/clean-up.ts';

/** where the runner sees this repository, without its working tree */
export const REPOSITORY = '/repository.git';
const STEP_BUDGET_MS = 900_000;
const OUTPUT_SHOWN = 2_000;
const SOCKET = '/var/run/docker.sock';

type Env = Readonly<Record<string, string>>;

export interface Runner {
  readonly commit: string;
  /** Runs a script as both systems do, by `bash -eo pipefail`. @returns null if it ends with this code */
  readonly unlessEnds: (code: number, script: string, env?: Env) => Promise<string | null>;
  /** Throws unless the script succeeds. */
  readonly must: (script: string, env?: Env) => Promise<void>;
}

export async function withRunner(use: (runner: Runner) => Promise<void>): Promise<void> {
  const image = (await findLocalBaseImage(await connectEngine())) ?? 'node:26-bookworm-slim';
  const name = `aethel-ci-steps-${randomBytes(3).toString('hex')}`;
  const project = fileURLToPath(new URL('project', import.meta.url));
  const git = (...args: readonly string[]): Promise<string> =>
    run('git', ['rev-parse', ...args], { cwd: project });

  const unlessEnds: Runner['unlessEnds'] = (code, script, env = {}) => {
    const variables = Object.entries({ RUNNER_IMAGE: image, ...env }).map(
      (pair) => `--env=${pair.join('=')}`,
    );
    const args = ['exec', '--workdir=/project', ...variables, name, 'bash', '-eo', 'pipefail', '-c', script];
    return new Promise((resolve) => {
      execFile('docker', args, { timeout: STEP_BUDGET_MS }, (error, stdout, stderr) => {
        const ended = error === null ? 0 : error.code;
        resolve(ended === code ? null : `exit code ${ended}\n${(stdout + stderr).slice(-OUTPUT_SHOWN)}`);
      });
    });
  };
  const must: Runner['must'] = async (script, env) => {
    const wrong = await unlessEnds(0, script, env);
    if (wrong !== null) throw new Error(`${script}\n${wrong}`);
  };

  const repository = await git('--path-format=absolute', '--git-common-dir');
  const mounts = [`--volume=${SOCKET}:${SOCKET}`, `--volume=${repository}:${REPOSITORY}:ro`];
  const remove = deferCleanUp('docker rm --force "$1"', name);
  await docker([
    'run',
    '--detach',
    '--init',
    `--name=${name}`,
    '--network=host',
    ...mounts,
    image,
    'sleep',
    '3600',
  ]);
  try {
    await docker(['cp', project, `${name}:/project`]);
    await must(`apt-get update && apt-get install -y --no-install-recommends git
      git config --global safe.directory '*'`);
    await use({ commit: await git('HEAD'), unlessEnds, must });
  } finally {
    await remove();
  }
}
