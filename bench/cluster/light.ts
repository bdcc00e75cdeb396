/**
 * The light load: 50 writes a second, spread over all five servers, whether or not they answer. Few writes share a
 * batch at this rate, so it shows what one write costs on each lung. Each cluster is new, and runs alone.
 *
 * Linux shares the processor between sessions first. So each server and each busy loop has a session of its own, and
 * competes as a separate service would.
 */
import { spawnBusy } from '../../gate/cluster/processes/busy.ts';
import type { Build } from '../nodes.ts';
import { withSandbox, type Sandbox } from '../sandbox.ts';
import type { Context, Row } from '../suite.ts';
import { startAethel } from './aethel.ts';
import { SERVERS, type Contender } from './contender.ts';
import { startEtcd } from './etcd.ts';
import { cpuOf, newKey, openLoop, readableMs, untilConverged } from './load.ts';
import { rowOf } from './metrics.ts';

const WRITE_EVERY_MS = 20;
/** Four times the rate, so that V8 compiles sooner. */
const WARM_WRITE_EVERY_MS = 5;
const WARM_MS = 8_000;
const CPU_MS = 10_000;
const READABLE_MS = 4_000;
const BUSY_MS = 10_000;
const BUSY_LOOPS = 6;
/** The sandbox ends the loops long before this. */
const BUSY_LIMIT_MS = 120_000;
const OWN_SESSION = { detached: true };

interface Cost {
  readonly cores: number;
  readonly readableMs: number;
  readonly busyReadableMs: number;
}

export async function light(build: Build, hasEtcd: boolean, context: Context): Promise<readonly Row[]> {
  const costOf = (name: string, start: (sandbox: Sandbox) => Promise<Contender>): Promise<Cost> => {
    context.progress(`light load, ${name}`);
    return withSandbox(context.signal, async (sandbox) => measure(await start(sandbox), sandbox));
  };
  const ours = (lung: 'P2P' | 'HTTP'): Promise<Cost> =>
    costOf(lung, async (sandbox) => (await startAethel(build, sandbox, { ...OWN_SESSION, lung }))[0]);
  const lungs = { P2P: await ours('P2P'), HTTP: await ours('HTTP') };
  const etcd = hasEtcd ? await costOf('etcd', (sandbox) => startEtcd(sandbox, OWN_SESSION)) : null;
  const rows = Object.entries(lungs).flatMap(([lung, cost]) => {
    const row = (key: keyof Cost, name: string, unit: string): Row =>
      rowOf({ name, unit }, cost[key], etcd && { name: 'etcd', value: etcd[key] });
    return [
      row('cores', `50 writes/s over ${lung}: processor time of all five`, 'cores'),
      row('readableMs', '… sent → readable on all five, p50', 'ms'),
      row('busyReadableMs', '… the same beside six busy loops', 'ms'),
    ];
  });
  const value = lungs.HTTP.cores / lungs.P2P.cores;
  return [...rows, { name: '50 writes/s: processor time over HTTP / over P2P', unit: '×', value }];
}

/** Processor time is measured without readers, because their polls would count. */
async function measure(contender: Contender, sandbox: Sandbox): Promise<Cost> {
  const serverOf = (count: number): number => count % SERVERS;
  const write = async (everyMs: number, ms: number): Promise<void> => {
    await openLoop((count) => contender.put(serverOf(count), newKey()), everyMs, ms);
    await untilConverged(contender);
  };
  try {
    await write(WARM_WRITE_EVERY_MS, WARM_MS);
    const cpuBefore = cpuOf(contender);
    await write(WRITE_EVERY_MS, CPU_MS);
    // Work that a cluster puts off until after the last write counts too.
    const cores = (cpuOf(contender) - cpuBefore) / CPU_MS;
    const quietMs = await readableMs(contender, serverOf, WRITE_EVERY_MS, READABLE_MS);
    for (let i = 0; i < BUSY_LOOPS; i += 1) sandbox.adopt(spawnBusy(BUSY_LIMIT_MS, OWN_SESSION));
    const busyReadableMs = await readableMs(contender, serverOf, WRITE_EVERY_MS, BUSY_MS);
    return { cores, readableMs: quietMs, busyReadableMs };
  } finally {
    contender.close();
  }
}
