/** `npm run check`: what every change must pass. See `--help`. */
import { spawnSync } from 'node:child_process';
import { Argument, Command } from 'commander';

/** In the order in which they run. npm puts the programs on the PATH. */
const PARTS = {
  format: 'oxfmt --check .',
  lint: 'oxlint --type-aware --deny-warnings .',
  types: ['.', 'demo/page', 'demo/test', 'client'].map((each) => `tsc --noEmit -p ${each}`).join(' && '),
  arrows: 'depcruise node client ledger sim chaos gate demo scripts test bench',
  unused: 'knip',
  docs: 'node scripts/docs/main.ts',
  api: 'node scripts/api-report.ts --check',
  traces: 'node sim/trace-hashes.ts',
  test: 'npm test',
};
const parts = Object.entries(PARTS);

const command = new Command('npm run check --')
  .description('Runs the static checks and the quick tests, and stops at the first part that fails.')
  .addArgument(new Argument('[part...]', 'default: all').choices(Object.keys(PARTS)))
  .option('--static', 'without the part test')
  .addHelpText('after', `\nParts:\n${parts.map(([name, line]) => `  ${name.padEnd(8)}${line}`).join('\n')}`)
  .parse();
const { args: chosen } = command;

for (const [name, line] of parts) {
  if (chosen.length > 0 && !chosen.includes(name)) continue;
  if (name === 'test' && command.opts()['static'] === true) continue;
  console.log(`\n> ${name}: ${line}`);
  const { status } = spawnSync(line, { shell: true, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
