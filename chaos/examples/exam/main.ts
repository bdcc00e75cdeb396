/**
 * `npm run exam`: sweeps the buggy version of each of ./bugs.ts. A bug counts as found if a test that the sweep has
 * written fails there at least four times of five, and passes on the fixed version.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, rmSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { Argument, Option, program } from 'commander';
import type { SweepResult } from '../../api/index.ts';
import { BUGS } from './bugs.ts';
import type { Bug } from './bugs.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const TRIES = 5;

program
  .name('npm run exam --')
  .addArgument(new Argument('[bugs...]', 'default: all').choices(Object.keys(BUGS)))
  .addOption(
    new Option('--sweep <version>', 'only sweep this version, to the end').choices([
      'buggy',
      'fixed',
      'newest',
    ]),
  )
  .addHelpText(
    'after',
    '\nExit codes: 0 all were found, or with --sweep: nothing was; 1 otherwise; 130 interrupted',
  )
  .parse();
const { sweep: version } = program.opts<{ sweep?: 'buggy' | 'fixed' | 'newest' }>();
// The programs that it has started get Ctrl-C too, and clean up first.
process.on('SIGINT', () => (process.exitCode = 130));

const lines: string[] = [];
for (const [name, bug] of Object.entries(BUGS).filter(
  ([one]) => program.args.length === 0 || program.args.includes(one),
)) {
  const out = `resilience/exam-${name}`;
  rmSync(`${ROOT}${out}`, { recursive: true, force: true });
  const [isGood, said] = version === undefined ? await examine(bug, out) : await sweepOnly(bug, version, out);
  if (!isGood) process.exitCode ??= 1;
  lines.push(`${name.padEnd(12)} ${said}`);
}
console.log(['', ...lines].join('\n'));

async function examine(bug: Bug, out: string): Promise<readonly [isFound: boolean, said: string]> {
  const { findings } = await sweep(bug, 'buggy', out, '--fail-fast');
  const [[finding], [test]] = [findings, globSync(`${out}/*.test.ts`, { cwd: ROOT })];
  if (finding === undefined || test === undefined) return [false, 'MISSED'];
  const isCured = (await run(['test', '--', test], bug.fixed())).code === 0;
  let failed = 0;
  for (let tries = 0; tries < TRIES && isCured; tries += 1) {
    // An error of the lab fails a test too.
    const { stdout } = await run(['test', '--', test, '--json'], bug.buggy());
    failed += Number(/ is broken: |the run has ended: fail/.test(stdout));
  }
  const isFound = failed >= TRIES - 1;
  const outcome = isCured
    ? `its test failed ${failed} of ${TRIES} times`
    : 'its test also fails on the fixed version';
  const after = `after ${Math.round(finding.foundAtMs / 1_000)} s`;
  return [
    isFound,
    `${isFound ? 'found' : 'MISSED'} ${after}: ${finding.checker}, ${finding.fault}; ${outcome}`,
  ];
}

async function sweepOnly(
  bug: Bug,
  which: 'buggy' | 'fixed' | 'newest',
  out: string,
): Promise<readonly [boolean, string]> {
  const { verdict, findings } = await sweep(bug, which, out, '--repeats', '2');
  return [
    verdict === 'pass',
    [verdict, ...findings.map(({ checker, fault }) => `${checker}: ${fault}`)].join('\n  '),
  ];
}

async function sweep(bug: Bug, which: 'buggy' | 'fixed' | 'newest', out: string, ...more: readonly string[]) {
  const args = [
    'chaos',
    '--',
    'sweep',
    '--target',
    `chaos/examples/exam/${bug.target}`,
    '--out',
    out,
    '--json',
    ...more,
  ];
  const { verdict = 'error', findings = [] } = JSON.parse(
    (await run(args, bug[which]())).stdout,
  ) as Partial<SweepResult>;
  return { verdict, findings };
}

async function run(args: readonly string[], env: object): Promise<{ code: unknown; stdout: string }> {
  const options = { cwd: ROOT, env: { ...process.env, ...env } };
  // On Windows, npm is a batch file, which `spawn` cannot start.
  const npmScript = process.env['npm_execpath'];
  const [npm, npmArgs] = npmScript === undefined ? ['npm', []] : [process.execPath, [npmScript]];
  const child = spawn(npm, [...npmArgs, 'run', '--silent', ...args], {
    ...options,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [stdout, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (process.exitCode === 130) process.exit();
  return { code, stdout };
}
