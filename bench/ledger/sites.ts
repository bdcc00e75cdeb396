/** The ledger on five running nodes: one process for each side, which talks to two of them without a proxy. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '../../chaos/lattice/cluster/processes/free-ports.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { Report } from '../../chaos/lattice/ledger/sites.ts';
import { THIS_CHECKOUT } from '../build.ts';
import { bodyOf, HttpPool } from '../cluster/http-pool.ts';
import { stopProcess, type Sandbox } from '../sandbox.ts';
import { ACCOUNTS, OPENING_BALANCE, sideOf, SIDES, type Bank, type Side } from './bank.ts';

const PROGRAM = join(THIS_CHECKOUT, 'ledger/main.ts');
const START = { everyMs: 20, budgetMs: 120_000 };

export interface Sites extends Bank {
  /** Whether each site reports the other one as frozen. */
  isCut(): Promise<boolean>;
  /** Kills the process of a site, and starts another. `ms`: from its start until /health answers 200 */
  restart(side: Side): Promise<{ readonly ms: number; readonly pid: number | undefined }>;
}

/** @param nodes their URLs */
export async function startSites(nodes: readonly string[], sandbox: Sandbox): Promise<Sites> {
  const { signal } = sandbox;
  const directory = sandbox.newDirectory('ledger');
  const accounts = ACCOUNTS.map((account) => `${account}=${OPENING_BALANCE}`);
  const init = [PROGRAM, 'init', '--dir', directory, '--sites', ...SIDES, '--accounts', ...accounts];
  await promisify(execFile)(process.execPath, init, { signal });
  const headers = { authorization: `Bearer ${readFileSync(join(directory, 'token'), 'utf8').trim()}` };
  const [north = 0, south = 0] = await freePorts(2);
  const ports = { north, south };
  const pools = { north: new HttpPool(north, headers), south: new HttpPool(south, headers) };

  const serve = async (side: Side): Promise<ChildProcess> => {
    const witnesses = nodes.filter((_, i) => sideOf(i) === side).slice(0, 2);
    const args = ['--dir', directory, '--site', side, '--port', `${ports[side]}`, '--witness', ...witnesses];
    const child = sandbox.adopt(
      spawn(process.execPath, [PROGRAM, 'serve', ...args], { stdio: ['ignore', 'ignore', 'inherit'] }),
    );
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
      return SIDES.map((side) => children[side].pid);
    },
    pay: async (side, transfer) => {
      const send = () => pools[side].request('POST', '/transfers?wait_ms=30000', JSON.stringify(transfer));
      // The server may close an idle connection just as it is used. Repeating an id is safe.
      const { outcome } = JSON.parse(bodyOf(await send().catch(send))) as { readonly outcome: string };
      if (outcome === 'pending') throw new Error(`${transfer.id} is still pending`);
      return outcome === 'settled';
    },
    balances: async (side) => new Map((await report(side)).accounts.map((one) => [one.name, one.balance])),
    isCut: async () =>
      (await Promise.all(SIDES.map(report))).every(({ sites }, i) =>
        sites.every(({ name, frozen }) => frozen === (name !== SIDES[i])),
      ),
    restart: async (side) => {
      await stopProcess(children[side], 'SIGKILL');
      const startedAt = performance.now();
      children[side] = await serve(side);
      return { ms: performance.now() - startedAt, pid: children[side].pid };
    },
  };
}
