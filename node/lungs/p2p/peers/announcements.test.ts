/** What a peer can do to the peer table by announcing where it listens. */
import { multiaddr } from '@multiformats/multiaddr';
import { identityFrom } from '../../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { dialablePlaces } from './multiaddrs.ts';
import { P2P_DEFAULTS } from '../options.ts';
import { PeerTable } from './peer-table.ts';

const [LIAR, HONEST] = [identityFrom(2).id, identityFrom(3).id];
const SEED = '/ip4/10.0.0.1/tcp/9000';
const placeOf = (port: number): string => `/ip4/10.0.0.2/tcp/${port}`;

it('keeps the places of others when a peer announces new places with each connection', () => {
  const { table, announce } = world();
  announce(HONEST, [placeOf(9000)]);
  for (let n = 1; n <= 20; n += 1) announce(LIAR, [placeOf(n), placeOf(100 + n)]);
  expect(table.addressesOf(HONEST)).toEqual([placeOf(9000)]);
  expect(table.addressesOf(LIAR)).toEqual([placeOf(120), placeOf(20)]);
});

it('leaves out an announced address that cannot be printed', () => {
  const { table, announce } = world();
  const unprintable = multiaddr(Uint8Array.from(Buffer.from('e10304f09f9880', 'hex')));
  expect(() => unprintable.toString()).toThrow('URI malformed');
  announce(LIAR, [unprintable, placeOf(1)]);
  expect(table.addressesOf(LIAR)).toEqual([placeOf(1)]);
});

it('keeps configured and added places that a peer announces and then withdraws', () => {
  const { table, announce } = world();
  table.add(placeOf(1), 'found', 0);
  announce(LIAR, [SEED, placeOf(1)]);
  announce(LIAR, [placeOf(2)]);
  expect(table.list().map(({ text }) => text)).toEqual([SEED, placeOf(1), placeOf(2)]);
});

it('keeps a place for the member that announced it second when the first one withdraws it', () => {
  const { table, announce } = world();
  announce(LIAR, [placeOf(1)]);
  announce(HONEST, [placeOf(1)]);
  announce(LIAR, [placeOf(2)]);
  expect(table.addressesOf(HONEST)).toEqual([placeOf(1)]);
  announce(HONEST, [placeOf(3)]);
  expect(table.addressesOf(HONEST)).toEqual([placeOf(3)]);
});

it('has the places of two members that swap them', () => {
  const { table, announce } = world();
  const [one, other] = [HONEST, identityFrom(4).id];
  announce(one, [placeOf(1)]);
  announce(other, [placeOf(2)]);
  announce(one, [placeOf(2)]);
  announce(other, [placeOf(1)]);
  expect([one, other].map((id) => table.addressesOf(id))).toEqual([[placeOf(2)], [placeOf(1)]]);
});

it('drops a withdrawn place although its announcer told that another member is there', () => {
  const { table, announce } = world();
  announce(LIAR, [placeOf(1)]);
  table.add(`${placeOf(1)}/p2p/${HONEST}`, 'told', 1, LIAR);
  announce(LIAR, [placeOf(2)]);
  expect(table.list().map(({ text }) => text)).toEqual([SEED, placeOf(2)]);
});

function world() {
  const table = new PeerTable(identityFrom(1).id, () => 1, { ...P2P_DEFAULTS, addressesMax: 16 });
  table.add(SEED, 'configured', 0);
  let now = 0;
  const announce = (peer: NodeId, listenAddrs: readonly { toString(): string }[]): void => {
    const places = dialablePlaces(listenAddrs, placeOf(54_321), P2P_DEFAULTS.addressesPerPeerMax);
    table.announced(peer, places, (now += 1));
  };
  return { table, announce };
}
