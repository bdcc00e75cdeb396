/** A ledger of two sites on nodes in memory, with which the tests of a takeover begin, and the checks at their end. */
import { newDirectory } from '../../../chaos/test/support/directory.ts';
import { computeAccounts } from '../../core/balances.ts';
import { sum } from '../../core/schema.ts';
import type { LedgerProcess, TakeoverCommand, Write } from './memory-ledger.ts';
import { waitFor } from './virtual-time.ts';

export const { MemoryLedger } = await import('./memory-ledger.ts');
export type Ledger = InstanceType<typeof MemoryLedger>;

/** The data centre of the north has n1 and n2. Both sites share the witness n5. */
export const NORTH_NODES = ['n1', 'n2', 'n5'];
export const SOUTH_NODES = ['n3', 'n4', 'n5'];
export const SPARE_NODES = ['n6', 'n7', 'n8'];
export const LOST_NODES = ['n1', 'n2'];
export const SURVIVING_NODES = [...SOUTH_NODES, ...SPARE_NODES];
export const ALL_NODES = [...LOST_NODES, ...SURVIVING_NODES];
/** The command takes over the north on the south's nodes, unless a test says otherwise. */
export const SUCCESSOR = { site: 'north', directory: 'successor', nodes: SOUTH_NODES };
export const NEVER = new Promise<never>(() => {});

/** Starts the north and the south. The north's chain has four payments of 1 centavo, and a checkpoint after three. */
export async function startTwoSites(
  beforeWriteOfNorth: (write: Write) => unknown = () => {},
  entriesPerCheckpoint?: number,
) {
  const witnessesBySite = { north: NORTH_NODES, south: SOUTH_NODES };
  const ledger = new MemoryLedger(newDirectory(), ALL_NODES, witnessesBySite, entriesPerCheckpoint);
  const [north, south] = await Promise.all([
    startServing(ledger, { site: 'north', nodes: NORTH_NODES, beforeWrite: beforeWriteOfNorth }),
    startServing(ledger, { site: 'south', nodes: SOUTH_NODES }),
  ]);
  await payCentavos(north, 4);
  await waitFor(() => expect(south.getState('north').head.sequence).toBe(4));

  const takeOver = (options: Partial<TakeoverCommand> = {}) =>
    ledger.takeOver({ ...SUCCESSOR, otherSites: [south], ...options });
  return { ledger, north, south, takeOver };
}

export async function startServing(
  ledger: Ledger,
  options: Parameters<Ledger['serve']>[0],
): Promise<LedgerProcess> {
  const process = ledger.serve(options);
  await waitForStatus(process, 'serving');
  return process;
}

/** Each payment gets an entry of its own. Its deadline is short, so that the site may soon remove the entry. */
export async function payCentavos(process: LedgerProcess, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) expect(await process.pay(1, { deadlineSeconds: 3 })).toBe('settled');
}

export function waitForStatus(process: LedgerProcess, status: LedgerProcess['status']): Promise<void> {
  return waitFor(() => expect(process.service.status).toMatchObject({ status }));
}

/**
 * Checks that all sites serve and follow the same chains, that no money has appeared or vanished, and that an audit
 * finds the same balances.
 *
 * @param processes One process of each site.
 * @param archives The names of the directories whose archives the audit gets.
 */
export async function expectSound(
  ledger: Ledger,
  processes: readonly LedgerProcess[],
  archives: readonly string[],
) {
  await waitFor(() => {
    const states = processes.map((process) => process.getState());
    for (const process of processes) {
      expect(process.service.status).toEqual({ status: 'serving' });
      expect(states.map(({ site }) => process.getState(site))).toEqual(states);
    }
  });

  const { violations, outdated, accounts } = ledger.audit(processes, archives);
  expect({ violations, outdated }).toEqual({ violations: [], outdated: [] });
  expect(accounts).toEqual(computeAccounts(processes.map((process) => process.getBook())));
  expect(sum(accounts.map(({ balance }) => balance))).toBe(2_000);
}

/** Checks the same as `expectSound`, and again after a restart, when the processes know only what the nodes have. */
export async function expectSoundAfterRestart(
  ledger: Ledger,
  processes: readonly LedgerProcess[],
  archives: readonly string[],
): Promise<void> {
  await expectSound(ledger, processes, archives);
  const keys = processes.map((process) => process.getState().key);

  for (const process of processes) process.kill();
  const restarted = processes.map(({ options: { site, directory = site, nodes } }) =>
    ledger.serve({ site, directory, nodes }),
  );

  await expectSound(ledger, restarted, archives);
  expect(restarted.map((process) => process.getState().key)).toEqual(keys);
}
