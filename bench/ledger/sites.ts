/** The ledger on five running nodes: two processes for each side, which talk to their witnesses without a proxy. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '../../gate/cluster/processes/free-ports.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { Report } from '../../gate/ledger/process.ts';
import { THIS_CHECKOUT } from '../build.ts';
import { bodyOf, HttpPool } from '../cluster/http-pool.ts';
import { stopProcess, type Sandbox } from '../sandbox.ts';
import { ACCOUNTS, OPENING_BALANCE, sideOf, SIDES, type Bank, type Side } from './bank.ts';

const PROGRAM = join(THIS_CHECKOUT, 'ledger/main.ts');
const START = { everyMs: 20, budgetMs: 120_000 };

export interface Sites extends Bank {
  /** Kills the process of a site, and starts another. `ms`: from its start until /health answers 200 */
  restart(side: Side): Promise<{ readonly ms: number; readonly pid: number | undefined }>;
}

/** @param nodes their URLs. @param isCut the north does not reach the shared node */
export async function startSites(nodes: readonly string[], sandbox: Sandbox, isCut = false): Promise<Sites> {
  const { signal } = sandbox;
  const directory = sandbox.newDirectory('ledger');
  const accounts = ACCOUNTS.map((account) => `${account}=${OPENING_BALANCE}`);
  const witnessesOf = (side: Side): readonly string[] =>
    nodes.filter((_, i) => sideOf(i) === side || i === 4);
  const sites = SIDES.map((side) => `${side}=${witnessesOf(side).join()}`);
  const init = [PROGRAM, 'init', '--dir', directory, '--sites', ...sites, '--accounts', ...accounts];
  await promisify(execFile)(process.execPath, init, { signal });
  const headers = {
    authorization: `Bearer ${readFileSync(join(directory, 'north', 'token'), 'utf8').trim()}`,
  };
  const [north = 0, south = 0] = await freePorts(2);
  const ports = { north, south };
  const pools = { north: new HttpPool(north, headers), south: new HttpPool(south, headers) };

  const spawnAt = (side: Side, port: number): ChildProcess => {
    const urls = witnessesOf(side).slice(0, isCut && side === 'north' ? 2 : 3);
    const args = [
      'serve',
      '--dir',
      join(directory, side),
      '--site',
      side,
      '--port',
      `${port}`,
      '--nodes',
      ...urls,
    ];
    return sandbox.adopt(
      spawn(process.execPath, [PROGRAM, ...args], { stdio: ['ignore', 'ignore', 'inherit'] }),
    );
  };
  const standbys = SIDES.map((side) => spawnAt(side, 0));
  const serve = async (side: Side): Promise<ChildProcess> => {
    const child = spawnAt(side, ports[side]);
    const isHealthy = async (): Promise<true | null> => {
      if (child.exitCode !== null) throw new Error(`the ledger in the ${side} exited with ${child.exitCode}`);
      return (await pools[side].request('GET', '/health').catch(() => null))?.status === 200 || null;
    };
    if (await poll(isHealthy, { ...START, signal })) return child;
    throw new Error(`the ledger in the ${side} does not serve`);
  };
  const report = async (side: Side): Promise<Report> =>
    JSON.parse(bodyOf(await pools[side].request('GET', '/accounts'))) as Report;
  const children = { north: await serve('north'), south: await serve('south') };

  return {
    name: 'the ledger',
    get pids() {
      return [...Object.values(children), ...standbys].map(({ pid }) => pid);
    },
    pay: async (side, batch) => {
      const send = () => pools[side].request('POST', '/transfers?wait_ms=30000', JSON.stringify(batch));
      // The server may close an idle connection just as it is used. Repeating an id is safe.
      const { transfers } = JSON.parse(bodyOf(await send().catch(send))) as {
        transfers: { outcome: string }[];
      };
      if (transfers.some(({ outcome }) => outcome === 'pending'))
        throw new Error('a transfer is still pending');
      return transfers.map(({ outcome }) => outcome === 'settled');
    },
    balances: async (side) => new Map((await report(side)).accounts.map((one) => [one.name, one.balance])),
    restart: async (side) => {
      await stopProcess(children[side], 'SIGKILL');
      const startedAt = performance.now();
      children[side] = await serve(side);
      return { ms: performance.now() - startedAt, pid: children[side].pid };
    },
  };
}
