import { setImmediate as turn } from 'node:timers/promises';
import { HandClock } from '../../test/support/hand-clock.ts';
import { testIdentity } from '../../test/support/records.ts';
import { ADDRESS_EXPIRY_MS } from '../ports.ts';
import { KnownAddresses } from './known-addresses.ts';

const MEMBER = testIdentity(1).id;
const URL = 'http://member:8000';
const STORED = JSON.stringify({ [MEMBER]: { http: [URL] } });

it('offers an address that the lung has forgotten, for as long as its member counts', async () => {
  const { world, pass } = start({ current: [URL] });
  expect(await pass(5_000)).toEqual([]);
  world.current = [];
  await pass(2 * ADDRESS_EXPIRY_MS);
  expect(await pass(1_000)).toEqual([URL]);
  world.counting = [];
  expect([await pass(5_000), JSON.parse(world.text)]).toEqual([[], {}]);
});

it('offers the stored addresses to a node that has lost its list of members', async () => {
  const { world, pass } = start({ text: STORED, counting: [] });
  expect([await pass(1_000), world.text]).toEqual([[URL], STORED]);
});

it('forgets the addresses of a member that fetches its requests, because its site is closed', async () => {
  const { world, pass } = start({ text: STORED });
  world.isFetching = true;
  await pass(1_000);
  world.isFetching = false;
  expect([await pass(5_000), JSON.parse(world.text)]).toEqual([[], { [MEMBER]: {} }]);
});

it.each(['', '{"a":', '[1]', 'null'])('replaces the damaged file %j', async (text) => {
  const { world, pass } = start({ text, current: [URL] });
  await pass(1_000);
  expect(JSON.parse(world.text)).toEqual(JSON.parse(STORED));
});

it('says that the file cannot be written, until it can', async () => {
  const { world, pass, addresses } = start({ current: [URL], isFull: true });
  await pass(1_000);
  expect(addresses.failure).toBe('ENOSPC');
  world.isFull = false;
  for (const ms of [1_000, 1_000]) await pass(ms);
  expect([addresses.failure, JSON.parse(world.text)]).toEqual([null, JSON.parse(STORED)]);
});

function start(given: object) {
  const world = {
    text: '',
    isFull: false,
    isFetching: false,
    current: [] as string[],
    counting: [MEMBER],
    ...given,
  };
  const clock = new HandClock();
  const offered: string[] = [];
  const write = async (text: string): Promise<void> => {
    if (world.isFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' });
    world.text = text;
  };
  const lung = {
    listAddresses: () => world.current,
    isUnreachable: () => world.current.length === 0 && !world.isFetching,
    addAddress: (address: string) => {
      offered.push(address);
    },
  };
  const addresses = new KnownAddresses({
    clock,
    file: { read: () => world.text, write },
    lungs: new Map([['http', lung]]),
    listQuorumMembers: () => world.counting,
  });
  addresses.start();
  /** @returns what was offered meanwhile */
  const pass = async (ms: number): Promise<readonly string[]> => {
    await turn();
    offered.length = 0;
    clock.pass(ms);
    await turn();
    return offered;
  };
  return { world, pass, addresses };
}
