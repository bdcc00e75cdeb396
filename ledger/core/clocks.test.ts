/** One process or one witness has a wrong clock. */
import { keyOf, World } from '../test/support/ledger-world.ts';

const NORTH = 0;
const NORTH_2 = 1;
const YEAR_MS = 365 * 86_400_000;
const LARGE_ERRORS_MS = [45_000, -25_000, 100 * YEAR_MS, -50 * YEAR_MS];

it.each(LARGE_ERRORS_MS)(
  'decides nothing at a process whose clock jumps by %d ms, and recovers',
  (errorMs) => {
    const world = new World();
    world.clockErrors.set(world.process(NORTH), errorMs);
    const transfer = world.submit(NORTH, world.transfer(NORTH, 1));
    world.run(2_000);
    expect(world.outcomeAt(NORTH, transfer.id)).toBeUndefined();
    expect(world.process(NORTH).getStatus(world.now)).toEqual({
      status: 'wrong-clock',
      reason: expect.stringContaining(errorMs > 0 ? 'ahead of' : 'behind'),
    });

    world.submit(NORTH_2, transfer);
    world.run(2_000);
    expect(world.outcomeAt(NORTH, transfer.id)).toBe('settled');
    world.clockErrors.clear();
    expect([world.pay(NORTH, 1), world.pay(NORTH_2, 1)]).toEqual(['settled', 'settled']);
  },
);

it.each([...LARGE_ERRORS_MS, 4_000, -4_000])('pays on while a witness is off by %d ms', (errorMs) => {
  const world = new World();
  world.clockErrors.set('n1', errorMs);
  world.restart(NORTH);
  world.run(4_000);
  expect(payAroundDeadline(world)).toEqual(['settled', 'expired']);
});

it.each([4_000, -4_000])('goes by the witnesses at a process that is off by only %d ms', (errorMs) => {
  const world = new World();
  world.clockErrors.set(world.process(NORTH), errorMs);
  expect(payAroundDeadline(world)).toEqual(['settled', 'expired']);
});

it.each([45_000, 100 * YEAR_MS])(
  'expires nothing at a process whose monotonic clock jumps by %d ms together with its wall clock',
  (errorMs) => {
    const world = new World();
    const transfer = world.transfer(NORTH, 1);
    world.pay(NORTH, 1, 100);
    world.clockErrors.set(world.process(NORTH), errorMs);
    world.monotonicErrors.set(world.process(NORTH), errorMs);
    world.submit(NORTH, transfer);
    world.run(2_000);
    expect(world.outcomeAt(NORTH, transfer.id)).toBeUndefined();

    world.clockErrors.clear();
    world.run(2_000);
    expect([world.outcomeAt(NORTH, transfer.id), world.pay(NORTH_2, 1)]).toEqual(['settled', 'settled']);
  },
);

it('refuses a clock that a process shares with only one witness', () => {
  const world = new World();
  world.clockErrors.set(world.process(NORTH), 45_000).set('n1', 45_000);
  world.run(4_000);
  expect([world.pay(NORTH, 1), world.pay(NORTH_2, 1)]).toEqual([undefined, 'settled']);
});

it('never dates an entry before the last, also when all clocks step back', () => {
  const world = new World();
  setAllClocks(world, 4_900);
  world.run(4_000);
  world.pay(NORTH, 1, 100);
  setAllClocks(world, 0);
  for (let i = 0; i < 12; i += 1) world.pay(i % 2, 1, 500);
  const times = world.chains.get('north')?.map(({ time }) => time) ?? [];
  expect(times.length).toBeGreaterThan(10);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
});

it('expires nothing on a chain that is dated in the future, and goes on after a recovery', () => {
  const world = new World();
  setAllClocks(world, YEAR_MS);
  world.run(4_000);
  expect(world.pay(NORTH, 1)).toBe('expired');
  setAllClocks(world, 0);
  world.run(4_000);
  expect(world.pay(NORTH, 1)).toBeUndefined();
  expect(world.process(NORTH).getStatus(world.now).status).toBe('wrong-clock');

  const after = world.process(NORTH).book?.state.head.hash;
  world.order(NORTH, { type: 'recover', after, public_key: keyOf('new'), witnesses: ['n1', 'n2', 'n5'] });
  world.run(2_000);
  expect(world.pay(NORTH_2, 1)).toBe('settled');
});

/** @returns the outcomes of a payment with one or two seconds left, and of one that is as much too late */
function payAroundDeadline(world: World): readonly (string | undefined)[] {
  const transfers = [1, -2].map((secondsLeft) => world.submit(NORTH, world.transfer(NORTH, 1, secondsLeft)));
  world.run(1_000);
  return transfers.map(({ id }) => world.outcomeAt(NORTH, id));
}

function setAllClocks(world: World, errorMs: number): void {
  for (const owner of [...world.processes, 'n1', 'n2', 'n3', 'n4', 'n5'])
    world.clockErrors.set(owner, errorMs);
}
