/** The control room of compose/demo.yml outlives a visitor who kills nodes. It needs port 7000. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { poll } from '../../chaos/core/util/poll.ts';
import { TOKEN_HEADER, type Command } from '../../dashboard/room/commands.ts';
import { deferCleanUp } from '../support/clean-up.ts';

const ROOM = 'http://127.0.0.1:7000';
const PROJECT = `aethel-demo-${process.pid}`;
const FILES = ['-f', 'docker-compose.yml', '-f', 'compose/demo.yml'];
const compose = (...words: readonly string[]): string =>
  execFileSync('docker', ['compose', '-p', PROJECT, ...FILES, ...words], {
    cwd: path.join(import.meta.dirname, '..', '..'),
    env: { ...process.env, AETHEL_TAG: 'ledger-test', AETHEL_PORTS: '0' },
    encoding: 'utf8',
    stdio: 'pipe',
  });

afterAll(deferCleanUp('docker compose -p "$1" down --volumes --timeout 30', PROJECT));

it('kills two nodes, shows them as stopped, and starts them again', async () => {
  compose('up', '--detach', '--build', '--scale', 'node=5');
  const tokenOfPage = async (): Promise<string | null> =>
    /aethel-room-token" content="([^"]+)"/.exec(await (await fetch(ROOM)).text())?.[1] ?? null;
  const token = await poll(() => tokenOfPage().catch(() => null), { everyMs: 250, budgetMs: 180_000 });
  assert(token !== null, compose('logs', 'control'));
  const press = async (command: Command): Promise<void> => {
    const headers = { Origin: ROOM, 'Content-Type': 'application/json', [TOKEN_HEADER]: token };
    const answer = await fetch(`${ROOM}/room/command`, {
      method: 'POST',
      headers,
      body: JSON.stringify(command),
    });
    expect(await answer.json()).toEqual({ success: true });
  };
  const stopped = async (): Promise<readonly string[]> => {
    const { nodes } = (await (await fetch(`${ROOM}/room/evidence`)).json()) as {
      readonly nodes: readonly { readonly name: string; readonly state: string }[];
    };
    return nodes.filter(({ state }) => state === 'stopped').map(({ name }) => name);
  };

  await press({ do: 'kill', node: 'node4' });
  await press({ do: 'kill', node: 'node5' });
  await press({ do: 'cut', nodes: ['node1'], lung: 'p2p' });
  expect(await stopped()).toEqual(['node4', 'node5']);
  await press({ do: 'restart', node: 'node5' });
  await press({ do: 'heal-all' });
  expect(await stopped()).toEqual([]);
  expect(compose('logs', 'control')).not.toContain('Demo error');
}, 1_800_000);
