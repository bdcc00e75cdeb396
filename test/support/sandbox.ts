/**
 * Swarm and Kubernetes take over the network that they find, and jest cannot leave its own. So a program in new
 * namespaces plays the steps (sandboxed.ts), and each test asks it for one.
 */
import assert from 'node:assert';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { deferCleanUp } from '../../chaos/test/support/clean-up.ts';

interface SandboxOptions {
  /** Fills the directory. @returns the arguments of `unshare` */
  readonly prepare: (directory: string) => Promise<readonly string[]>;
  /** a bash command that prints the cgroups of the sandbox; `$1` is the directory */
  readonly cgroups: string;
}

/** Building the image and downloading programs are part of the start. */
const START_BUDGET_MS = 1_800_000;

/** Call it where hooks stand. @returns a function that plays a step, and fails unless all its claims hold */
export function useSandbox({ prepare, cgroups }: SandboxOptions): (step: string) => Promise<void> {
  let child: ChildProcess | undefined;
  let ended: Promise<unknown>;
  let cleanUp: (() => Promise<void>) | undefined;

  const expectNoFailure = async (): Promise<void> => {
    assert(child !== undefined, 'the sandbox has started');
    const answer = once(child, 'message').then(([failures]: unknown[]) => failures);
    expect(await Promise.race([answer, ended])).toEqual([]);
  };

  beforeAll(async () => {
    assert(process.getuid?.() === 0, 'this test needs root on Linux');
    // It holds sockets, whose paths must be short, and must outlast the directory of the run.
    const directory = mkdtempSync('/tmp/aethel-sandbox-');
    // A cgroup can be removed only when its last process has ended.
    const script = `shopt -s nullglob; for try in {1..60}; do sleep 1; left=
      for group in $(${cgroups}); do [ ! -d $group ] || find $group -type d -delete || left=1; done
      [ -z "$left" ] && rm -rf "$1" && exit; done; exit 1`;
    cleanUp = deferCleanUp(script, directory);
    child = spawn('setpriv', ['--pdeathsig', 'KILL', 'unshare', ...(await prepare(directory))], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    ended = once(child, 'exit').then(() => 'the sandbox has ended; see the output above', String);
    await expectNoFailure();
  }, START_BUDGET_MS);

  afterAll(async () => {
    child?.kill('SIGKILL');
    await cleanUp?.();
  });

  return (step) => {
    if (child?.connected === true) child.send(step);
    return expectNoFailure();
  };
}
