/** In a clean clone, the commands work with the oldest Node that the README allows, and with a current Node and npm. */
import { rmSync } from 'node:fs';
import manifest from '../../package.json' with { type: 'json' };
import { newClone } from '../support/new-machine.ts';
import { LINUX, needs } from '../../chaos/test/support/requirements.ts';
import { Terminal } from '../support/terminal.ts';
import { CURRENT_NODE, installNode, OLDEST_NODE, readRegistrySettings } from './node-installation.ts';

const SCRIPTS_WITH_HELP = [
  'start',
  'twin',
  'chaos:full',
  'chaos:pairs',
  'exam',
  'ledger',
  'sim',
  'bench',
  'release',
  'format',
  'check',
];

needs(LINUX).describe.each([OLDEST_NODE, CURRENT_NODE])('Node $node with npm $npm', (release) => {
  let terminal: Terminal;
  let home: string;

  beforeAll(async () => {
    const clone = newClone('aethel-lattice');
    const PATH = `${installNode(release)}:${clone.env.PATH}`;
    home = clone.home;
    terminal = new Terminal('env', {
      cwd: clone.cwd,
      env: { ...clone.env, ...readRegistrySettings(), PATH },
    });

    expect(await terminal.run('node --version; npm --version')).toBe(`v${release.node}\n${release.npm}\n`);
    await terminal.run('npm ci');
  });

  afterAll(async () => {
    await terminal.close();
    rmSync(home, { recursive: true, force: true });
  });

  it('lists the scenarios', async () => {
    expect(await terminal.run('npm run chaos -- list')).toContain('p2p-cut');
  });

  it('starts the other scripts and the commands for npx', async () => {
    for (const script of SCRIPTS_WITH_HELP) {
      expect(await terminal.run(`npm run --silent ${script} -- --help`)).toMatch(/usage|npm run/i);
    }
    expect(await terminal.run('npx aethel --version')).toContain(manifest.version);
    expect(await terminal.run('npx aethel-chaos --version')).toContain(manifest.version);
  });

  it('passes the tests of the code that depends on internals of Node', async () => {
    expect(await terminal.run('npm test -- node/internals')).toContain('PASS');
  });

  it('refuses to run without the options that npm has kept', async () => {
    const output = await terminal.run('npm run chaos list --full || echo "exit $?"');

    // From version 12 on, npm itself refuses an option that it does not know.
    const isRefusedByNpm = Number.parseInt(release.npm, 10) >= 12;
    expect(output).toMatch(
      isRefusedByNpm ? /Unknown cli flag.*--full.*\nexit 1/s : /npm kept --full for itself.*\nexit 3/,
    );
  });

  it('plays the tour of the demo', async () => {
    expect(await terminal.run('npm run demo -- --once')).toMatch(/^(\d+) of \1 hypotheses confirmed/m);
  });
});
