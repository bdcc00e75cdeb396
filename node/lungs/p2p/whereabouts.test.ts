/** What a peer can do to the address book by announcing where it listens. */
import { multiaddr } from '@multiformats/multiaddr';
import { identityFrom, silentLogger } from '../../../test/contract/lung-kit.ts';
import { HandClock } from '../../../test/support/hand-clock.ts';
import { CALM } from '../pace.ts';
import { P2P_DEFAULTS } from './options.ts';
import type { Stack } from './types.ts';
import { Whereabouts } from './whereabouts.ts';

const [LIAR, HONEST] = [identityFrom(2).id, identityFrom(3).id];
const SEED = '/ip4/10.0.0.1/tcp/9000';
const placeOf = (port: number): string => `/ip4/10.0.0.2/tcp/${port}`;

it('keeps the places of others when a peer announces new places with each connection', () => {
  const { whereabouts, announce } = world();
  announce(HONEST, [placeOf(9000)]);
  for (let n = 1; n <= 20; n += 1) announce(LIAR, [placeOf(n), placeOf(100 + n)]);
  expect(whereabouts.addressesOf(HONEST)).toEqual([placeOf(9000)]);
  expect(whereabouts.addressesOf(LIAR)).toEqual([placeOf(120), placeOf(20)]);
});

it('leaves out an announced address that cannot be printed', () => {
  const { whereabouts, announce } = world();
  const unprintable = multiaddr(Uint8Array.from(Buffer.from('e10304f09f9880', 'hex')));
  expect(() => unprintable.toString()).toThrow('URI malformed');
  announce(LIAR, [unprintable, placeOf(1)]);
  expect(whereabouts.addressesOf(LIAR)).toEqual([placeOf(1)]);
});

it('keeps configured and added places that a peer announces and then withdraws', () => {
  const { whereabouts, announce } = world();
  whereabouts.add(placeOf(1), 'found');
  announce(LIAR, [SEED, placeOf(1)]);
  announce(LIAR, [placeOf(2)]);
  expect(whereabouts.book.list().map(({ text }) => text)).toEqual([SEED, placeOf(1), placeOf(2)]);
});

it('keeps a place for the member that announced it second when the first one withdraws it', () => {
  const { whereabouts, announce } = world();
  announce(LIAR, [placeOf(1)]);
  announce(HONEST, [placeOf(1)]);
  announce(LIAR, [placeOf(2)]);
  expect(whereabouts.addressesOf(HONEST)).toEqual([placeOf(1)]);
  announce(HONEST, [placeOf(3)]);
  expect(whereabouts.addressesOf(HONEST)).toEqual([placeOf(3)]);
});

it('has the places of two members that swap them', () => {
  const { whereabouts, announce } = world();
  const [one, other] = [HONEST, identityFrom(4).id];
  announce(one, [placeOf(1)]);
  announce(other, [placeOf(2)]);
  announce(one, [placeOf(2)]);
  announce(other, [placeOf(1)]);
  expect([one, other].map((id) => whereabouts.addressesOf(id))).toEqual([[placeOf(2)], [placeOf(1)]]);
});

it('drops a withdrawn place although its announcer told that another member is there', () => {
  const { whereabouts, announce } = world();
  announce(LIAR, [placeOf(1)]);
  whereabouts.add(`${placeOf(1)}/p2p/${HONEST}`, 'told', LIAR);
  announce(LIAR, [placeOf(2)]);
  expect(whereabouts.book.list().map(({ text }) => text)).toEqual([SEED, placeOf(2)]);
});

it('does not count a dial that reached a connected member as silence of a configured address', () => {
  const { whereabouts, clock, warnings } = world();
  const seed = { text: SEED, origin: 'fixed', peer: HONEST } as const;
  whereabouts.occupied(SEED, HONEST);
  whereabouts.dialFailed(seed, 'denied');
  clock.pass(60_000);
  whereabouts.dialFailed(seed, 'refused');
  expect(warnings).toEqual([]);
  clock.pass(15_000);
  whereabouts.dialFailed(seed, 'refused');
  expect(warnings).toEqual(['no answer from a configured address']);
});

function world() {
  const warnings: string[] = [];
  const clock = new HandClock();
  const whereabouts = new Whereabouts(
    {
      self: identityFrom(1).id,
      clock,
      logger: { ...silentLogger, warn: (message) => void warnings.push(message) },
      rng: () => 1,
      strain: () => CALM,
      isWanted: () => true,
    },
    {
      ...P2P_DEFAULTS,
      listen: [],
      topic: 'test',
      clusterKey: new Uint8Array(32),
      bootstrap: [SEED],
      addressesMax: 16,
    },
  );
  const stack = new EventTarget();
  whereabouts.learnFrom(stack as unknown as Stack);
  const announce = (peerId: string, listenAddrs: readonly unknown[]): void => {
    clock.pass(1);
    const detail = { peerId, listenAddrs, connection: { remoteAddr: placeOf(54_321) } };
    stack.dispatchEvent(new CustomEvent('peer:identify', { detail }));
  };
  return { whereabouts, announce, clock, warnings };
}
