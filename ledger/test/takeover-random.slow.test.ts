/**
 * The takeover of a lost site after random events: payments, stalled votes, restarts, partitions and killed commands.
 * ./takeover-races.slow.test.ts has the orders of events that somebody has thought of, and this test draws others.
 *
 * `ROUNDS=500 npm test -- takeover-random` tries more plans. A failure prints its plan, and the seed for `SEED=`.
 */
import * as fc from 'fast-check';
import { integerFromEnv } from '../../chaos/test/support/volume.ts';
import type { LedgerProcess, Write } from './support/memory-ledger.ts';
import {
  ALL_NODES,
  expectSoundAfterRestart,
  LOST_NODES,
  NEVER,
  NORTH_NODES,
  SOUTH_NODES,
  SPARE_NODES,
  startTwoSites,
  SURVIVING_NODES,
  waitForStatus,
} from './support/two-sites.ts';
import { runInVirtualTime, sleep } from './support/virtual-time.ts';

const ROUNDS = integerFromEnv('ROUNDS', 100);
const SEED = integerFromEnv('SEED', 1);
const TIMEOUT_PER_ROUND_MS = 30_000;

/** The groups of nodes that reach each other. The north's data centre has n1 and n2, and n5 is the shared witness. */
const NETWORKS = {
  healed: [ALL_NODES],
  'north is cut off': [LOST_NODES, SURVIVING_NODES],
  'shared witness is cut off': [
    [...LOST_NODES, 'n3', 'n4'],
    ['n5', ...SPARE_NODES],
  ],
  'south is cut off': [NORTH_NODES, ['n3', 'n4', ...SPARE_NODES]],
};

/** Each site starts with about 1,000 centavos of the payer, so the large amounts move money between the sites. */
const payment = fc.record({
  type: fc.constant('pay'),
  site: fc.constantFrom('north', 'south'),
  amount: fc.constantFrom(77, 600, 1_200, 1_500),
});
const event = fc.oneof(
  { weight: 2, arbitrary: payment },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('pay until checkpoint') }) },
  fc.record({ type: fc.constant('restart north') }),
  fc.record({ type: fc.constant('wait'), durationMs: fc.constantFrom(20, 300, 3_000) }),
);
const networkChange = fc.record({
  type: fc.constant('change network'),
  network: fc.constantFrom(...(Object.keys(NETWORKS) as (keyof typeof NETWORKS)[])),
});
const cutOfNorth = fc.constant({ type: 'change network', network: 'north is cut off' } as const);

const plans = fc.record({
  entriesPerCheckpoint: fc.constantFrom(3, 5, 8),
  /**
   * Only one witness receives the north's vote for this payment, and the north then restarts. If that witness is the
   * shared one and out of reach, the north decides another entry instead. That is the hardest case, so it is frequent.
   */
  stalledVote: fc.option(fc.record({ witness: fc.constantFrom('n5', 'n5', 'n5', 'n1'), payment }), {
    freq: 8,
  }),
  networkAtRestart: fc.oneof(cutOfNorth, cutOfNorth, networkChange),
  eventsBeforeLoss: fc.array(fc.oneof(event, event, event, networkChange), { maxLength: 3 }),
  eventsWhileCutOff: fc.array(event, { minLength: 1, maxLength: 4 }),
  newWitnesses: fc.constantFrom(SOUTH_NODES, SPARE_NODES, ['n5', 'n6', 'n7']),
  killedCommands: fc.array(
    fc.record({
      /** The command is killed before this write, or else after its last write. */
      writeNumber: fc.integer({ min: 1, max: 20 }),
      eventsAfterwards: fc.array(event, { maxLength: 3 }),
      doesNorthReturn: fc.boolean(),
    }),
    { minLength: 1, maxLength: 2 },
  ),
});

type Plan = typeof plans extends fc.Arbitrary<infer Value> ? Value : never;
type PlannedEvent = Plan['eventsBeforeLoss'][number];
type TwoSites = Awaited<ReturnType<typeof startTwoSites>>;

it(
  'completes a takeover, and neither creates nor destroys money, after random events',
  async () => {
    const property = fc.asyncProperty(plans, (plan) => runInVirtualTime(() => runPlan(plan)));
    // A failed plan takes up to a minute of virtual time, so shrinking would exceed the test's time limit.
    await fc.assert(property, { numRuns: ROUNDS, seed: SEED, endOnFailure: true });
  },
  ROUNDS * TIMEOUT_PER_ROUND_MS,
);

async function runPlan(plan: Plan): Promise<void> {
  let onlyReachedWitness: string | null = null;
  const stallVote = ({ isVote, node }: Write) => {
    const isStalled = isVote && onlyReachedWitness !== null && node !== onlyReachedWitness;
    return isStalled ? NEVER : undefined;
  };
  const sites = await startTwoSites(stallVote, plan.entriesPerCheckpoint);
  const { ledger, south } = sites;

  if (plan.stalledVote !== null) {
    onlyReachedWitness = plan.stalledVote.witness;
    await applyEvents(sites, [plan.stalledVote.payment]);
    await sleep(1_000);
    sites.north.kill();
    await applyEvents(sites, [plan.networkAtRestart, { type: 'restart north' }]);
  }
  await applyEvents(sites, plan.eventsBeforeLoss);
  ledger.lattice.partition(...NETWORKS['north is cut off']);
  await applyEvents(sites, plan.eventsWhileCutOff);

  // The north may have returned before a killed command has fenced it off, and the operator takes it over anyway.
  const command = { nodes: plan.newWitnesses, ignore: ['running-witnesses'] } as const;
  for (const { writeNumber, eventsAfterwards, doesNorthReturn } of plan.killedCommands) {
    const process = await sites.takeOver({ ...command, beforeWrite: killAtWrite(writeNumber) });
    process.kill();
    await applyEvents(sites, eventsAfterwards);
    if (doesNorthReturn) ledger.lattice.heal();
  }

  const successor = await sites.takeOver(command);
  ledger.lattice.heal();
  await waitForStatus(sites.north, 'fenced');

  expect(await successor.pay(1)).toBe('settled');
  await expectSoundAfterRestart(ledger, [successor, south], ['north', 'south', 'successor']);
}

/** Applies the events in turn. A payment may never get a response, so only its start is awaited. */
async function applyEvents(sites: TwoSites, events: readonly PlannedEvent[]): Promise<void> {
  for (const plannedEvent of events) {
    switch (plannedEvent.type) {
      case 'pay':
        void sites[plannedEvent.site].pay(plannedEvent.amount, { to: 'caio' });
        await sleep(300);
        break;
      case 'pay until checkpoint':
        for (let i = 0; i < 4; i += 1) await Promise.race([sites.north.pay(1), sleep(500)]);
        await sleep(1_000);
        break;
      case 'restart north':
        sites.north.kill();
        sites.north = sites.ledger.serve({ site: 'north', nodes: NORTH_NODES });
        await sleep(1_000);
        break;
      case 'wait':
        await sleep(plannedEvent.durationMs);
        break;
      case 'change network':
        sites.ledger.lattice.partition(...NETWORKS[plannedEvent.network]);
        break;
    }
  }
}

function killAtWrite(writeNumber: number) {
  let writeCount = 0;
  return (_write: Write, command: LedgerProcess): void => {
    writeCount += 1;
    if (writeCount === writeNumber) command.kill();
  };
}
