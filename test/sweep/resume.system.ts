/** A sweep that was killed together with its reapers, as by a restart of the machine. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { connectEngine, listRunResources } from '../../chaos/backends/docker/engine.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { docker } from '../../chaos/test/support/docker.ts';
import { lab, ROOT, scratch } from '../../chaos/test/targets/lab.ts';

const SWEEP = ['sweep', '--target', 'test/sweep/chatty/target.yml', '--only', 'message', '--jobs', '1'];
const QUIET = { LOG_MB_PER_MINUTE: '0' };

it("removes its own leftovers when it is resumed, and nobody else's", async () => {
  const engine = await connectEngine();
  const killedLab = spawn(process.execPath, ['chaos/main.ts', ...SWEEP, '--results', scratch], {
    cwd: ROOT,
    env: { ...process.env, ...QUIET },
    stdio: 'ignore',
  });
  const { pid } = killedLab;
  const listLeftovers = async () =>
    (await listRunResources(engine, null)).filter(({ harness }) => harness === pid);

  const checkState = async (): Promise<true | null> =>
    existsSync(path.join(scratch, 'latest/sweep.json')) || null;
  await poll(checkState, { everyMs: 200, budgetMs: 180_000 });
  const childPids = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  for (const childPid of childPids) process.kill(Number(childPid), 'SIGKILL');
  killedLab.kill('SIGKILL');
  await once(killedLab, 'exit');
  expect(await listLeftovers()).not.toEqual([]);

  const otherVolume = await docker(['volume', 'create', '--label', 'aethel.lab=another-run']);
  try {
    const directory = realpathSync(path.join(scratch, 'latest'));
    await lab(2, [...SWEEP, '--resume', directory, '--duration', '5s'], QUIET);

    expect(await listLeftovers()).toEqual([]);
    expect(await listRunResources(engine, 'another-run')).toHaveLength(1);
  } finally {
    await docker(['volume', 'rm', otherVolume]);
  }
});
