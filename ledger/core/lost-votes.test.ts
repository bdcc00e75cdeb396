/** Witnesses that lose records. The world fails an assertion if a site has two final entries of one sequence. */
import { pickRandom } from '../../chaos/core/util/random.ts';
import { keyOf, World } from '../test/support/ledger-world.ts';
import { volume } from '../../chaos/test/support/volume.ts';
import { BLANK_REGISTER, Proposer, type RegisterReading } from './proposer.ts';

const NORTH = 0;
const NORTH_2 = 1;

it.each(['an old copy', 'nothing'])(
  'has no vote after a loss when the lattice has returned %s',
  (returned) => {
    const world = new World();
    const copies = new Map(returned === 'nothing' ? [] : world.registers);
    world.isCut = true;
    world.down.add('n2');
    expect(world.pay(NORTH, 100)).toBe('settled');

    // Only n5 still has the payment, and n5 is cut off.
    world.loseRecords('n1', copies);
    world.published.delete('north');
    world.down.clear();
    world.down.add('n5');
    for (const at of [NORTH, NORTH_2]) world.restart(at);
    world.run(2_000);
    expect(world.pay(NORTH, 100)).toBeUndefined();
    expect(world.process(NORTH).getStatus(world.now)).toEqual({
      status: 'paused',
      reason: expect.stringContaining(
        '1 of 3 witnesses have lost their votes because their nodes lost data. Start the other',
      ),
    });

    // The world keeps the first payment's entry, so it notices if any other entry takes its place.
    world.down.clear();
    world.run(5_000);
    expect(world.pay(NORTH, 100, 5_000)).toBe('funds-unreachable');
  },
);

it('restores the register of an idle site, after each of several losses', () => {
  const world = new World();
  for (const witness of ['n1', 'n1', 'n2', 'n5']) {
    world.loseRecords(witness, new Map(world.registers));
    world.run(8_000);
    world.down.add(witness === 'n5' ? 'n1' : 'n5');
    expect([witness, world.pay(NORTH, 1)]).toEqual([witness, 'settled']);
    world.down.clear();
  }
});

it('restores the register of an idle site when the lattice has returned nothing', () => {
  const world = new World();
  world.loseRecords('n1');
  world.run(8_000);
  world.down.add('n5');
  expect(world.pay(NORTH, 1)).toBe('settled');
});

it('refuses service after two losses at once, until the operator recovers the site', () => {
  const world = new World();
  world.pay(NORTH, 30);
  for (const witness of ['n1', 'n2']) world.loseRecords(witness);
  expect(world.pay(NORTH, 1, 10_000)).toBeUndefined();
  expect(world.process(NORTH).getStatus(world.now)).toEqual({
    status: 'paused',
    reason: expect.stringContaining('the order `recover`'),
  });

  world.order(NORTH, {
    type: 'recover',
    after: world.process(NORTH).book?.state.head.hash,
    public_key: keyOf('new'),
    witnesses: ['n1', 'n2', 'n5'],
    incarnations: Object.fromEntries(world.incarnations),
  });
  world.run(2_000);
  expect(world.pay(NORTH_2, 60)).toBe('settled');
});

describe('a loss after the order `configure`', () => {
  it('is not restored by the former witnesses, which lack the later votes', () => {
    const world = new World();
    const copies = new Map(world.registers);
    world.isCut = true;
    world.pay(NORTH, 1);
    replaceWitnesses(world, ['n1', 'n2', 'n6']);
    const earlierEntries = new Map(world.published.get('north'));
    world.down.add('n2');
    expect(world.pay(NORTH, 99)).toBe('settled');

    // Only n6 still has the payment. A process that starts knows only the witnesses of the genesis at first.
    world.loseRecords('n1', copies);
    restartWithoutChain(world, 'n6');
    world.published.set('north', earlierEntries);
    world.run(2_000);
    expect(world.pay(NORTH, 99)).toBeUndefined();

    world.down.clear();
    world.run(5_000);
    expect(world.pay(NORTH, 99, 5_000)).toBe('funds-unreachable');
  });

  it('is not restored by new witnesses that lack the vote for that order', () => {
    const world = new World();
    const copies = new Map(world.registers);
    world.down.add('n5');
    replaceWitnesses(world, ['n1', 'n5', 'n6']);
    world.loseRecords('n1', copies);
    world.down.clear();
    world.run(8_000);

    // Only n2 has the vote for the order, so n1 and n5 must not decide another first entry.
    restartWithoutChain(world, 'n2');
    expect(world.pay(NORTH, 1)).toBeUndefined();

    world.down.clear();
    world.run(5_000);
    expect(world.pay(NORTH, 1)).toBe('settled');
    world.down.add('n5');
    expect(world.pay(NORTH, 1)).toBe('settled');
  });

  it('is restored at an idle site, as is a new witness that has lost records before', () => {
    const world = new World();
    world.loseRecords('n6');
    replaceWitnesses(world, ['n1', 'n2', 'n6']);
    world.run(8_000);
    world.loseRecords('n2');
    world.run(8_000);
    world.down.add('n1');
    expect(world.pay(NORTH, 1)).toBe('settled');
  });
});

it('takes a recovery that is repeated with the incarnations that its first try lacked', () => {
  const world = new World();
  world.pay(NORTH, 30);
  for (const witness of ['n1', 'n2']) world.loseRecords(witness);
  const after = world.process(NORTH).book?.state.head.hash;
  const recovery = { type: 'recover', after, public_key: keyOf('new'), witnesses: ['n1', 'n2', 'n5'] };

  // An operator who names the witnesses by their peer ids gives this order.
  world.order(NORTH, recovery);
  expect(world.pay(NORTH, 1, 5_000)).toBeUndefined();

  world.order(NORTH, { ...recovery, incarnations: Object.fromEntries(world.incarnations) });
  world.run(2_000);
  expect(world.pay(NORTH_2, 60)).toBe('settled');
});

it("discards a promise from before a loss when it sees a rival's mark", () => {
  const proposer = new Proposer(() => 0.5);
  const blank: RegisterReading = {
    register: BLANK_REGISTER,
    version: null,
    isVote: false,
    incarnation: '',
    isLost: false,
  };
  proposer.setRegisters(new Map(['a', 'b', 'c'].map((name) => [name, ''])));
  proposer.prepare(0, 2_000);
  proposer.handleCallResult('a', blank, 0);
  const promise = proposer.startCalls(0)[0]?.write?.register ?? BLANK_REGISTER;
  proposer.handleCallResult('a', { ...blank, register: promise, isVote: true }, 0);
  expect(proposer.hasBallot).toBe(true);

  // Witness a has lost that promise, and a rival with a lower ballot has restored its register.
  const lower = `${'1000'.padStart(16, '0')}.${'0'.repeat(16)}`;
  proposer.handleCallResult(
    'b',
    { ...blank, register: { promised: lower, accepted: null, restoration: lower } },
    0,
  );
  expect(proposer.hasBallot).toBe(false);
});

it('never has two final entries, whenever and however often witnesses lose records', () => {
  let votesAfterLoss = 0;
  for (let seed = 1; seed <= volume(20, 400); seed += 1) {
    const world = new World({ seed });
    const { random } = world;
    const copies = new Map(world.registers);
    for (let step = 0; step < 200; step += 1) {
      const at = pickRandom([NORTH, NORTH_2], random);
      const witness = pickRandom(['n1', 'n2', 'n5'], random);
      world.submit(at, world.transfer(at, 1));
      if (random() < 0.03) world.loseRecords(witness, random() < 0.5 ? copies : new Map());
      if (random() < 0.05) world.restart(at);
      if (random() < 0.1) world.loss = pickRandom([0, 0.1, 0.4], random);
      world.run(random() ** 2 * 400);
    }
    const restored = [...world.registers.values()].filter(({ incarnation }) => incarnation !== '');
    votesAfterLoss += restored.filter(
      ({ register }) => register.accepted?.ballot === register.promised,
    ).length;
  }
  expect(votesAfterLoss).toBeGreaterThan(0);
}, 300_000);

function replaceWitnesses(world: World, witnesses: readonly string[]): void {
  world.order(NORTH, { type: 'configure', public_key: keyOf('north'), witnesses });
  world.run(2_000);
  expect(world.process(NORTH).book?.state.witnesses).toEqual(witnesses);
}

/** Restarts the processes of the north while only one witness is down, and no other node has the published entries. */
function restartWithoutChain(world: World, downWitness: string): void {
  world.published.delete('north');
  world.down.clear();
  world.down.add(downWitness);
  for (const at of [NORTH, NORTH_2]) world.restart(at);
  world.run(5_000);
}
