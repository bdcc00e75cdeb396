/** The alerts and the dashboard, without a node: promtool plays the alerts, and their words are held together. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { NodeMetrics } from '../../observe/metrics.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { checkProgram, needs } from '../../../chaos/test/support/requirements.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const DIR = `${ROOT}/compose/observability`;
const read = (file: string): string => readFileSync(`${DIR}/${file}`, 'utf8');
const alerts = Array.from(read('alerts.yml').matchAll(/alert: (\w+)/g), ([, name = '']) => name);

needs(checkProgram('promtool')).it('each alert fires when it should, and not before', () => {
  const tests = spawnSync('promtool', ['test', 'rules', 'alerts.test.yml'], { cwd: DIR, encoding: 'utf8' });
  expect(tests.stdout + tests.stderr).toContain('SUCCESS');
  expect(tests.status).toBe(0);
  const config = ['check', 'config', '--syntax-only', 'prometheus.yml'];
  expect(spawnSync('promtool', config, { cwd: DIR }).status).toBe(0);
});

it('each alert has a test', () => {
  const tests = read('alerts.test.yml');
  expect(alerts.length).toBeGreaterThan(10);
  expect(alerts.filter((name) => !tests.includes(`alertname: ${name}\n`))).toEqual([]);
});

it('the alerts and the dashboard read metrics that nodes or the ledger have', async () => {
  const lattice = new FakeLattice();
  const text = await new NodeMetrics({ getStatus: () => lattice.getStatus() }).scrape();
  const ledgerSource = readFileSync(`${ROOT}/ledger/metrics.ts`, 'utf8');
  const has = (name: string): boolean =>
    name.startsWith('aethel_ledger_')
      ? new RegExp(`about\\(\\s*'${name.replace('aethel_ledger_', '')}'`).test(ledgerSource)
      : text.includes(`# TYPE ${name.replace(/_bucket$/, '')} `);
  const names = new Set(
    (read('alerts.yml') + read('dashboard.json')).match(/\b(aethel|process)_[a-z0-9_]+/g),
  );
  expect(names.size).toBeGreaterThan(15);
  expect([...names].filter((name) => !has(name))).toEqual([]);
});
