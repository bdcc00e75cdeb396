/**
 * Small broken projects must get the right verdict from the right checker, and their
 * repaired twins must pass. Each is broken/app.ts, alone or behind broken/front.ts, with one defect or with none.
 */
import { Lab } from 'aethel-chaos';
import type { LabBuilder, LabResult, Step, TargetFields } from 'aethel-chaos';

interface Project {
  /** default: one `web`, of broken/compose.yml */
  readonly target: TargetFields & { readonly compose?: string };
  readonly steps: readonly Step[];
  /** by the app's defect: the verdict, and all checkers that give it */
  readonly verdicts: Readonly<Record<string, readonly [LabResult['verdict'], ...checkers: string[]]>>;
}

const broken = (file: string): string => `chaos/test/targets/broken/${file}`;
const KEYS = {
  read: { http: 'GET /get/{{key}}', value: '^200 (.+)', missing: '^404' },
  write: { http: 'PUT /set/{{key}}/{{value}}' },
};
const FRONT = { compose: 'front.yml' };
const WEB = { ports: { http: 8080 } };
const STORE = { ports: { store: 8080 } };
const HOME = { http: 'GET /home' };
const NO_RECOVERY = ['fail', 'recovery', 'limits'] as const;

const PROJECTS: Readonly<Record<string, Project>> = {
  'a site of two replicas': {
    target: {
      services: { web: { replicas: 2, ports: { http: 8080 } } },
      steady: { http: 'GET /home', ok: '^[234]' },
      claims: { recovery: '30s' },
    },
    steps: [{ kill: 'web-1', for: '1s' }],
    verdicts: { none: ['pass'], 'never-back': NO_RECOVERY, 'loses-site': NO_RECOVERY, relapses: NO_RECOVERY },
  },
  'a store of two shards': {
    target: {
      services: { web: { replicas: 2, ports: { http: 8080 } } },
      adapter: KEYS,
      claims: { recovery: '30s' },
    },
    steps: [{ kill: 'web-1', for: '1s' }],
    verdicts: { none: ['pass'], 'comes-back-read-only': NO_RECOVERY },
  },
  'a store that lists its keys': {
    target: {
      adapter: { ...KEYS, list: { http: 'GET /list', value: '"([\\w-]+)"' } },
      claims: { 'no-lost-writes': true },
    },
    steps: [{ kill: 'web', for: '1s' }],
    verdicts: {
      none: ['pass'],
      'undoes-updates': ['fail', 'no-lost-writes'],
      'destroys-values': ['fail', 'no-lost-writes'],
    },
  },
  'one node with swaps and a bank': {
    target: {
      adapter: {
        ...KEYS,
        cas: { http: 'PUT /cas/{{key}}/{{value}}/{{from}}', mismatch: '^409' },
        transfer: { http: 'PUT /move/{{from}}/{{to}}' },
        balances: { http: 'GET /balances', value: '"([\\w-]+)":(-?\\d+)' },
      },
      claims: { linearizable: true, conservation: true, 'linearizable-bank': true },
    },
    steps: [{ freeze: 'web', after: '5s', for: '1s' }],
    verdicts: {
      none: ['pass'],
      'never-compares': ['fail', 'linearizable'],
      'racy-swap': ['fail', 'linearizable'],
      'always-mismatch': ['fail', 'linearizable'],
      'never-swaps': ['inconclusive', 'linearizable', 'recovery'],
      'half-transfers': ['fail', 'conservation', 'linearizable-bank'],
    },
  },
  'a front with a health check': {
    target: { ...FRONT, services: { web: WEB, store: STORE }, steady: HOME, claims: { recovery: '30s' } },
    steps: [{ kill: 'store', for: '2s' }],
    verdicts: { none: ['pass'], 'never-reconnects': NO_RECOVERY },
  },
  'a front whose store the target does not list': {
    target: {
      ...FRONT,
      clients: { port: 'http', timeout: '5s' },
      adapter: KEYS,
      claims: { 'no-lost-writes': true },
    },
    steps: [{ isolate: 'web', for: '5s' }],
    verdicts: { none: ['pass'], 'drops-writes': ['fail', 'no-lost-writes'] },
  },
  'a cut of a front': {
    target: { ...FRONT, steady: HOME },
    steps: [{ isolate: 'web', for: '1s' }],
    verdicts: { 'needs-nobody': ['inconclusive'] },
  },
  'two fronts under a one-way cut': {
    target: { ...FRONT, services: { web: { ...WEB, replicas: 2 }, store: STORE }, steady: HOME },
    steps: [{ isolate: 'web-1', direction: 'in', for: '2s' }],
    verdicts: { none: ['pass'] },
  },
  'a front that may restart': {
    target: {
      ...FRONT,
      services: { web: { ...WEB, 'may-restart': true }, store: STORE },
      steady: HOME,
      claims: { recovery: '30s' },
    },
    steps: [
      { latency: 'store', by: '2s', for: '8s' },
      { isolate: 'store', for: '8s' },
      { isolate: 'web', for: '4s' },
    ],
    verdicts: { 'exits-without-store': ['pass'] },
  },
  'an adapter that throws in a callback': {
    target: { module: broken('careless-adapter.ts') },
    steps: [{ kill: 'web', for: '1s' }],
    verdicts: { none: ['error'] },
  },
};

const ROWS = Object.entries(PROJECTS).flatMap(([name, project]) =>
  Object.entries(project.verdicts).map(([defect, [verdict, ...checkers]]) => ({
    ...project,
    name,
    defect,
    verdict,
    checkers,
  })),
);

it.concurrent.each(ROWS)(
  '$name, defect $defect: $verdict',
  async ({ target, steps, defect, verdict, checkers }) => {
    await using lab = await builderOf(target, defect).start();
    // A project that never recovers ends the run.
    await lab.run(steps).catch((error: Error) => expect(error.message).toMatch(/^the run has ended/));
    const outcome = await lab.finish();
    expect(outcome).toEqual(expect.objectContaining({ verdict }));
    const giving = outcome.checks.filter(
      (check) => check.verdict === (verdict === 'fail' ? 'fail' : 'unknown'),
    );
    expect(giving.map(({ name }) => name).toSorted()).toEqual(checkers.toSorted());
    expect(outcome.doubts.join()).not.toMatch(/left behind/);
  },
);

it.concurrent('a front whose store never gets healthy: error', async () => {
  const starting = builderOf({ ...FRONT, steady: HOME }, 'store-never-healthy').start();
  await expect(starting).rejects.toThrow(/^the run has ended: error.*unhealthy/s);
  await expect(starting).rejects.not.toThrow(/left behind/);
});

function builderOf({ compose = 'compose.yml', ...fields }: Project['target'], defect: string): LabBuilder {
  const defaults = { env: { DEFECT: defect }, services: { web: WEB }, clients: { port: 'http' } };
  return Lab.compose(broken(compose))
    .use({ ...defaults, ...fields })
    .seed(1);
}
