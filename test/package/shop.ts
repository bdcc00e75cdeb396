/** chaos/examples/shop as a team has it: with the lab from its tarball, and without root. */
import { spawn } from 'node:child_process';
import { chmodSync, cpSync, readdirSync } from 'node:fs';
import path from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { ROOT } from '../../scripts/packing.ts';
import { run } from '../../chaos/test/support/docker.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { Project } from './project.ts';

export function useShop(): Project {
  const project = new Project();
  beforeAll(async () => {
    const release = newDirectory();
    chmodSync(release, 0o755);
    await run('npm', ['run', 'release', '--', '--only', 'lab', '--out', release], { cwd: ROOT });
    const tarball = path.join(release, readdirSync(release).find((name) => name.endsWith('.tgz')) ?? '');
    cpSync(path.join(ROOT, 'chaos/examples/shop'), project.directory, { recursive: true });
    await project.install(`--save-dev --ignore-scripts ${tarball} jest@${manifest.devDependencies.jest}`);
  });
  afterAll(() => project.remove());
  return project;
}

/** Each loop has a session of its own, because Linux shares the processor by session. */
export async function besideBusyLoops<T>(count: number, work: () => Promise<T>): Promise<T> {
  const loops = Array.from({ length: count }, () =>
    spawn('timeout', ['5400', 'sh', '-c', 'while :; do :; done'], { detached: true, stdio: 'ignore' }),
  );
  try {
    return await work();
  } finally {
    for (const loop of loops) loop.kill();
  }
}
