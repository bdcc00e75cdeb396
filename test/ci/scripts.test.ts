/** The scripts in .ci, in a copy where stand-ins record the calls of npm, npx and Node. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';
import { readCiSteps, ROOT } from './definition.ts';

const INSTALL = 'npm ci';
const STATIC = 'npm run check -- --static';
const DEMO = 'npm run demo -- --once';

/** A call that contains the text $FAILING ends with the code $CODE. */
const STAND_IN = `#!/bin/sh
call="\${0##*/} $*"
echo "$call\${EVIDENCE_KEY:+ and the key}" >>"$CALLS"
case $call in *"\${FAILING:-nothing}"*) exit "\${CODE:-1}" ;; esac
case $call in
  *' ci') mkdir -p node_modules && touch node_modules/.package-lock.json ;;
  *' pack '*) [ ! -f "$8" ] || cp "$8" used-key; echo SIGNER ;;
esac`;

needs(POSIX_SHELL).describe('.ci/run', () => {
  it('installs the packages, and again only after the lock file has changed', () => {
    const checkout = createCheckout();
    expect(checkout.run(['demo'])).toMatchObject({ status: 0, calls: [INSTALL, DEMO] });
    expect(checkout.run(['demo']).calls).toEqual([DEMO]);

    checkout.write('package-lock.json', 'changed');
    expect(checkout.run(['demo']).calls).toEqual([INSTALL, DEMO]);
  });

  it('runs no step after a failed installation', () => {
    expect(createCheckout().run(['demo'], { FAILING: INSTALL })).toMatchObject({
      status: 1,
      calls: [INSTALL],
    });
  });

  it('goes on after a failed step of --full, and says how to repeat only the failed ones', () => {
    const checkout = createCheckout();
    checkout.write(
      '.ci/steps.sh',
      `step a default '' A 'npm bad; npm unreached'; step b full '' B 'npm b'
      step c full '' C 'npm bad'; step d nightly '' D 'npm d'`,
    );
    const { status, calls, stdout } = checkout.run(['--full'], { FAILING: 'bad' });
    expect({ status, calls }).toEqual({ status: 1, calls: [INSTALL, 'npm bad', 'npm b', 'npm bad'] });
    expect(stdout).toMatch(/\.ci\/run a c\n$/);
  });

  it('runs only the default steps without arguments, as CI, and stops at the first failure', () => {
    const checkout = createCheckout();
    checkout.write(
      '.ci/steps.sh',
      `step a default '' A 'npm a $CI'; step b full '' B 'npm b'; step c default '' C 'npm c'`,
    );
    expect(checkout.run([])).toMatchObject({ status: 0, calls: [INSTALL, 'npm a true', 'npm c'] });
    expect(checkout.run([], { FAILING: 'npm a' })).toMatchObject({ status: 1, calls: ['npm a true'] });
  });

  it('runs named steps once, in the given order', () => {
    expect(createCheckout().run(['demo', 'static', 'demo']).calls).toEqual([INSTALL, DEMO, STATIC]);
  });

  it('refuses an unknown step before it installs anything', () => {
    expect(createCheckout().run(['demo', 'dmeo'])).toMatchObject({ status: 2, calls: [] });
  });

  it('lists all steps, which --full and --nightly cover together', () => {
    const checkout = createCheckout();
    const { stdout, calls } = checkout.run(['--list']);
    expect(calls).toEqual([]);
    expect(stdout.match(/^\S+/gm)).toEqual(readCiSteps().map(({ name }) => name));
    expect(checkout.run(['--list', '--full', '--nightly']).stdout).toBe(stdout);
  });

  it.each([
    ['passes if verify has judged every run', { FAILING: 'verify', CODE: '0' }, 0],
    ['passes if the gate has unsupported runs', { FAILING: 'verify', CODE: '2' }, 0],
    ['fails if verify refuses the pack', { FAILING: 'verify', CODE: '1' }, 1],
    ['fails if verify has an error', { FAILING: 'verify', CODE: '3' }, 1],
    ['fails, but has a pack, if the gate is inconclusive', { FAILING: '--cluster', CODE: '2' }, 1],
  ])('has a gate that %s', (_, env, expectedStatus) => {
    const { status, calls } = createCheckout().run(['gate-simulated'], env);
    expect(status).toBe(expectedStatus);
    expect(calls.at(-1)).toMatch(/ verify .* --trust SIGNER$/);
  });

  it('gives the evidence key only to the command that signs, in a file that it removes', () => {
    const checkout = createCheckout();
    const { calls } = checkout.run(['gate-simulated'], { EVIDENCE_KEY: 'secret' });
    expect(calls.filter((call) => call.endsWith('and the key'))).toEqual([]);
    expect(readFileSync(path.join(checkout.directory, 'used-key'), 'utf8')).toBe('secret\n');
    expect(
      calls
        .join('\n')
        .match(/(?<=--key )\S+/g)
        ?.map(existsSync),
    ).toEqual([false]);
  });
});

needs(POSIX_SHELL).describe('.ci/check-target', () => {
  const TARGET = { AETHEL_LAB_TARGET: 'my target.yml' };

  it('starts the lab through the launcher, and ends with its code', () => {
    const checkout = createCheckout();
    const env = { ...TARGET, AETHEL_LAB_ALLOW_SKIP: 'a b', FAILING: 'main.ts', CODE: '2' };
    const { status, calls } = checkout.run([], env, 'check-target');
    expect(status).toBe(2);
    expect(calls).toEqual([
      'npm ci',
      expect.stringMatching(
        /^node \S+\/launch\.mjs \S+\/main\.ts gate --allow-skip a b --target my target\.yml /,
      ),
    ]);
  });

  it.each([
    ['a failed installation', { ...TARGET, FAILING: 'npm ci' }],
    ['a missing target', {}],
  ])("reports %s as an error of the lab, and not as the project's failure", (_, env) => {
    expect(createCheckout().run([], env, 'check-target').status).toBe(3);
  });
});

function createCheckout() {
  const directory = newDirectory();
  const callsFile = path.join(directory, 'calls');
  const write = (file: string, text: string): void =>
    writeFileSync(path.join(directory, file), text, { mode: 0o755 });

  cpSync(path.join(ROOT, '.ci'), path.join(directory, '.ci'), { recursive: true });
  mkdirSync(path.join(directory, 'bin'));
  for (const program of ['npm', 'npx', 'node']) write(`bin/${program}`, STAND_IN);
  for (const file of ['package.json', 'package-lock.json']) write(file, '{}');

  const run = (args: readonly string[], variables: Readonly<Record<string, string>> = {}, script = 'run') => {
    write('calls', '');
    const env = { PATH: `${directory}/bin:${process.env['PATH']}`, CALLS: callsFile, ...variables };
    const { status, stdout } = spawnSync(path.join(directory, '.ci', script), args, {
      env,
      encoding: 'utf8',
    });
    return { status, stdout, calls: readFileSync(callsFile, 'utf8').split('\n').slice(0, -1) };
  };
  return { directory, write, run };
}
