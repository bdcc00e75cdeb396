import { pickRandom } from '../../chaos/core/util/random.ts';
import { keyOf, replayed, World } from '../test/support/ledger-world.ts';
import { integerFromEnv, volume } from '../../chaos/test/support/volume.ts';
import { computeAccounts, computeAgeMs } from './balances.ts';
import type { Book } from './book.ts';
import { parseDeadlineMs, sum, type Transfer } from './schema.ts';

const NORTH = 0;
const NORTH_2 = 1;
const SOUTH = 2;
const SOUTH_2 = 3;

describe('connected sites', () => {
  it('let a payer spend the whole balance at one of them, and no more', () => {
    const world = new World();
    expect([world.pay(SOUTH, 200, 4_000), world.pay(NORTH, 1, 4_000)]).toEqual(['settled', 'no-funds']);
  });

  it('let a payee spend at one what another has just settled', () => {
    const world = new World();
    world.submit(NORTH, { ...world.transfer(NORTH, 100), from: 'bia', to: 'ana' });
    expect(world.pay(SOUTH, 300)).toBe('settled');
  });

  it('settle exactly one of two payments of the whole balance', () => {
    const world = new World();
    const sent = [NORTH, SOUTH].map((at) => [at, world.submit(at, world.transfer(at, 200)).id] as const);
    world.run(5_000);
    expect(sent.map(([at, id]) => world.outcomeAt(at, id))).toEqual(['settled', 'no-funds']);
  });

  it('leave the shares where they are after a hopeless payment', () => {
    const world = new World();
    expect(world.pay(NORTH, 201, 4_000)).toBe('no-funds');
    expect(world.process(SOUTH).book?.shares.get('ana')).toBe(100);
  });
});

it('pays from its share in a cut, and rejects more only once the other site is unreachable', () => {
  const world = new World();
  world.isCut = true;
  expect(world.pay(NORTH, 60)).toBe('settled');
  const { id } = world.submit(NORTH, world.transfer(NORTH, 60));
  world.run(2_000);
  expect(world.outcomeAt(NORTH, id)).toBeUndefined();
  world.run(2_000);
  expect(world.outcomeAt(NORTH, id)).toBe('funds-unreachable');
  expect([world.pay(NORTH, 141, 200), world.pay(SOUTH, 100, 200)]).toEqual(['funds-unreachable', 'settled']);
});

it("knows how old its view of another site's share is", () => {
  const world = new World();
  const getAgeAtSouth = () =>
    computeAgeMs([world.process(SOUTH).books.get('north') as Book], world.process(NORTH).book?.time ?? 0);
  expect(getAgeAtSouth()).toBeNull();
  world.pay(NORTH, 1, 10_000);
  world.isCut = true;
  world.pay(NORTH, 50);
  expect(getAgeAtSouth()).toBeGreaterThan(9_000);
  world.isCut = false;
  world.run(1_000);
  expect(getAgeAtSouth()).toBe(0);
});

it.each(['n1', 'n2', 'n3', 'n4', 'n5'])('pays at once at every process while %s is down', (witness) => {
  const world = new World();
  world.down.add(witness);
  expect([NORTH, NORTH_2, SOUTH, SOUTH_2].map((at) => world.pay(at, 1, 300))).toEqual(
    Array(4).fill('settled'),
  );
});

it('lets a payment expire that came while it had no quorum', () => {
  const world = new World();
  world.down.add('n1').add('n2');
  const { id } = world.submit(NORTH, world.transfer(NORTH, 1, 2));
  world.run(5_000);
  expect(world.process(NORTH).getStatus(world.now).status).toBe('paused');
  world.down.clear();
  world.run(1_000);
  expect(world.outcomeAt(NORTH, id)).toBe('expired');
});

it('finishes an entry whose process died before publishing it', () => {
  const world = new World();
  const { id } = world.submit(NORTH, world.transfer(NORTH, 1));
  for (let ms = 0; ms < 1_000 && world.outcomeAt(NORTH, id) === undefined; ms += 0.01) world.run(0.01);
  world.processes[NORTH] = world.process(SOUTH);
  world.run(100);
  expect(world.published.get('north')).toBeUndefined();
  world.run(5_000);
  expect(world.outcomeAt(NORTH_2, id)).toBe('settled');
});

it('does not start on a chain that lacks an entry, even if all later ones are gone too', () => {
  const world = new World();
  for (const amount of [50, 1, 1]) world.pay(NORTH, amount);
  world.published.delete('north');
  world.processes[NORTH_2] = world.process(SOUTH);
  world.restart(NORTH);
  world.run(5_000);
  expect(world.process(NORTH).hasStarted).toBe(false);
  expect(world.process(NORTH).getStatus(world.now)).toEqual({
    status: 'incomplete',
    reason: expect.stringContaining('Entry 1 of north'),
  });
});

it('forgets an id only after its deadline, and never decides it again', () => {
  const world = new World({ checkpointEvery: 1 });
  const first = world.submit(NORTH, world.transfer(NORTH, 1, 5));
  const payOften = (): unknown => Array.from({ length: 10 }, () => world.pay(NORTH, 1, 200));
  payOften();
  world.restart(NORTH);
  world.run(1_000);
  expect(world.outcomeAt(NORTH, first.id)).toBe('settled');
  world.run(60_000);
  payOften();
  world.restart(NORTH);
  world.run(1_000);
  world.submit(NORTH, first);
  world.run(1_000);
  const { book } = world.process(NORTH);
  expect([
    book?.findDecisionLocation(first.id),
    book?.isTransferIdUsed(first.id),
    book?.shares.get('ana'),
  ]).toEqual([undefined, true, 79]);
  expect(book?.entries).toHaveLength(10);
});

describe("the operator's orders", () => {
  it('open an account and issue money, which another site then spends', () => {
    const world = new World();
    for (const action of [
      { type: 'open-accounts', names: ['caio'] },
      { type: 'issue', account: 'caio', amount: 7 },
    ]) {
      world.order(NORTH, action);
      world.run(500);
    }
    const { id } = world.submit(SOUTH, { ...world.transfer(SOUTH, 7), from: 'caio' });
    world.run(2_000);
    expect(world.outcomeAt(SOUTH, id)).toBe('settled');
  });

  it('are carried out once', () => {
    const world = new World();
    for (const at of [NORTH, NORTH_2, NORTH]) {
      world.order(at, { type: 'issue', account: 'ana', amount: 7, number: 1 });
      world.run(at * 500);
    }
    expect(world.process(NORTH).book?.shares.get('ana')).toBe(107);
  });

  it('add a site, which pays with money from the others', () => {
    const world = new World();
    world.order(NORTH, {
      type: 'add-site',
      name: 'west',
      public_key: keyOf('west'),
      witnesses: ['n1', 'n3', 'n6'],
    });
    const west = world.processes.push(world.start('west')) - 1;
    world.run(1_000);
    expect(world.pay(west, 200, 4_000)).toBe('settled');
  });

  it('replace a witness and a key', () => {
    const world = new World();
    world.down.add('n1');
    world.order(NORTH, { type: 'configure', public_key: keyOf('new'), witnesses: ['n6', 'n2', 'n5'] });
    world.run(500);
    world.down.add('n2');
    expect(world.pay(NORTH_2, 1)).toBe('settled');
    expect(world.process(SOUTH).books.get('north')?.state).toMatchObject({
      key: keyOf('new'),
      head: { sequence: 2 },
    });
  });

  it('recover a site that has lost its witnesses, with its shares', () => {
    const world = new World();
    world.pay(NORTH, 30);
    world.down.add('n1').add('n2');
    for (const at of [NORTH, NORTH_2]) world.restart(at);
    world.run(1_000);
    const after = world.process(NORTH).book?.state.head.hash;
    world.order(NORTH, { type: 'recover', after, public_key: keyOf('new'), witnesses: ['n3', 'n4', 'n5'] });
    world.run(1_000);
    expect([world.pay(NORTH_2, 170, 4_000), world.pay(NORTH, 1, 4_000)]).toEqual(['settled', 'no-funds']);
  });
});

const FIRST_SEED = integerFromEnv('SEED', 1);
const SEEDS = Array.from({ length: volume(12, 400) }, (_, i) => FIRST_SEED + i);

it('keeps all money and gives each id one outcome, under any rivals, losses, kills, cuts and new witnesses', () => {
  const outcomes = new Set<string>();
  for (const seed of SEEDS) {
    // Three of four also survive one rolled-back disk.
    const hasFour = seed % 2 === 0;
    const four = { north: ['n1', 'n2', 'n6', 'n5'], south: ['n3', 'n4', 'n7', 'n5'] };
    const world = new World({ seed, checkpointEvery: 100, ...(hasFour && { witnesses: four }) });
    const sent = disturb(world, hasFour);
    [world.loss, world.isCut] = [0, false];
    world.down.clear();
    world.run(5_000);
    for (const [at, transfer] of sent) world.submit(at, transfer);
    world.run(30_000);

    const decided = [...world.chains.values()]
      .flat()
      .flatMap(({ operations, time }) =>
        operations.flatMap((one) => (one.type === 'transfer' ? { ...one, time } : [])),
      );
    const settled = decided.filter(({ outcome }) => outcome === 'settled');
    const ana = 200 + sum(settled.map(({ from, amount }) => (from === 'ana' ? -amount : amount)));
    expect({
      seed,
      ids: new Set(decided.map(({ id }) => id)).size,
      late: settled.filter(({ id, time }) => time > parseDeadlineMs(id)),
      open: sent.filter(([at, { id }]) => world.process(at).book?.isTransferIdUsed(id) !== true),
      balances: [replayed(world), ...world.processes.map(({ books }) => [...books.values()])].map((books) =>
        computeAccounts(books).map(({ balance, shares }) =>
          Math.min(...Object.values(shares)) < 0 ? NaN : balance,
        ),
      ),
    }).toEqual({ seed, ids: decided.length, late: [], open: [], balances: Array(5).fill([ana, 400 - ana]) });
    for (const { outcome } of decided) outcomes.add(outcome);
    if (world.processes.some(({ book }) => (book?.state.forgottenUntil ?? 0) > 0)) outcomes.add('archived');
  }
  expect([...outcomes].sort()).toEqual(['archived', 'expired', 'funds-unreachable', 'no-funds', 'settled']);
}, 300_000);

/** @returns all that was sent, with its process */
function disturb(world: World, mayRollBack: boolean): readonly (readonly [number, Transfer])[] {
  const { random } = world;
  const sent: [number, Transfer][] = [];
  const backup = new Map(world.registers);
  let rollbacks = Number(mayRollBack);
  const pay = (at: number): void => {
    const transfer = world.transfer(at, 1 + Math.floor(random() ** 3 * 250), Math.floor(random() * 8));
    sent.push([at, world.submit(at, random() < 0.5 ? transfer : { ...transfer, from: 'bia', to: 'ana' })]);
  };
  const actions: readonly ((at: number) => unknown)[] = [
    ...Array<typeof pay>(20).fill(pay),
    ...Array(4).fill(() =>
      sent.slice(-8).map(([at, transfer]) => random() < 0.3 && world.submit(at ^ 1, transfer)),
    ),
    (at) => world.restart(at),
    () => {
      world.isCut = random() < 0.4;
      return world.isCut;
    },
    () => {
      world.loss = pickRandom([0, 0.05, 0.3], random);
      return world.loss;
    },
    () => (random() < 0.5 ? world.down.clear() : world.down.add(`n${1 + Math.floor(random() * 7)}`)),
    (at) => {
      const { key = '', witnesses = [] } = world.process(at).book?.state ?? {};
      const next = [`x${Math.floor(random() * 1e9)}`, ...witnesses.slice(0, -1)];
      if (random() < 0.3) world.order(at, { type: 'configure', public_key: key, witnesses: next });
    },
    () => {
      const names = [...world.registers.keys()].filter((name) => name.endsWith('n5'));
      for (const name of random() < 0.3 && rollbacks-- > 0 ? names : []) {
        const old = backup.get(name);
        if (old === undefined) world.registers.delete(name);
        else world.registers.set(name, old);
      }
    },
  ];
  for (let step = 0; step < 400; step += 1) {
    pickRandom(actions, random)(Math.floor(random() * 4));
    world.run(random() ** 2 * 200);
  }
  return sent;
}
