import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, globSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import manifest from '../package.json' with { type: 'json' };
import { newDirectory } from '../chaos/test/support/directory.ts';
import { needs, SIGNALS } from '../chaos/test/support/requirements.ts';

const PINNED_PACKAGE = `node-${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`;

/** Makes this Node look like Node 20, which cannot replace its own process. */
const AS_NODE_20 = [
  '--import',
  `data:text/javascript,delete process.execve; Object.defineProperty(process.versions, 'node', { value: '20.1.0' })`,
];

/** Prints the name of each signal that it receives. */
const SIGNAL_PRINTER = `
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2']) {
    process.on(name, () => console.log(name));
  }
  setTimeout(() => console.log('still running'), 20_000);
  console.log('ready');`;

interface Project {
  readonly launcher: string;
  readonly pinnedNode: string;
}

/** Creates a project with the launcher. The directory of its pinned Node is empty. */
function createProject(pinnedPackages = [PINNED_PACKAGE]): Project {
  const root = realpathSync(newDirectory());
  const launcher = path.join(root, 'scripts/launch.mjs');
  const pinnedNode = path.join(root, 'node_modules', PINNED_PACKAGE, 'bin', path.basename(process.execPath));
  const optionalDependencies = Object.fromEntries(pinnedPackages.map((name) => [name, '24.0.0']));

  mkdirSync(path.dirname(launcher));
  mkdirSync(path.dirname(pinnedNode), { recursive: true });
  for (const name of ['launch.mjs', 'swallowed-options.mjs']) {
    copyFileSync(path.join(import.meta.dirname, name), path.join(root, 'scripts', name));
  }
  writeFileSync(path.join(root, 'package.json'), JSON.stringify({ optionalDependencies }));
  return { launcher, pinnedNode };
}

function runNode(args: readonly string[], input = '') {
  return spawnSync(process.execPath, args, { input, encoding: 'utf8' });
}

it('starts every npm script', () => {
  const others = Object.values(manifest.scripts).filter(
    (command) => !/^(node scripts\/launch\.mjs|npm test) /.test(command),
  );
  expect(others).toEqual([]);
});

describe.each([
  ['Node 20', AS_NODE_20],
  ['a current Node', []],
])('the launcher on %s', (_name, nodeOptions) => {
  let project: Project;
  let launch: readonly string[];

  beforeAll(() => {
    project = createProject();
    copyFileSync(process.execPath, project.pinnedNode);
    launch = [...nodeOptions, project.launcher];
  });

  it('runs the pinned Node without a link in node_modules/.bin, also for children that call "node"', () => {
    const script = `
      console.log(process.execPath);
      child_process.execSync('node -p process.execPath', { stdio: 'inherit' });`;
    const { stdout } = runNode([...launch, '-e', script]);
    expect(stdout.trim().split(/\r?\n/)).toEqual([project.pinnedNode, project.pinnedNode]);
  });

  it('passes on the arguments, the input and the exit code', () => {
    const args = ['two words', '', '"$HOME" %PATH%', '--help'];
    const script = `
      console.log(JSON.stringify([fs.readFileSync(0, 'utf8'), ...process.argv.slice(1)]));
      process.exitCode = 7;`;
    const { stdout, stderr, status } = runNode([...launch, '-e', script, '--', ...args], 'input');
    expect(JSON.parse(stdout)).toEqual(['input', ...args]);
    expect({ stderr, status }).toEqual({ stderr: '', status: 7 });
  });

  needs(SIGNALS).describe('and signals', () => {
    /** Starts the launcher as the leader of a process group, as a shell does. */
    async function startSignalPrinter() {
      const launcher = spawn(process.execPath, [...launch, '-e', SIGNAL_PRINTER], { detached: true });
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
      const result = runNode([...launch, '-e', `process.kill(process.pid, '${signal}')`]);
      expect(result.signal).toBe(signal);
    });
  });
});

describe('options that npm has taken as its own settings', () => {
  function launchWith(settings: NodeJS.ProcessEnv) {
    const env = { ...process.env, npm_lifecycle_event: 'chaos', ...settings };
    return spawnSync(process.execPath, [createProject([]).launcher, '-p', '42'], { env, encoding: 'utf8' });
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

describe('the launcher without a pinned Node', () => {
  const TOO_OLD = 'Node 20.1.0 is too old for this project:';
  const DOWNLOAD = 'install Node 24 from https://nodejs.org.\n';

  it('uses a system Node that is new enough', () => {
    const { stdout } = runNode([createProject([]).launcher, '-p', 'process.execPath']);
    expect(stdout.trim()).toBe(process.execPath);
  });

  it('says what to install on a platform that has no pinned Node', () => {
    const result = runNode([...AS_NODE_20, createProject([]).launcher, 'main.ts']);
    expect(result).toMatchObject({ status: 3, stderr: `${TOO_OLD} ${DOWNLOAD}` });
  });

  it('says the same if this system cannot load the pinned Node', () => {
    const { launcher, pinnedNode } = createProject();
    writeFileSync(pinnedNode, '#!/no/such/loader\n', { mode: 0o755 });
    const result = runNode([...AS_NODE_20, launcher, 'main.ts']);
    expect(result).toMatchObject({ status: 3, stderr: `${TOO_OLD} ${DOWNLOAD}` });
  });

  it('suggests npm ci if the pinned Node is only not installed', () => {
    const { stderr } = runNode([...AS_NODE_20, createProject().launcher, 'main.ts']);
    expect(stderr).toBe(`${TOO_OLD} run "npm ci --include=optional", or ${DOWNLOAD}`);
  });
});
