/** The packed client, installed elsewhere: it runs against a real node, and its types are complete. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { useClosables } from '../support/closables.ts';
import { newDirectory } from '../support/directory.ts';
import { startedNode, type NodeProcess } from '../support/node-process.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const TSC = join(ROOT, 'node_modules', '.bin', 'tsc');
const BUDGET_MS = 180_000;

const PROGRAM = `
import { LatticeClient, type Entry } from 'aethel-client';

const lattice = new LatticeClient({ endpoints: process.argv[2] ?? '' });
await lattice.put('a', { n: 1 });
const entry: Entry<{ n: number }> | null = await lattice.get<{ n: number }>('a');
for await (const change of lattice.watch({ prefix: 'a' })) {
  if (change.type === 'live') break;
  if (change.type === 'put') console.log(change.key, JSON.stringify(change.value), entry?.value.n);
}
`;

const nodes = useClosables<NodeProcess>();

it(
  'works where only its tarball is',
  async () => {
    const { url } = await startedNode(nodes);
    const directory = newDirectory();
    const [source, home] = [join(directory, 'package'), join(directory, 'home')];
    mkdirSync(home);
    run(ROOT, TSC, ['-p', 'client', '--outDir', join(source, 'dist')]);
    for (const name of ['package.json', 'README.md']) cpSync(join(ROOT, 'client', name), join(source, name));
    run(source, 'npm', ['pack', '--pack-destination', directory]);
    const tarball = readdirSync(directory).find((name) => name.endsWith('.tgz')) ?? '';
    writeFileSync(join(home, 'package.json'), JSON.stringify({ type: 'module', private: true }));
    run(home, 'npm', ['install', '--offline', '--no-audit', '--no-fund', join(directory, tarball)]);
    expect(readdirSync(join(home, 'node_modules')).filter((name) => !name.startsWith('.'))).toEqual([
      'aethel-client',
    ]);

    writeFileSync(join(home, 'program.ts'), PROGRAM);
    writeFileSync(
      join(home, 'process.d.ts'),
      'declare const process: { readonly argv: readonly string[] };\n',
    );
    const strict = [
      '--strict',
      '--target',
      'es2022',
      '--module',
      'nodenext',
      '--lib',
      'es2022,dom',
      '--types',
      '',
    ];
    run(home, TSC, [...strict, 'program.ts', 'process.d.ts']);
    expect(run(home, process.execPath, ['program.js', url])).toBe('a {"n":1} 1\n');
  },
  BUDGET_MS,
);

function run(directory: string, command: string, words: readonly string[]): string {
  return execFileSync(command, words, { cwd: directory, encoding: 'utf8', timeout: BUDGET_MS });
}
