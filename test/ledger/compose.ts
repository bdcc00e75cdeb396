/** `npm run test:system -- ledger/compose`: compose/ledger.yml settles payments, and keeps them over `down` and `up`. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import path from 'node:path';
import { it } from 'node:test';
import { freePorts } from '../../chaos/backends/processes/free-ports.ts';
import { poll } from '../../chaos/kernel/poll.ts';

const ROOT = path.join(import.meta.dirname, '..', '..');
const [north = 0, south = 0] = await freePorts(2);
const hasLocalBase = spawnSync('docker', ['image', 'inspect', 'aethel/base:24']).status === 0;
const env = {
  ...process.env,
  ...(hasLocalBase && { AETHEL_BASE_IMAGE: 'aethel/base:24' }),
  AETHEL_TAG: 'ledger-test',
  AETHEL_PORTS: '0',
  LEDGER_NORTH_PORT: String(north),
  LEDGER_SOUTH_PORT: String(south),
};
const PROJECT = [
  '-p',
  `aethel-ledger-${process.pid}`,
  '-f',
  'docker-compose.yml',
  '-f',
  'compose/ledger.yml',
];
const compose = (...words: readonly string[]): string =>
  execFileSync('docker', ['compose', ...PROJECT, ...words], {
    cwd: ROOT,
    env,
    encoding: 'utf8',
    stdio: 'pipe',
  });

// The hook of the test removes the project.
process.on('SIGINT', () => undefined);

await it('pays a whole balance at one site, and gives the same outcome at the other after a restart', async (t) => {
  t.after(() => compose('down', '--volumes', '--timeout', '1'));
  compose('up', '--detach', '--build', '--scale', 'node=5');
  const token = compose('exec', '-T', 'north', 'cat', '/ledger/token').trim();
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
  const pay = async (port: number, id: string): Promise<unknown> => {
    for (const each of [north, south]) {
      const isServing = () =>
        fetch(`http://127.0.0.1:${each}/health`).then(
          ({ ok }) => ok || null,
          () => null,
        );
      assert(await poll(isServing, { everyMs: 250, budgetMs: 90_000 }), compose('logs', 'north', 'south'));
    }
    const body = JSON.stringify({ id, from: 'ana', to: 'bia', amount: 100_000 });
    const answer = await fetch(`http://127.0.0.1:${port}/transfers?wait_ms=30000`, {
      method: 'POST',
      headers,
      body,
    });
    const { outcome, reason } = (await answer.json()) as Record<string, unknown>;
    return reason ?? outcome;
  };
  assert.equal(await pay(north, 'north.1'), 'settled');
  compose('down');
  compose('up', '--detach', '--scale', 'node=5');
  assert.equal(await pay(south, 'north.1'), 'settled');
  assert.equal(await pay(south, 'south.1'), 'no-funds');
});
