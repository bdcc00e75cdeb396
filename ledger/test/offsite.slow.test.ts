/**
 * A receipt that does not say "on this site only" survives the destruction of its site. The tests run in virtual time,
 * on nodes in memory that replicate a write no further than it demands.
 *
 * `ROUNDS=500 npm test -- ledger/test/offsite` tries more random plans. A failure prints the seed for `SEED=`.
 */
import * as fc from 'fast-check';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { integerFromEnv } from '../../chaos/test/support/volume.ts';
import { verifyReceiptsInText } from '../receipt-files.ts';
import type { ApiResponse, LedgerProcess, Write } from './support/memory-ledger.ts';
import {
  ALL_NODES,
  LOST_NODES,
  MemoryLedger,
  NEVER,
  NORTH_NODES,
  payCentavos,
  SPARE_NODES,
  startServing,
  startTwoSites,
  SURVIVING_NODES,
} from './support/two-sites.ts';
import { itInVirtualTime, runInVirtualTime, sleep, waitFor } from './support/virtual-time.ts';

type TwoSites = Awaited<ReturnType<typeof startTwoSites>>;

const ROUNDS = integerFromEnv('ROUNDS', 30);
const SEED = integerFromEnv('SEED', 1);
const TIMEOUT_PER_ROUND_MS = 30_000;
const SAFE = { outcome: 'settled', site_only: false };
const SITE_ONLY = { outcome: 'settled', site_only: true };

/** The nodes n6 to n8 are no witnesses. They come before the nodes outside, so that they get the first copies. */
const NETWORKS = {
  connected: [[...LOST_NODES, ...SPARE_NODES, 'n3', 'n4', 'n5']],
  'only the shared witness': [NORTH_NODES, ['n3', 'n4', ...SPARE_NODES]],
  'only the other site': [[...LOST_NODES, ...SPARE_NODES, 'n3', 'n4']],
  'cut off': [LOST_NODES, SURVIVING_NODES],
};
type Network = keyof typeof NETWORKS;
const CONNECTED_NETWORKS = ['connected', 'only the shared witness', 'only the other site'] as const;

for (const network of CONNECTED_NETWORKS) {
  describe(`a site whose network is "${network}"`, () => {
    itInVirtualTime('loses no payment if it is destroyed as it responds', async () => {
      const sites = await startLagging();
      connect(sites, network);

      const responses = [await pay(sites.north), await pay(sites.north), await pay(sites.north)];

      expect(responses).toMatchObject([SAFE, SAFE, SAFE]);
      expect(await destroyAndListLost(sites, responses)).toEqual([]);
    });

    itInVirtualTime('saves what it has paid in a long cut, including a checkpoint', async () => {
      const sites = await startLagging();
      connect(sites, 'cut off');
      // The gap is so wide that a reader finds the later entries only through the checkpoint's name.
      await payUntilForgotten(sites.north, 14);
      const duringCut = await pay(sites.north);
      expect(duringCut).toMatchObject(SITE_ONLY);

      connect(sites, network);
      await waitFor(async () =>
        expect(await sites.north.request(`/transfers/${duringCut.id}`)).toMatchObject(SAFE),
      );

      expect(await destroyAndListLost(sites, [duringCut])).toEqual([]);
    });
  });
}

describe('a site that is cut off', () => {
  itInVirtualTime('waits once, briefly, and then marks its receipts', async () => {
    const sites = await startLagging();
    connect(sites, 'cut off');

    const startedAt = performance.now();
    const first = await pay(sites.north);
    const firstEndedAt = performance.now();
    const rejection = await pay(sites.north, { from: 'caio', deadlineSeconds: -2 });

    expect([first, rejection]).toMatchObject([SITE_ONLY, { outcome: 'rejected', site_only: true }]);
    expect(firstEndedAt - startedAt).toBeLessThan(1_000);
    expect(performance.now() - firstEndedAt).toBeLessThan(100);
    expect(await destroyAndListLost(sites, [first])).toEqual([first.id]);
  });

  itInVirtualTime('signs the mark, so that nobody can remove or deny it', async () => {
    const sites = await startLagging();
    const safe = await pay(sites.north);
    connect(sites, 'cut off');
    const marked = await pay(sites.north);

    const verify = (document: object) => [
      ...verifyReceiptsInText(JSON.stringify(document), sites.ledger.signer),
    ];
    expect([safe, marked].flatMap(verify)).toMatchObject([{ isSiteOnly: false }, { isSiteOnly: true }]);
    const forgeries = [
      { ...marked.receipt, site_only: undefined },
      { ...marked, site_only: false },
    ];
    expect(forgeries.flatMap(verify)).toEqual([null, null]);
  });

  itInVirtualTime('marks the receipts of its other process too', async () => {
    const sites = await startLagging();
    const other = await startServing(sites.ledger, { site: 'north', nodes: ['n2', 'n1', 'n5'] });
    connect(sites, 'cut off');
    const { id = '' } = await pay(sites.north);

    await waitFor(async () => expect(await other.request(`/transfers/${id}`)).toMatchObject(SITE_ONLY));
  });

  const RETURNS = [
    ['connected', undefined],
    ['connected', SPARE_NODES],
    ['only the other site', undefined],
  ] as const;
  for (const [network, nodes] of RETURNS) {
    const place = nodes === undefined ? "the south's" : 'other';
    itInVirtualTime(
      `keeps the mark if it returns to "${network}" after a takeover on ${place} nodes`,
      async () => {
        const sites = await startTwoSites();
        connect(sites, 'cut off');
        const { id = '' } = await pay(sites.north);
        await sites.takeOver(nodes === undefined ? {} : { nodes });

        // The old site's own nodes do not receive the takeover, whereas its entries get out.
        sites.ledger.lattice.setLagging(true);
        connect(sites, network);
        for (let i = 0; i < 40; i += 1) {
          expect(await sites.north.request(`/transfers/${id}`)).not.toMatchObject(SAFE);
          await sleep(50);
        }
      },
    );
  }
});

itInVirtualTime(
  'keeps a payment that only a vote has brought outside, when a later vote replaces that vote',
  async () => {
    let isRingBlocked = false;
    const blockRing = ({ node, key }: Write) =>
      isRingBlocked && node === 'n5' && key.includes('/ring/') ? NEVER : undefined;
    const sites = await startLagging(blockRing);
    connect(sites, 'only the shared witness');
    await sleep(1_000);
    isRingBlocked = true;

    const first = await pay(sites.north);
    void pay(sites.north);
    await sleep(200);

    expect(first).toMatchObject(SAFE);
    expect(await destroyAndListLost(sites, [first])).toEqual([]);
  },
);

itInVirtualTime(
  'uses the other site if the shared witness is full, and goes on paying if that is full too',
  async () => {
    const { ledger, north } = await startLagging();
    ledger.lattice.fullNodes = ['n5'];
    expect([await pay(north), await pay(north)]).toMatchObject([SAFE, SAFE]);

    ledger.lattice.fullNodes = ['n3', 'n4', 'n5'];
    expect(await pay(north)).toMatchObject(SITE_ONLY);
    expect(north.service.isCutOff).toBe(true);
  },
);

itInVirtualTime(
  'counts only the shared witness as outside once both sites run on the same nodes',
  async () => {
    const sites = await startTwoSites();
    sites.north.kill();
    sites.ledger.lattice.partition(SURVIVING_NODES);
    const successor = await sites.takeOver();
    expect([await pay(successor), await pay(sites.south)]).toMatchObject([SAFE, SAFE]);

    sites.ledger.lattice.partition(['n3', 'n4']);

    expect([await pay(successor), await pay(sites.south)]).toMatchObject([SITE_ONLY, SITE_ONLY]);
  },
);

itInVirtualTime('refuses a takeover while a node outside is down, which may have the only copy', async () => {
  const sites = await startLagging();
  connect(sites, 'only the shared witness');
  const response = await pay(sites.north);
  sites.north.kill();
  sites.ledger.lattice.partition(['n3', 'n4', 'n6']);
  sites.ledger.lattice.setLagging(false);

  await expect(sites.takeOver({ nodes: ['n3', 'n4', 'n6'] })).rejects.toThrow('out of reach: n5');

  expect(await destroyAndListLost(sites, [response])).toEqual([]);
});

itInVirtualTime('marks every receipt of a ledger with a single site', async () => {
  const ledger = new MemoryLedger(newDirectory(), ALL_NODES, { north: NORTH_NODES });

  expect(await pay(await startServing(ledger, { site: 'north', nodes: NORTH_NODES }))).toMatchObject(
    SITE_ONLY,
  );
});

itInVirtualTime(
  'does not write its whole chain again after a restart without the shared witness',
  async () => {
    const sites = await startTwoSites(undefined, 100);
    await payCentavos(sites.north, 30);
    await sleep(3_500);
    connect(sites, 'only the other site');
    sites.north.kill();

    const writtenKeys = new Set<string>();
    const beforeWrite = ({ key }: Write) => key.includes('/ring/') && writtenKeys.add(key);
    const restarted = await startServing(sites.ledger, { site: 'north', nodes: NORTH_NODES, beforeWrite });

    expect(await pay(restarted)).toMatchObject(SAFE);
    expect(writtenKeys.size).toBeLessThanOrEqual(2);
  },
);

it(
  'loses only marked payments after random cuts and restarts, whenever the site is destroyed',
  async () => {
    const step = fc.oneof(
      { weight: 5, arbitrary: fc.record({ payAt: fc.constantFrom(0, 0, 0, 1) }) },
      fc.record({ restart: fc.constantFrom(0, 1) }),
      fc.record({ network: fc.constantFrom<Network>(...CONNECTED_NETWORKS, 'cut off') }),
    );
    const pauseMs = fc.oneof(fc.integer({ min: 0, max: 80 }), fc.constantFrom(300, 1_000));
    const plans = fc.array(fc.tuple(step, pauseMs), { minLength: 5, maxLength: 25, size: 'max' });
    let safeCount = 0;

    const property = fc.asyncProperty(plans, (plan) =>
      runInVirtualTime(async () => {
        const sites = await startLagging();
        const serve = (index: number) =>
          sites.ledger.serve({ site: 'north', nodes: index === 0 ? NORTH_NODES : ['n2', 'n1', 'n5'] });
        const processes = [sites.north, serve(1)];
        const responses: ApiResponse[] = [];

        for (const [action, waitMs] of plan) {
          if ('network' in action) connect(sites, action.network);
          if ('payAt' in action)
            void pay(processes[action.payAt] ?? sites.north).then((response) => responses.push(response));
          if ('restart' in action) {
            processes[action.restart]?.kill();
            processes[action.restart] = serve(action.restart);
          }
          await sleep(waitMs);
        }

        for (const process of processes) process.kill();
        const safeResponses = responses.filter((response) => response.site_only === false);
        safeCount += safeResponses.length;
        expect(await destroyAndListLost(sites, safeResponses)).toEqual([]);
      }),
    );
    await fc.assert(property, { numRuns: ROUNDS, seed: SEED, endOnFailure: true });
    expect(safeCount).toBeGreaterThan(ROUNDS);
  },
  ROUNDS * TIMEOUT_PER_ROUND_MS,
);

async function startLagging(beforeWriteOfNorth?: (write: Write) => unknown): Promise<TwoSites> {
  const sites = await startTwoSites(beforeWriteOfNorth);
  sites.ledger.lattice.setLagging(true);
  connect(sites, 'connected');
  return sites;
}

function connect({ ledger }: TwoSites, network: Network): void {
  ledger.lattice.partition(...NETWORKS[network]);
}

function pay(process: LedgerProcess, { from = 'ana', deadlineSeconds = 50 } = {}): Promise<ApiResponse> {
  const deadline = Math.ceil(Date.now() / 1_000) + deadlineSeconds;
  const id = `${process.options.site}.${deadline}.${crypto.randomUUID()}`;
  return process.request('/transfers', { id, from, to: 'bia', amount: 1 });
}

/** Pays until the process has forgotten this entry, and has had the time to remove it from its nodes. */
async function payUntilForgotten(process: LedgerProcess, sequence: number): Promise<void> {
  while (process.getBook().findEntry(sequence) !== undefined || process.getState().head.sequence < sequence) {
    await payCentavos(process, 1);
    await sleep(250);
  }
  await sleep(4_000);
}

/**
 * Destroys the north with everything but the witnesses outside, and takes it over without an archive.
 *
 * @returns The ids of the responses that the new site does not know.
 */
async function destroyAndListLost(
  sites: TwoSites,
  responses: readonly ApiResponse[],
): Promise<readonly string[]> {
  const { ledger, north, takeOver } = sites;
  north.kill();
  ledger.lattice.partition(['n3', 'n4', 'n5']);
  ledger.lattice.setLagging(false);

  const successor = await takeOver();
  const ids = responses.map(({ id = '' }) => id);
  return ids.filter((id) => successor.getBook().findDecisionLocation(id) === undefined);
}
