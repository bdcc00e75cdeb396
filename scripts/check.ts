/**
 * Implements `npm run check`, which runs the static checks and the quick tests that every change must pass. Each check
 * is called a part, and can be run alone. `npm run check -- --help` lists the parts.
 *
 * This folder holds the scripts that check, build and release the project. Read this file first, and then build.ts and
 * release.ts.
 */
import { spawnSync } from 'node:child_process';
import { Argument, Command } from 'commander';

const TYPESCRIPT_PROJECTS = ['.', 'demo/page', 'demo/test', 'client'];

/** The shell command of each part, in the order in which the parts run. npm puts the programs on the PATH. */
const PARTS = {
  format: 'oxfmt --check .',
  lint: 'oxlint --type-aware --deny-warnings .',
  types: TYPESCRIPT_PROJECTS.map((project) => `tsc --noEmit -p ${project}`).join(' && '),
  // The part `arrows` checks the rules about which folder may import which.
  arrows: 'depcruise node client ledger sim chaos gate demo scripts test bench',
  unused: 'knip',
  docs: 'node scripts/docs/main.ts',
  api: 'node scripts/api-report.ts --check',
  // The part `traces` checks that the simulator still produces the recorded traces.
  traces: 'node sim/trace-hashes.ts',
  test: 'npm test',
};
const parts = Object.entries(PARTS);
const partsHelp = parts.map(([name, shellCommand]) => `  ${name.padEnd(8)}${shellCommand}`).join('\n');

const command = new Command('npm run check --')
  .description('Runs the static checks and the quick tests, and stops at the first part that fails.')
  .addArgument(new Argument('[part...]', 'default: all').choices(Object.keys(PARTS)))
  .option('--static', 'skip the tests, and run only the static checks')
  .addHelpText('after', `\nParts:\n${partsHelp}`)
  .parse();
const selectedParts = command.args;
const shouldSkipTests = command.opts()['static'] === true;

for (const [name, shellCommand] of parts) {
  const isSelected = selectedParts.length === 0 || selectedParts.includes(name);
  if (!isSelected) continue;
  if (name === 'test' && shouldSkipTests) continue;

  console.log(`\n> ${name}: ${shellCommand}`);
  const { status } = spawnSync(shellCommand, { shell: true, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
