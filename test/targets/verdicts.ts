/**
 * Part of `npm run test:targets`: small broken projects must get the right verdict from the right checker, and their
 * repaired twins must pass. Each is broken/app.ts, alone or behind broken/front.ts, with one defect or with none.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { EXIT_CODES } from '../../chaos/kernel/verdict.ts';
import type { Verdict } from '../../chaos/kernel/verdict.ts';
import { findRun, readResults } from '../../chaos/runner/run-directory.ts';
import { lab, ROOT, scratch } from './lab.ts';

interface Project {
  /** fields of the target's file. Default: one `web`, and broken/compose.yml */
  readonly target: object;
  readonly steps: readonly object[];
  /** by the app's defect: the verdict, and all checkers that give it */
  readonly verdicts: Readonly<Record<string, readonly [Verdict, ...checkers: string[]]>>;
}

const broken = (file: string): string => path.join(ROOT, 'test/targets/broken', file);
const KEYS = {
  read: { http: 'GET /get/{{key}}', value: '^200 (.+)', missing: '^404' },
  write: { http: 'PUT /set/{{key}}/{{value}}' },
};
const FRONT = { compose: [broken('front.yml')] };
const [WEB, STORE] = [{ ports: { http: 8080 } }, { ports: { store: 8080 } }];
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
    verdicts: { none: ['pass'], 'never-reconnects': NO_RECOVERY, 'store-never-healthy': ['error'] },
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
      { delay: 'store', by: '2s', for: '8s' },
      { isolate: 'store', for: '8s' },
      { isolate: 'web', for: '4s' },
    ],
    verdicts: { 'exits-without-store': ['pass'] },
  },
  'an adapter that throws in a callback': {
    target: { 'adapter-module': broken('careless-adapter.ts') },
    steps: [{ kill: 'web', for: '1s' }],
    verdicts: { none: ['error'] },
  },
};

// Most of the time is spent waiting for projects that never recover.
void describe('verdicts', { concurrency: 4 }, () => {
  for (const [name, project] of Object.entries(PROJECTS))
    for (const [defect, [verdict, ...checkers]] of Object.entries(project.verdicts))
      void it(`${name}, defect ${defect}: ${verdict}`, async () => {
        const { checks, cleanUp } = await resultsOf(project, defect, verdict);
        const giving = checks.filter((check) => check.verdict === (verdict === 'fail' ? 'fail' : 'unknown'));
        assert.deepEqual(giving.map(({ checker }) => checker).toSorted(), checkers.toSorted());
        assert.deepEqual(cleanUp.leftovers, []);
      });
});

async function resultsOf({ target, steps }: Project, defect: string, verdict: Verdict) {
  const directory = mkdtempSync(path.join(scratch, `${defect}-`));
  const written = (name: string, content: object): string => {
    writeFileSync(path.join(directory, name), JSON.stringify(content));
    return path.join(directory, name);
  };
  const file = written('target.yml', {
    name: 'broken',
    compose: [broken('compose.yml')],
    env: { DEFECT: defect },
    services: { web: { ports: { http: 8080 } } },
    clients: { port: 'http' },
    ...target,
  });
  const scenario = written('first.yml', { name: 'first', hypothesis: 'The claims hold.', steps });
  await lab(EXIT_CODES[verdict], ['run', '--target', file, scenario, '--results', directory]);
  return readResults(findRun('latest', directory));
}
