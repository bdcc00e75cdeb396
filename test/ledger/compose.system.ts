/** compose/ledger.yml settles payments, and keeps them over `down` and `up`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { freePorts } from '../../chaos/lattice/cluster/processes/free-ports.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { deferCleanUp } from '../support/clean-up.ts';

const ROOT = path.join(import.meta.dirname, '..', '..');
const [north = 0, south = 0] = await freePorts(2);
const env = {
  ...process.env,
  AETHEL_TAG: 'ledger-test',
  AETHEL_PORTS: '0',
  LEDGER_NORTH_PORT: String(north),
  LEDGER_SOUTH_PORT: String(south),
};
const PROJECT = `aethel-ledger-${process.pid}`;
const FILES = ['-f', 'docker-compose.yml', '-f', 'compose/ledger.yml'];
const compose = (...words: readonly string[]): string =>
  execFileSync('docker', ['compose', '-p', PROJECT, ...FILES, ...words], {
    cwd: ROOT,
    env,
    encoding: 'utf8',
    stdio: 'pipe',
  });

afterAll(deferCleanUp('docker compose -p "$1" down --volumes --timeout 1', PROJECT));

it('pays a whole balance at one site, and gives the same outcome at the other after a restart', async () => {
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
  expect(await pay(north, 'north.1')).toBe('settled');
  compose('down');
  compose('up', '--detach', '--scale', 'node=5');
  expect(await pay(south, 'north.1')).toBe('settled');
  expect(await pay(south, 'south.1')).toBe('no-funds');
}, 1_800_000);
