/** The fence that the operator puts around a lost site, in virtual time. */
import { keyOf, World } from '../test/support/ledger-world.ts';
import type { Book } from './book.ts';
import { Draft } from './draft.ts';
import { FINAL_BALLOT } from './proposer.ts';
import { Order, type Entry } from './schema.ts';
import { getChannel, hasAllExchangesOfPeer, type SiteState } from './state.ts';

const NORTH = 0;
const NORTH_2 = 1;
const SOUTH = 2;
const FENCE = { type: 'fence', lost_site: 'north', lost_epoch: 0, successor_key: keyOf('new') };

it('stops all processes of a site when they read the fence, and not before', () => {
  const world = new World();
  world.isCut = true;
  world.order(SOUTH, FENCE);
  expect(world.pay(NORTH, 1)).toBe('settled');

  world.isCut = false;
  world.run(1_000);
  for (const index of [NORTH, NORTH_2]) {
    const status = world.process(index).getStatus(world.now);
    expect(status).toEqual({
      status: 'fenced',
      reason: expect.stringContaining('declared the site north lost'),
    });
    expect(world.pay(index, 1)).toBeUndefined();
  }
});

it('stops a site that reaches only a fenced witness, although its own two witnesses would vote', () => {
  const world = new World();
  world.isCut = true;
  const register = { promised: FINAL_BALLOT, accepted: null, restoration: '' };
  world.registers.set('north 0/n5', { register, version: 'fenced', incarnation: '' });
  world.run(4_000);

  expect(world.process(NORTH).getStatus(world.now).status).toBe('fenced');
  expect(world.pay(NORTH, 1)).toBeUndefined();
});

it('neither credits nor grants what a fenced site has written, until that site is recovered', () => {
  const world = new World();
  // Each site requests money of the other. Then the north alone reads, and writes its grant.
  world.isCut = true;
  world.submit(SOUTH, world.transfer(SOUTH, 150));
  world.submit(NORTH, { ...world.transfer(NORTH, 150), from: 'bia', to: 'ana' });
  world.run(500);
  world.step(world.process(NORTH), { type: 'read', site: 'south', entries: world.chains.get('south') ?? [] });
  world.run(500);
  expect(getChannel(getState(world, NORTH), 'south')).toMatchObject({
    granted: 1,
    requests: [{ number: 1 }],
  });

  world.order(SOUTH, FENCE);
  world.run(500);
  world.isCut = false;
  world.run(3_000);
  expect(getChannel(getState(world, SOUTH), 'north')).toMatchObject({ credited: 0, granted: 0 });

  const after = getState(world, NORTH).head.hash;
  world.order(NORTH, { type: 'recover', after, public_key: keyOf('new'), witnesses: ['n3', 'n4', 'n5'] });
  world.run(3_000);
  expect(getChannel(getState(world, SOUTH), 'north')).toMatchObject({ credited: 1, granted: 1 });
  expect(world.pay(NORTH, 1)).toBe('settled');
});

it('notices a chain that lacks a grant or a request on which the other site has built', () => {
  const world = new World();
  const beforeGrant = getState(world, NORTH);
  world.pay(SOUTH, 150);
  const beforeRequest = getState(world, NORTH);
  const southAfterCredit = getState(world, SOUTH);
  world.submit(NORTH, { ...world.transfer(NORTH, 300), from: 'bia', to: 'ana' });
  world.run(2_000);

  expect([
    hasAllExchangesOfPeer(beforeGrant, southAfterCredit),
    hasAllExchangesOfPeer(beforeRequest, southAfterCredit),
    hasAllExchangesOfPeer(beforeRequest, getState(world, SOUTH)),
    hasAllExchangesOfPeer(getState(world, NORTH), getState(world, SOUTH)),
  ]).toEqual([false, true, false, true]);
});

it('follows the higher epoch if two recoveries stand at the same position', () => {
  const world = new World();
  world.pay(NORTH, 1);
  const lastEntry = world.chains.get('north')?.at(-1) as Entry;
  const createRecovery = (epoch: number): Entry => {
    const key = keyOf(`epoch${epoch}`);
    const config = { public_key: key, witnesses: ['n3', 'n4', 'n5'], epoch };
    const order = Order.parse({
      type: 'recover',
      site: 'north',
      number: 1,
      after: lastEntry.hash,
      ...config,
    });
    const operations = [{ type: 'order', order, signature: '' }] as const;
    return { ...lastEntry, sequence: 2, previous: lastEntry.hash, hash: `hash${epoch}`, key, operations };
  };

  const entries = [lastEntry, createRecovery(1), createRecovery(2)];
  world.step(world.process(SOUTH), { type: 'read', site: 'north', entries });

  expect(world.process(SOUTH).books.get('north')?.state).toMatchObject({ epoch: 2, key: keyOf('epoch2') });
});

it.each([
  ['recover', 4, null],
  ['recover', 2, 'the order must name an epoch after 2'],
  ['recover', undefined, 'the order must name an epoch after 2'],
  ['configure', 2, null],
  ['configure', 1, 'the order must name the epoch 2'],
  ['configure', 3, 'the order must name the epoch 2'],
  ['configure', undefined, 'the order must name the epoch 2'],
])('checks an order `%s` that names the epoch %s, after a takeover into epoch 2', (type, epoch, problem) => {
  const world = new World();
  world.pay(NORTH, 1);
  const draft = new Draft(world.process(NORTH).book as Book, 0);
  const addOrder = (fields: object): string | null => {
    const order = Order.parse({ site: 'north', number: draft.state.orders + 1, ...fields });
    return draft.add({ type: 'order', order, signature: '' });
  };
  const createConfig = (keyName: string) => ({ public_key: keyOf(keyName), witnesses: ['n3', 'n4', 'n5'] });
  const after = draft.state.head.hash;
  addOrder({ type: 'recover', after, epoch: 2, ...createConfig('new') });
  // A recovery without an epoch would begin the epoch of its number, which this order raises to 3.
  addOrder({ type: 'open-accounts', names: ['caio'] });

  const position = type === 'recover' ? { after } : {};
  expect(addOrder({ type, epoch, ...position, ...createConfig('newer') })).toBe(problem);
  expect(draft.state.epoch).toBe(problem === null ? epoch : 2);
});

function getState(world: World, processIndex: number): SiteState {
  return world.process(processIndex).book?.state as SiteState;
}
