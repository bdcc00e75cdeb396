/** A slip on the lab's command line must not cost a file, and must not look like a pass. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../../../chaos/test/support/directory.ts';
import { needs, POSIX_SHELL, SIGNALS } from '../../../chaos/test/support/requirements.ts';

const MAIN = fileURLToPath(new URL('../../main.ts', import.meta.url));
const RUN = 'run p2p-cut --cluster simulated --nodes 3 --seed 1';
const LIMIT_MS = 120_000;

let cwd = '';

beforeAll(() => {
  cwd = newDirectory();
  chaos(RUN);
}, LIMIT_MS);

it.each([
  '--key chaos-results/latest/key.pem',
  '--out chaos-results/latest/pack.tar.gz',
  '--key same --out ./same',
  '--out chaos-results',
])(
  'refuses pack %s before it writes anything',
  (options) => {
    const before = readdirSync(cwd, { recursive: true });
    expect(chaos(`pack latest ${options}`)).toMatchObject({
      status: 3,
      stderr: expect.stringContaining('must not'),
    });
    expect(readdirSync(cwd, { recursive: true })).toEqual(before);
  },
  LIMIT_MS,
);

it(
  'keeps a file named latest among the results',
  () => {
    writeFileSync(path.join(cwd, 'latest'), 'mine');
    expect(chaos(`${RUN} --results .`).status).toBe(0);
    expect(readFileSync(path.join(cwd, 'latest'), 'utf8')).toBe('mine');
  },
  LIMIT_MS,
);

it(
  'refuses --duration for a scenario of fixed length',
  () => {
    expect(chaos(`${RUN} --duration 2h`)).toMatchObject({
      status: 3,
      stderr: expect.stringContaining('--rounds'),
    });
  },
  LIMIT_MS,
);

needs(POSIX_SHELL).it(
  'keeps the earlier pack if the new one cannot be written',
  () => {
    const out = newDirectory();
    const names = ['pack'];
    for (const name of names) writeFileSync(path.join(out, name), 'earlier');
    // With a listener for the signal, a write beyond the limit fails as it does on a full disk.
    const node = `"$0" --import 'data:text/javascript,process.on("SIGXFSZ", () => {})'`;
    const script = `ulimit -f 1; exec ${node} "$1" pack chaos-results/latest --key small.pem --out "$2/pack"`;
    // Node writes its compile cache after it has removed that listener.
    const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' };
    const ended = spawnSync('sh', ['-c', script, process.execPath, MAIN, out], {
      cwd,
      env,
      encoding: 'utf8',
    });
    expect(ended).toMatchObject({ status: 3, stderr: expect.stringContaining('EFBIG') });
    expect(readdirSync(out).toSorted()).toEqual(names);
    for (const name of names) expect(readFileSync(path.join(out, name), 'utf8')).toBe('earlier');
  },
  LIMIT_MS,
);

needs(SIGNALS).it(
  'exits with 130 on Ctrl-C although the command goes on to its end',
  () => {
    // The command signals itself at its first line of output. A signal from this process could come too late.
    const interrupt = 'console.log = () => { console.log = () => {}; process.kill(process.pid, "SIGINT"); }';
    const args = ['--import', `data:text/javascript,${interrupt}`, MAIN, 'pack', 'chaos-results/latest'];
    expect(spawnSync(process.execPath, [...args, '--key', 'new.pem'], { cwd }).status).toBe(130);
  },
  LIMIT_MS,
);

needs(POSIX_SHELL).it(
  'gives all its output to a slow reader',
  () => {
    // More output than a pipe holds.
    const print = `"$0" --import 'data:text/javascript,console.log("x".repeat(200000))' "$1" list`;
    // The shell reads one byte at a time.
    const script = `${print} > all; ${print} | while IFS= read -r line; do printf '%s\\n' "$line"; done | cmp - all`;
    expect(spawnSync('sh', ['-c', script, process.execPath, MAIN], { cwd, encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    });
  },
  LIMIT_MS,
);

function chaos(line: string) {
  return spawnSync(process.execPath, [MAIN, ...line.split(' ')], { cwd, encoding: 'utf8' });
}
