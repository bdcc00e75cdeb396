import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import manifest from '../package.json' with { type: 'json' };
import { needs, SIGNALS } from '../chaos/test/support/requirements.ts';

const LAUNCHER = path.join(import.meta.dirname, 'launch.mjs');

/** Prints the name of each signal that it receives. */
const SIGNAL_PRINTER = `
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2']) {
    process.on(name, () => console.log(name));
  }
  setTimeout(() => console.log('still running'), 20_000);
  console.log('ready');`;

function runNode(args: readonly string[], input = '') {
  return spawnSync(process.execPath, args, { input, encoding: 'utf8' });
}

it('starts every npm script', () => {
  const others = Object.values(manifest.scripts).filter(
    (command) => !/^(node scripts\/launch\.mjs|npm test) /.test(command),
  );
  expect(others).toEqual([]);
});

describe('the launcher', () => {
  it('says what to install if Node is too old', () => {
    const asNode24 = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.1.0' })`;
    expect(runNode(['--import', asNode24, LAUNCHER, 'main.ts'])).toMatchObject({
      status: 3,
      stderr: 'Node 24.1.0 is too old for this project: install Node 26 from https://nodejs.org.\n',
    });
  });

  it('passes on the arguments, the input and the exit code', () => {
    const args = ['two words', '', '"$HOME" %PATH%', '--help'];
    const script = `
      console.log(JSON.stringify([fs.readFileSync(0, 'utf8'), ...process.argv.slice(1)]));
      process.exitCode = 7;`;
    const { stdout, stderr, status } = runNode([LAUNCHER, '-e', script, '--', ...args], 'input');
    expect(JSON.parse(stdout)).toEqual(['input', ...args]);
    expect({ stderr, status }).toEqual({ stderr: '', status: 7 });
  });

  needs(SIGNALS).describe('and signals', () => {
    /** Starts the launcher as the leader of a process group, as a shell does. */
    async function startSignalPrinter() {
      const launcher = spawn(process.execPath, [LAUNCHER, '-e', SIGNAL_PRINTER], { detached: true });
      await once(launcher, 'spawn');
      const lines = createInterface(launcher.stdout)[Symbol.asyncIterator]();
      const readLine = async (): Promise<string | undefined> => (await lines.next()).value;
      expect(await readLine()).toBe('ready');
      return { pid: Number(launcher.pid), readLine };
    }

    it.each(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1'])(
      'delivers %s once, whether it is sent to the launcher or to the whole group',
      async (signal) => {
        const { pid, readLine } = await startSignalPrinter();
        try {
          for (const receiver of [pid, -pid]) {
            process.kill(receiver, signal);
            expect(await readLine()).toBe(signal);
            // A duplicate would be printed before this marker.
            process.kill(pid, 'SIGUSR2');
            expect(await readLine()).toBe('SIGUSR2');
          }
        } finally {
          process.kill(-pid, 'SIGKILL');
        }
      },
    );

    it('leaves no orphan when it is killed', async () => {
      const { pid, readLine } = await startSignalPrinter();
      process.kill(pid, 'SIGKILL');
      expect(await readLine()).toBeUndefined();
    });

    it.each(['SIGTERM', 'SIGKILL'])('ends by %s if the program does', (signal) => {
      const result = runNode([LAUNCHER, '-e', `process.kill(process.pid, '${signal}')`]);
      expect(result.signal).toBe(signal);
    });
  });
});

describe('options that npm has taken as its own settings', () => {
  function launchWith(settings: NodeJS.ProcessEnv) {
    const env = { ...process.env, npm_lifecycle_event: 'chaos', ...settings };
    return spawnSync(process.execPath, [LAUNCHER, '-p', '42'], { env, encoding: 'utf8' });
  }

  it('stop the script, with the command to type instead', () => {
    const { status, stdout, stderr } = launchWith({ npm_config_fail_fast: 'true', npm_config_seed: '7' });
    expect({ status, stdout }).toEqual({ status: 3, stdout: '' });
    expect(stderr).toMatch(/^npm kept --fail-fast, --seed for itself.*npm run chaos "--" ARGUMENTS\n$/);
  });

  it('are not confused with settings that are meant for npm', () => {
    const { stdout } = launchWith({ npm_config_build_from_source: 'true', npm_config_target: '24.1.0' });
    expect(stdout.trim()).toBe('42');
  });

  it('are recognised for every option that the documents pass to a script', () => {
    const optionsOfNpm = [
      'force',
      'help',
      'jobs',
      'json',
      'key',
      'lang',
      'only',
      'save',
      'verbose',
      'version',
    ];
    const commands = globSync('{.,docs/**,bench,chaos,ledger,sim,test}/*.md')
      .flatMap((page) => readFileSync(page, 'utf8').match(/npm run \S+ "?--"? [^`\n]*/g) ?? [])
      .concat(readFileSync('docs/reference/lab-commands.md', 'utf8'));
    const options = commands.join('\n').matchAll(/--(?:no-)?([a-z][a-z-]+)/g);
    const names = new Set(Array.from(options, ([, name = '']) => name));
    expect(names).toContain('full');

    const recognised = [...names].filter((name) => !optionsOfNpm.includes(name));
    const settings = recognised.map((name) => [`npm_config_${name.replaceAll('-', '_')}`, 'true']);
    const { stderr } = launchWith(Object.fromEntries(settings));
    const reported: readonly string[] = stderr.match(/(?<=--)[a-z-]+/g) ?? [];
    // What remains is missing in swallowed-options.mjs.
    expect(recognised.filter((name) => !reported.includes(name))).toEqual([]);
  });
});
