/** How long a partition lasts on three simulated nodes, depending on the pace of the clients. */
import { FAULT_EVENT } from 'aethel-chaos/plugin';
import { LATTICE } from '../plugin/target.ts';
import { runSimulated } from './support/simulated-run.ts';

it('prolongs a partition until enough writes have crossed it, but not beyond three seconds', async () => {
  const withFastClients = await measurePartitionMs({ plannedMs: 1_500, writeEveryMs: 200 });
  const withSlowClients = await measurePartitionMs({ plannedMs: 1_500, writeEveryMs: 2_000 });

  expect(withFastClients).toBeLessThan(2_000);
  expect(Math.abs(withSlowClients - 3_000)).toBeLessThan(200);
});

it('does not prolong a partition that is planned to be shorter than a failover', async () => {
  expect(await measurePartitionMs({ plannedMs: 300, writeEveryMs: 2_000 })).toBeLessThan(500);
});

/** Returns the partition's duration in virtual time. */
async function measurePartitionMs(options: Record<'plannedMs' | 'writeEveryMs', number>): Promise<number> {
  const clients = { facts: { writeEveryMs: options.writeEveryMs, readEveryMs: 40 } };
  const steps = [{ isolate: 'first', ports: ['p2p'], after: '0ms', for: `${options.plannedMs}ms` }];

  const timesByPhase = new Map<string, number>();
  await runSimulated(LATTICE, JSON.stringify({ name: 'cut', clients, steps }), (op) => {
    if (FAULT_EVENT.is(op)) timesByPhase.set(op.value.phase, op.time);
  });
  return (timesByPhase.get('lifting') ?? NaN) - (timesByPhase.get('begun') ?? NaN);
}
