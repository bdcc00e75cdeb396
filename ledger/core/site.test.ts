import assert from 'node:assert/strict';
import fc from 'fast-check';
import { volume } from '../../test/support/volume.ts';
import { Books } from './books.ts';
import { sum } from './schema.ts';
import type { Entry, EntryBody, Transfer } from './schema.ts';
import { SILENT_READS_MAX, Site, type Input } from './site.ts';

describe('connected sites', () => {
  it('let a payer spend the whole balance at one of them, and no more', () => {
    const world = new World(['north', 'south', 'west']);
    expect(world.pay('south.1', 300)).toBe('settled');
    expect(world.pay('north.1', 1)).toBe('no-funds');
  });

  it('let a payee spend at one what another has just settled', () => {
    const world = new World();
    world.submit('north', { id: 'north.1', from: 'bia', to: 'ana', amount: 100 });
    world.work('north');
    world.submit('south', transfer('south.1', 300));
    world.work('south');
    world.run();
    expect(world.outcomeAt('south', 'south.1')).toBe('settled');
  });

  it('settle exactly one of two payments of the whole balance', () => {
    const world = new World();
    for (const site of ['north', 'south']) world.submit(site, transfer(`${site}.1`, 200));
    for (const site of ['north', 'south']) world.work(site);
    world.run();
    expect(['north.1', 'south.1'].map((id) => world.outcomeAt('south', id))).toEqual(['settled', 'no-funds']);
  });

  it('leave the shares where they are after a hopeless payment', () => {
    const world = new World();
    expect(world.pay('north.1', 201)).toBe('no-funds');
    expect(world.site('north').replica.books.shareOf('south', 'ana')).toBe(100);
  });

  it('decide an id at the site that it names, wherever it is sent', () => {
    const world = new World();
    expect(world.pay('north.1', 60, 'south')).toBe('settled');
    expect(world.site('south').replica.books.shareOf('north', 'ana')).toBe(40);
  });
});

describe('a site that is cut off', () => {
  it('pays from its share, and rejects more only once the other site is unreachable', () => {
    const world = new World();
    world.isCut = true;
    expect(world.pay('north.1', 60)).toBe('settled');
    expect(world.pay('north.2', 60)).toBeUndefined();
    world.run(SILENT_READS_MAX);
    expect(world.outcomeAt('north', 'north.2')).toBe('funds-unreachable');
    expect(world.pay('north.3', 141)).toBe('no-funds');
    expect(world.pay('south.1', 100)).toBe('settled');
  });

  it('keeps an id of the other site pending until the heal', () => {
    const world = new World();
    world.isCut = true;
    world.run(2 * SILENT_READS_MAX);
    expect(world.pay('south.1', 10, 'north')).toBeUndefined();
    world.isCut = false;
    world.run();
    expect(world.outcomeAt('north', 'south.1')).toBe('settled');
  });
});

describe('rival entries', () => {
  const rival = (world: World, amount: number): Entry =>
    world.entryOf({
      site: 'north',
      sequence: 1,
      previous: 'genesis',
      operations: [{ type: 'transfer', outcome: 'settled', ...transfer('north.1', amount) }],
    });

  it('stop their site until a successor names one, which then counts everywhere', () => {
    const world = new World();
    const [loser, winner] = [rival(world, 1), rival(world, 2)];
    world.chain('north').push([loser, winner]);
    expect(world.pay('north.2', 5)).toBeUndefined();
    expect([world.site('north').isForked, world.outcomeAt('south', 'north.1')]).toEqual([true, undefined]);
    world
      .chain('north')
      .push([world.entryOf({ site: 'north', sequence: 2, previous: winner.hash, operations: [] })]);
    world.run();
    expect(world.site('south').replica.books.shareOf('north', 'ana')).toBe(93);
  });

  it('freeze their site for the others if both have a successor', () => {
    const world = new World();
    const rivals = [rival(world, 1), rival(world, 2)];
    const successors = rivals.map(({ hash }) =>
      world.entryOf({ site: 'north', sequence: 2, previous: hash, operations: [] }),
    );
    world.chain('north').push(rivals, successors);
    expect(world.pay('south.1', 150)).toBe('funds-unreachable');
    expect(world.site('south').replica.violations.get('north')).toMatchObject({ kind: 'fork', sequence: 1 });
  });
});

it.each([
  [
    'credits what nobody has granted',
    [{ type: 'credit', peer: 'north', number: 1, account: 'ana', amount: 9 }],
    true,
  ],
  ['continues from an entry that nobody has seen', [], false],
] as const)('does not wait for a site that %s', (_what, operations, isLinked) => {
  const world = new World();
  const first = world.entryOf({
    site: 'south',
    sequence: 1,
    previous: 'genesis',
    operations: [...operations],
  });
  const previous = isLinked ? first.hash : 'another';
  world
    .chain('south')
    .push([first], [world.entryOf({ site: 'south', sequence: 2, previous, operations: [] })]);
  world.processes.pop();
  world.run(SILENT_READS_MAX);
  expect(world.pay('north.1', 150)).toBe('funds-unreachable');
});

it('keeps all money and decides every id once, in any order of payments, cuts, clones and restarts', () => {
  const sites = ['north', 'south', 'west'];
  const site = fc.constantFrom(...sites);
  const step = fc.oneof(
    {
      weight: 4,
      arbitrary: fc.record({
        at: site,
        home: site,
        n: fc.nat(6),
        amount: fc.integer({ min: 1, max: 350 }),
        isBack: fc.boolean(),
      }),
    },
    { weight: 8, arbitrary: fc.record({ process: fc.nat(5), reads: fc.boolean() }) },
    fc.record({ isCut: fc.boolean() }),
    fc.record({ clone: site }),
  );
  fc.assert(
    fc.property(fc.array(step, { size: 'large' }), (steps) => {
      const world = new World(sites);
      const sent: Transfer[] = [];
      for (const one of steps) {
        if ('at' in one) {
          sent.push({
            ...transfer(`${one.home}.${one.n}`, one.amount),
            ...(one.isBack && { from: 'bia', to: 'ana' }),
          });
          world.submit(one.at, sent.at(-1) as Transfer);
        } else if ('process' in one) world.turn(one.process, one.reads);
        else if ('isCut' in one) world.isCut = one.isCut;
        else if (world.processes.length < 6) world.start(one.clone);
        for (const {
          replica: { books, violations },
        } of world.processes) {
          const parts = books.accounts.flatMap((name) =>
            sites.flatMap((at) => [books.shareOf(at, name), books.inTransitTo(at, name)]),
          );
          assert.equal([sum(parts), Math.min(0, ...parts), violations.size].join(), '600,0,0');
        }
      }
      world.isCut = false;
      world.run(40);
      for (const { id } of sent) {
        const [first, ...others] = world.processes.map(({ replica }) => replica.books.decisionOf(id));
        expect(first).toBeDefined();
        for (const other of others) expect(other).toEqual(first);
      }
    }),
    { numRuns: volume(20, 300) },
  );
}, 180_000);

function transfer(id: string, amount: number): Transfer {
  return { id, from: 'ana', to: 'bia', amount };
}

/** Sites on a lattice in memory. Each has a share of 100 in both accounts. */
class World {
  readonly processes: Site[] = [];
  /** no site sees what the others write */
  isCut = false;
  readonly #sites: readonly string[];
  readonly #chains = new Map<string, Entry[][]>();
  readonly #appends = new Map<Site, EntryBody>();
  #counter = 0;

  constructor(sites = ['north', 'south']) {
    this.#sites = sites;
    for (const name of sites) this.#chains.set(name, []);
    for (const name of sites) this.start(name);
  }

  start(name: string): void {
    const sites = this.#sites.map((one) => ({ name: one, public_key: '' }));
    const accounts = ['ana', 'bia'].map((one) => ({ name: one, shares: sites.map(() => 100) }));
    this.processes.push(new Site(name, new Books({ sites, accounts }, 'genesis')));
  }

  site(name: string): Site {
    return this.processes.find((one) => one.name === name) as Site;
  }

  chain(site: string): Entry[][] {
    return this.#chains.get(site) ?? [];
  }

  entryOf(body: EntryBody): Entry {
    return { ...body, hash: `hash ${(this.#counter += 1)}` };
  }

  pay(id: string, amount: number, at = id.split('.')[0] ?? ''): string | undefined {
    this.submit(at, transfer(id, amount));
    this.run();
    return this.outcomeAt(at, id);
  }

  submit(at: string, submitted: Transfer): void {
    this.#step(this.site(at), { type: 'submit', transfer: submitted });
  }

  outcomeAt(site: string, id: string): string | undefined {
    return this.site(site).replica.books.decisionOf(id)?.outcome;
  }

  run(rounds = 12): void {
    for (let round = 0; round < rounds; round += 1)
      for (const i of this.processes.keys()) for (const reads of [false, true]) this.turn(i, reads);
  }

  /** Finishes a site's appends, while it reads nothing. */
  work(name: string): void {
    for (let round = 0; round < 4; round += 1) this.turn(this.processes.indexOf(this.site(name)), false);
  }

  turn(index: number, reads: boolean): void {
    const process = this.processes[index % this.processes.length] as Site;
    for (const site of reads ? this.#sites : []) {
      const isHidden = this.isCut && site !== process.name;
      const slots = isHidden ? [] : this.chain(site).slice(process.replica.books.headOf(site).sequence);
      this.#step(process, {
        type: 'read',
        site,
        slots,
        heartbeat: isHidden ? '' : String((this.#counter += 1)),
      });
    }
    const body = this.#appends.get(process);
    if (reads || body === undefined) return;
    this.#appends.delete(process);
    const [final = null, ...rivals] = (this.chain(body.site)[body.sequence - 1] ??= [this.entryOf(body)]);
    this.#step(process, {
      type: 'appended',
      sequence: body.sequence,
      final: rivals.length > 0 ? null : final,
    });
  }

  #step(process: Site, input: Input): void {
    for (const effect of process.step(input))
      if (effect.type === 'append') this.#appends.set(process, effect.body);
  }
}
