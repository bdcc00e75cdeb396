/** What a peer can do to the address book by announcing where it listens. */
import { multiaddr } from '@multiformats/multiaddr';
import { identityFrom } from '../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { selectDialableEndpoints } from './multiaddrs.ts';
import { P2P_DEFAULTS } from '../options.ts';
import { AddressBook } from './address-book.ts';

const LIAR = identityFrom(2).id;
const HONEST = identityFrom(3).id;
const SEED = '/ip4/10.0.0.1/tcp/9000';
const endpointOf = (port: number): string => `/ip4/10.0.0.2/tcp/${port}`;

it('keeps the endpoints of others when a peer announces new endpoints with each connection', () => {
  const { book, announce } = world();
  announce(HONEST, [endpointOf(9000)]);
  for (let n = 1; n <= 20; n += 1) announce(LIAR, [endpointOf(n), endpointOf(100 + n)]);
  expect(book.listPeerAddresses(HONEST)).toEqual([endpointOf(9000)]);
  expect(book.listPeerAddresses(LIAR)).toEqual([endpointOf(120), endpointOf(20)]);
});

it('leaves out an announced address that cannot be printed', () => {
  const { book, announce } = world();
  const unprintable = multiaddr(Uint8Array.from(Buffer.from('e10304f09f9880', 'hex')));
  expect(() => unprintable.toString()).toThrow('URI malformed');
  announce(LIAR, [unprintable, endpointOf(1)]);
  expect(book.listPeerAddresses(LIAR)).toEqual([endpointOf(1)]);
});

it('keeps configured and added endpoints that a peer announces and then withdraws', () => {
  const { book, announce } = world();
  book.add(endpointOf(1), 'found', 0);
  announce(LIAR, [SEED, endpointOf(1)]);
  announce(LIAR, [endpointOf(2)]);
  expect(book.list().map(({ text }) => text)).toEqual([SEED, endpointOf(1), endpointOf(2)]);
});

it('keeps an endpoint for the member that announced it second when the first one withdraws it', () => {
  const { book, announce } = world();
  announce(LIAR, [endpointOf(1)]);
  announce(HONEST, [endpointOf(1)]);
  announce(LIAR, [endpointOf(2)]);
  expect(book.listPeerAddresses(HONEST)).toEqual([endpointOf(1)]);
  announce(HONEST, [endpointOf(3)]);
  expect(book.listPeerAddresses(HONEST)).toEqual([endpointOf(3)]);
});

it('has the endpoints of two members that swap them', () => {
  const { book, announce } = world();
  const one = HONEST;
  const other = identityFrom(4).id;
  announce(one, [endpointOf(1)]);
  announce(other, [endpointOf(2)]);
  announce(one, [endpointOf(2)]);
  announce(other, [endpointOf(1)]);
  expect([one, other].map((id) => book.listPeerAddresses(id))).toEqual([[endpointOf(2)], [endpointOf(1)]]);
});

it('drops a withdrawn endpoint although its announcer told that another member is there', () => {
  const { book, announce } = world();
  announce(LIAR, [endpointOf(1)]);
  book.add(`${endpointOf(1)}/p2p/${HONEST}`, 'told', 1, LIAR);
  announce(LIAR, [endpointOf(2)]);
  expect(book.list().map(({ text }) => text)).toEqual([SEED, endpointOf(2)]);
});

function world() {
  const book = new AddressBook(identityFrom(1).id, () => 1, { ...P2P_DEFAULTS, maxAddresses: 16 });
  book.add(SEED, 'configured', 0);
  let now = 0;
  const announce = (peer: NodeId, listenAddrs: readonly { toString(): string }[]): void => {
    const endpoints = selectDialableEndpoints(
      listenAddrs,
      endpointOf(54_321),
      P2P_DEFAULTS.maxAddressesPerPeer,
    );
    book.recordAnnouncement(peer, endpoints, (now += 1));
  };
  return { book, announce };
}
