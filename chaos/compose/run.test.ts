/** The files that a run leaves. The modules that need a container engine are replaced. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../test/support/directory.ts';
import { briefKill, fakeCluster, fakeTarget } from '../test/support/fake-target.ts';
import { sampleResults } from '../test/support/sample-results.ts';
import { UncaughtError } from '../core/util/interrupt.ts';
import type { TargetClusterOptions } from './cluster.ts';
import { Project } from './project.ts';
import type { TargetDescription } from './target.ts';
import { readRunPlan } from '../core/run/run-directory.ts';

const SECRETS = ['in-a-variable', 'of-the-project', 'header-word', 'url-word', 'of-the-job'];
process.env['ANY_NAME'] = 'of-the-job';
const BLURTED = 'denied: in-a-variable, of-the-job, of-the-project, header-word, pg://shop:url-word@db';
const PROJECT = Project.parse({
  name: 'shop',
  services: { db: { environment: { DB_SENHA: 'of-the-project' } } },
});
const FIELDS = {
  variables: { password: 'in-a-variable', start: 'works' },
  leader: { http: 'GET /', headers: { authorization: 'Bearer header-word' } },
};

const passwordsUsed: unknown[] = [];
const { unstable_mockModule: replace } = import.meta.jest as unknown as {
  readonly unstable_mockModule: (name: string, make: () => object) => void;
};
replace('../backends/docker/engine.ts', () => ({ connectEngine: async () => null }));
replace('../backends/docker/image.ts', () => ({ ensureFaultsImage: async () => null }));
replace('../backends/docker/environment.ts', () => ({
  describeEnvironment: async () => ({ ...sampleResults().environment, engine: 'Docker' }),
}));
replace('./cluster.ts', () => ({ TargetCluster: blurtingCluster }));
const { createComposeTarget } = await import('./compose-target.ts');
const runner = await import('../core/run/run.ts');
const { reevaluateRun } = await import('../pack/reevaluation.ts');

it.each(['works', 'fails'])('have no secrets if the start %s', async (start) => {
  const { directory } = await run({ ...FIELDS.variables, start });
  const having = (words: readonly string[]): readonly string[] =>
    readdirSync(directory).filter((name) =>
      words.some((word) => readFileSync(path.join(directory, name), 'utf8').includes(word)),
    );
  expect(having(SECRETS)).toEqual([]);
  expect(having(['denied']).length).toBeGreaterThan(1);
});

it('can be replayed with the secret variables of the target', async () => {
  const { directory } = await run({ ...FIELDS.variables, start: 'fails' });
  const { variables } = readRunPlan(directory).schedule.settings as typeof FIELDS;
  await run(variables);
  expect(variables).toEqual({ password: '[redacted]', start: 'fails' });
  expect(passwordsUsed.at(-1)).toBe('in-a-variable');

  process.env['LAB_VAR_PASSWORD'] = 'another-one';
  await run(variables);
  expect(passwordsUsed.at(-1)).toBe('another-one');
});

it('report an uncaught error as an error of the lab', async () => {
  const crash = new AbortController();
  const { results } = await run(FIELDS.variables, crash.signal, () =>
    crash.abort(new UncaughtError(BLURTED)),
  );
  expect(results).toMatchObject({ verdict: 'error', interrupted: false, cleanUp: { leftovers: [] } });
  expect(results.reasons[0]).toMatch(/denied: \[redacted]/);
});

it('show a read that succeeded after the last fault, however late, and are judged again alike', async () => {
  let unreadable = 0;
  const load = (): void => {
    if ((unreadable -= 1) > 0) throw new Error('still loading');
  };
  const { directory, results } = await run(FIELDS.variables, undefined, load, (line) => {
    if (line.endsWith('healed')) unreadable = 100;
  });
  expect(readFileSync(path.join(directory, 'history.jsonl'), 'utf8').match(/still loading/g)).toHaveLength(
    99,
  );
  expect(results).toMatchObject({ target: 'shop', scenario: 'kill', verdict: 'pass' });
  expect((await reevaluateRun(directory, null)).differences).toEqual([]);
});

function run(
  variables: Record<string, string>,
  signal = new AbortController().signal,
  onRead = (): void => {},
  reportProgress = (_line: string): void => {},
) {
  let reads = 0;
  const failOnce = (): void => {
    onRead();
    if ((reads += 1) === 1) throw new Error(BLURTED);
  };
  return runner.run({
    target: createComposeTarget(fakeTarget(failOnce, FIELDS), { roundMs: 100 }),
    scenario: briefKill(variables),
    backend: 'containers',
    rounds: 1,
    durationMs: null,
    nodes: null,
    seed: 1,
    resultsDirectory: newDirectory(),
    signal,
    reportProgress,
  });
}

function blurtingCluster(
  _engine: unknown,
  target: TargetDescription,
  { variables, onProject }: TargetClusterOptions,
) {
  passwordsUsed.push(variables['password']);
  const open = async (): Promise<void> => {
    onProject?.(PROJECT);
    if (variables['start'] === 'fails') throw new Error(BLURTED);
  };
  return Object.assign(fakeCluster(target, BLURTED), { open });
}
