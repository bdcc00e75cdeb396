import { identityFrom } from '../../../test/contract/lung-kit.ts';
import { HandClock } from '../../../../test/support/hand-clock.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { AddressBook } from './address-book.ts';
import { P2P_DEFAULTS } from '../options.ts';
import type { Connection } from '../libp2p/types.ts';
import { ActiveView } from './active-view.ts';

const idOf = (n: number): NodeId => identityFrom(n).id;
const endpointOf = (n: number): string => `/ip4/10.0.0.${n}/tcp/9000`;
const VIEW = [1, 2, 3];

describe('a P2P lung with a bounded view', () => {
  it('dials the members of the view only, and everybody again without a view', () => {
    const { wanted, book, dialled, asked } = lung({});
    for (const n of [1, 4]) book.add(`${endpointOf(n)}/p2p/${idOf(n)}`, 'found', 0);
    book.add(endpointOf(5), 'configured', 0);
    expect(asked).toEqual(VIEW.map(idOf));
    expect(dialled()).toEqual([idOf(1)]);
    wanted.set(null);
    expect(dialled()).toEqual([idOf(4), null]);
  });

  it('dials a wanted member at an endpoint where an unwanted one used to be', () => {
    const { book, dialled } = lung({});
    for (const n of [4, 1]) book.add(`${endpointOf(4)}/p2p/${idOf(n)}`, 'found', 0);
    expect(dialled()).toEqual([idOf(1)]);
  });

  it('closes a surplus connection that it dialled, but not one that the other side wants', () => {
    const { clock, closed } = lung({
      1: 'outbound',
      2: 'inbound',
      3: 'outbound',
      4: 'outbound',
      5: 'inbound',
    });
    clock.pass(2_500);
    expect(closed).toEqual([]);
    clock.pass(2_500);
    expect(closed).toEqual([idOf(4)]);
  });

  it('dials a configured seed outside the view when it has lost all addresses of the view', () => {
    const { clock, book, dialled } = lung({});
    book.add(`${endpointOf(4)}/p2p/${idOf(4)}`, 'configured', 0);
    expect(dialled()).toEqual([]);
    clock.pass(2_500);
    expect(dialled()).toEqual([idOf(4)]);
  });

  it('dials a configured seed although somebody claims to know where all members of the view are', () => {
    const { clock, book, dialled } = lung({});
    book.add(`${endpointOf(4)}/p2p/${idOf(4)}`, 'configured', 0);
    for (const n of VIEW) book.add(`${endpointOf(10 + n)}/p2p/${idOf(n)}`, 'found', 0);
    clock.pass(2_500);
    expect(dialled()).toContain(idOf(4));
  });

  it('keeps surplus connections and tries one unknown address at a time while wanted links are missing', () => {
    const { clock, book, closed, dialled } = lung({ 1: 'outbound', 4: 'outbound' });
    for (const n of [6, 7]) book.add(endpointOf(n), 'configured', 0);
    clock.pass(5_000);
    expect(closed).toEqual([]);
    expect(dialled()).toEqual([null]);
  });
});

function lung(directions: Readonly<Record<number, Connection['direction']>>) {
  const clock = new HandClock();
  const [asked, closed]: [NodeId[], NodeId[]] = [[], []];
  const wanted = new ActiveView({
    clock,
    getHealthMultiplier: () => 1,
    onPeerAdded: (peer) => asked.push(peer),
  });
  const addressBook = new AddressBook(
    idOf(9),
    () => 1,
    P2P_DEFAULTS,
    undefined,
    (peer) => wanted.has(peer),
  );
  const connections = Object.entries(directions).map(([n, direction]) => ({
    remotePeer: idOf(Number(n)),
    direction,
  }));
  const isUp = (peer: NodeId): boolean => connections.some(({ remotePeer }) => remotePeer === peer);
  wanted.set(VIEW.map(idOf));
  wanted.start({
    stack: { getConnections: () => connections as unknown as Connection[] },
    links: {
      isUp,
      isConnected: isUp,
      abort: (peer) => {
        closed.push(peer);
      },
    },
    addressBook,
    dialer: { wake: () => undefined },
  });
  const dialled = () =>
    addressBook.takeDueAddresses(clock.getMonotonicMs(), 16, isUp).map(({ peer }) => peer);
  return { clock, wanted, book: addressBook, asked, closed, dialled };
}
