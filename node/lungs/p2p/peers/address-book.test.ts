import { identityFrom } from '../../../test/contract/lung-kit.ts';
import { AddressBook } from './address-book.ts';
import type { AddressBookOptions } from './address-book.ts';
import { parseAddress } from './multiaddrs.ts';

const OWN = identityFrom(1).id;
const PEER = identityFrom(2).id;
const OTHER = identityFrom(3).id;
const A = '/ip4/10.0.0.1/tcp/9000';
const B = '/ip4/10.0.0.2/tcp/9000';
const nobody = (): boolean => false;

const OPTIONS: AddressBookOptions = {
  dialTimeoutsMs: [500, 1000, 500, 2000],
  minRedialDelayMs: 250,
  maxRedialDelayMs: 1000,
  addressForgetMs: 60_000,
  maxAddresses: 8,
  maxAddressesPerSource: 8,
};

function book(options: Partial<AddressBookOptions> = {}): AddressBook {
  return new AddressBook(OWN, () => 1, { ...OPTIONS, ...options });
}

describe('an endpoint that changes hands while its last member is not wanted', () => {
  it('is dialled without the id of that member', () => {
    const isWanted = (peer: string | null): boolean => peer === OTHER;
    const addresses = new AddressBook(OWN, () => 1, OPTIONS, nobody, isWanted);
    addresses.add(`${A}/p2p/${PEER}`, 'found', 0);
    addresses.add(`${A}/p2p/${OTHER}`, 'found', 1);
    expect(addresses.takeDueAddresses(1, 1, nobody)).toMatchObject([{ text: A, peer: OTHER }]);
  });
});

describe('an endpoint that the address book gives to a connected member, and that another member names', () => {
  const onlyPeer = (peer: string): boolean => peer === PEER;

  it('is dialled to see who is there', () => {
    const addresses = disputed();
    expect(addresses.takeDueAddresses(1, 8, onlyPeer)).toMatchObject([{ text: A }]);
    addresses.recordDialSuccess(A, OTHER, 2, 1);
    expect(addresses.list()).toMatchObject([{ text: A, peer: OTHER }]);
  });

  it('is not dialled while both are connected', () => {
    expect(disputed().takeDueAddresses(1, 8, () => true)).toEqual([]);
  });

  it('is not dialled again after the connected member has answered there', () => {
    const addresses = disputed();
    addresses.takeDueAddresses(1, 8, onlyPeer);
    addresses.recordDialSuccess(A, PEER, 2, 1);
    expect(addresses.findNextDueTime(onlyPeer)).toBeNull();
  });

  it('is dialled only three times if nobody answers', () => {
    const addresses = disputed();
    const dials = [1, 2, 3, 4].map((n) => {
      const due = addresses.takeDueAddresses(n * 2_000, 8, onlyPeer);
      addresses.recordDialFailure(A, n * 2_000, { waitAfterAcceptMs: 0 });
      return due.length;
    });
    expect(dials).toEqual([1, 1, 1, 0]);
  });

  function disputed(): AddressBook {
    const addresses = book();
    addresses.add(`${A}/p2p/${PEER}`, 'found', 0);
    addresses.add(`${A}/p2p/${OTHER}`, 'found', 1);
    return addresses;
  }
});

describe('an address', () => {
  it.each([
    ['/ip4/10.0.0.1/tcp/9000', '/ip4/10.0.0.1/tcp/9000', null],
    ['/dns4/node/tcp/9000', '/dns4/node/tcp/9000', null],
    [`/ip6/::1/tcp/1/p2p/${PEER}`, '/ip6/::1/tcp/1', PEER],
  ])('%s can be dialled', (text, endpoint, peer) => {
    expect(parseAddress(text)).toEqual({ endpoint, peer });
  });

  it.each([
    '',
    'x',
    '/ip4/10.0.0.1',
    '/ip4/10.0.0.1/tcp/0',
    '/ip4/10.0.0.1/tcp/70000',
    '/ip4/10.0.0.1/udp/1',
    `${A}/p2p/Qm`,
    `${A}/p2p/${'1'.repeat(52)}`,
    `${A}/ws`,
  ])('%j cannot be dialled', (text) => {
    expect(parseAddress(text)).toBeNull();
  });
});

describe('the address book', () => {
  it('drops a told address after three dials unless a member answers there, and evicts nothing for one', () => {
    const addresses = book({ maxAddresses: 3 });
    addresses.add(A, 'told', 0);
    addresses.add(B, 'told', 0, PEER, PEER);
    addresses.recordDialSuccess(B, PEER, 0, 5);
    let dials = 0;
    for (let now = 0; now < 10_000; now += 10) {
      for (const { text } of addresses.takeDueAddresses(now, 8, nobody)) {
        if (text === A) dials += 1;
        addresses.recordDialFailure(text, now, { waitAfterAcceptMs: 0 });
      }
    }
    expect(dials).toBe(3);
    expect(addresses.list()).toEqual([{ text: B, origin: 'found', peer: PEER }]);
    for (const n of [3, 4]) addresses.add(`/ip4/10.0.0.${n}/tcp/9000`, 'found', 20_000);
    expect(addresses.add(A, 'told', 20_000)).toBe('full');
    expect(addresses.list()).toHaveLength(3);
  });

  it('dials at once, then at growing intervals up to the limit', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    const dials: number[] = [];
    for (let now = 0; now < 4000; now += 10) {
      for (const { text } of addresses.takeDueAddresses(now, 8, nobody)) {
        dials.push(now);
        addresses.recordDialFailure(text, now, null);
      }
    }
    const gaps = dials.slice(1).map((at, i) => at - (dials[i] ?? 0));
    expect(gaps).toEqual([250, 380, 570, 850, 1000]);
  });

  it('sometimes uses a longer timeout for an endpoint that never answered', () => {
    const { nextTimeout } = dialled();
    expect([1, 2, 3, 4, 5, 6].map(() => nextTimeout())).toEqual([500, 1000, 500, 2000, 500, 1000]);
  });

  it.each([
    [20, 500],
    [330, 500],
    [340, 1000],
    [900, 2000],
    [9_000, 2000],
  ])('after an answer in %d ms uses a timeout of %d ms, for ten minutes of silence', (answeredMs, enough) => {
    const { addresses, nextTimeout } = dialled();
    nextTimeout();
    addresses.recordDialSuccess(A, PEER, 0, answeredMs);
    const timeouts = Array.from({ length: 600 }, nextTimeout);
    expect(new Set(timeouts)).toEqual(new Set([enough]));
    expect([1, 2, 3, 4].map(() => nextTimeout())).toEqual([500, 1000, 500, 2000]);
    addresses.recordDialSuccess(A, PEER, 0, null);
    expect(nextTimeout()).toBe(enough);
  });

  function dialled() {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    let now = 0;
    const nextTimeout = (): number | undefined => {
      const [due] = addresses.takeDueAddresses((now += 1000), 8, nobody);
      addresses.recordDialFailure(A, now, { waitAfterAcceptMs: 0 });
      return due?.timeoutMs;
    };
    return { addresses, nextTimeout };
  }

  it('does not dial connected peers, and dials a lost one at once', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0, PEER, PEER);
    expect(addresses.takeDueAddresses(0, 8, (peer) => peer === PEER)).toEqual([]);
    expect(addresses.findNextDueTime((peer) => peer === PEER)).toBeNull();
    expect(addresses.takeDueAddresses(1, 8, nobody)).toEqual([expect.objectContaining({ text: A })]);
  });

  it('never dials two endpoints of one peer at once', () => {
    const addresses = book();
    addresses.add(A, 'found', 0, PEER, PEER);
    addresses.add(B, 'found', 0, PEER, PEER);
    expect(addresses.takeDueAddresses(0, 8, nobody).length).toBe(1);
    expect(addresses.takeDueAddresses(0, 8, nobody).length).toBe(0);
    addresses.recordDialFailure(A, 10, null);
    expect(addresses.takeDueAddresses(10, 8, nobody)).toEqual([expect.objectContaining({ text: B })]);
  });

  it('respects the limit of concurrent dials', () => {
    const addresses = book();
    addresses.add(A, 'found', 0);
    addresses.add(B, 'found', 0);
    expect(addresses.takeDueAddresses(0, 1, nobody).length).toBe(1);
  });

  it('remembers which member answered, also when that changes', () => {
    const addresses = book();
    addresses.add(A, 'found', 0);
    addresses.recordDialSuccess(A, PEER, 1, 5);
    expect(addresses.list()).toEqual([{ text: A, origin: 'found', peer: PEER }]);
    addresses.recordDialSuccess(A, OTHER, 2, 5);
    expect(addresses.list()).toEqual([{ text: A, origin: 'found', peer: OTHER }]);
  });

  it('never accepts its own address again', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    addresses.recordOwnAddress(A);
    expect(addresses.add(A, 'found', 1)).toBe('own');
    expect(addresses.add(`${B}/p2p/${OWN}`, 'found', 1)).toBe('own');
    expect(addresses.list()).toEqual([]);
  });

  it('forgets a found address that never answers, unless it is added again, and never a configured one', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    addresses.add(B, 'found', 0);
    addresses.add(B, 'found', 30_000);
    addresses.expireClaims(70_000, nobody);
    expect(addresses.list().length).toBe(2);
    addresses.expireClaims(90_001, nobody);
    expect(addresses.list()).toEqual([expect.objectContaining({ text: A })]);
  });

  it('keeps the address of a connected peer', () => {
    const addresses = book();
    addresses.add(B, 'found', 0, PEER, PEER);
    addresses.expireClaims(90_000, (peer) => peer === PEER);
    expect(addresses.list().length).toBe(1);
  });

  it('is bounded: the stalest found address makes room, and configured ones never do', () => {
    const addresses = book({ maxAddresses: 2 });
    addresses.add(A, 'found', 0);
    addresses.add(B, 'configured', 1);
    expect(addresses.add('/ip4/10.0.0.3/tcp/1', 'configured', 2)).toBe('new');
    expect(addresses.add('/ip4/10.0.0.4/tcp/1', 'found', 3)).toBe('full');
    expect(addresses.list().map(({ text }) => text)).toEqual([B, '/ip4/10.0.0.3/tcp/1']);
  });

  it('dials soon after a heal', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    for (let i = 0; i < 6; i += 1) {
      addresses.takeDueAddresses(i * 1000, 8, nobody);
      addresses.recordDialFailure(A, i * 1000, { waitAfterAcceptMs: 0 });
    }
    addresses.expediteDials(null, 5001);
    expect(addresses.findNextDueTime(nobody)).toBe(5126);
  });
});

describe('the address book of an overloaded node', () => {
  const multiplier = 8;

  it('dials an address at growing intervals, up to eight times the usual pause', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    const dials: number[] = [];
    for (let now = 0; now < 40_000; now += 10) {
      for (const { text } of addresses.takeDueAddresses(now, 8, nobody, multiplier)) {
        dials.push(now);
        addresses.recordDialFailure(text, now, null);
      }
    }
    const gaps = dials.slice(1).map((at, i) => at - (dials[i] ?? 0));
    expect(gaps).toEqual([2000, 3000, 4500, 6750, 8000, 8000]);
  });

  it('lets half of the others dial first, and dials them after the head start, or at once when calm', () => {
    const addresses = pairedTable();
    addresses.add(A, 'configured', 0);
    addresses.add(B, 'configured', 0);
    expect(addresses.takeDueAddresses(0, 8, nobody, multiplier).map(({ text }) => text)).toEqual([A]);
    expect(addresses.findNextDueTime(nobody, multiplier)).toBe(17_500);
    expect(addresses.takeDueAddresses(17_499, 8, nobody, multiplier)).toEqual([]);
    expect(addresses.takeDueAddresses(100, 8, nobody).map(({ text }) => text)).toEqual([B]);
  });

  it('lets the other side dial first again after a connection is lost', () => {
    const addresses = pairedTable();
    addresses.add(B, 'configured', 0, PEER, PEER);
    addresses.expediteDials(PEER, 60_000, multiplier);
    expect(addresses.takeDueAddresses(62_000, 8, nobody, multiplier)).toEqual([]);
    expect(addresses.takeDueAddresses(77_500, 8, nobody, multiplier).length).toBe(1);
  });

  it('lets the other side dial first after a heal, also when calm, but not for long', () => {
    const addresses = pairedTable();
    addresses.add(A, 'configured', 0, OTHER, OTHER);
    addresses.add(B, 'configured', 0, PEER, PEER);
    for (const peer of [OTHER, PEER]) addresses.yieldTo(peer, 1_000);
    addresses.expediteDials(null, 1_000);
    expect(addresses.takeDueAddresses(1_599, 8, nobody).map(({ text }) => text)).toEqual([A]);
    expect(addresses.takeDueAddresses(1_600, 8, nobody).map(({ text }) => text)).toEqual([B]);
  });

  it('spreads the dials that can wait, and postpones each of them only once', () => {
    const isSecond = (endpoint: string): boolean => endpoint === B;
    const addresses = new AddressBook(OWN, () => 0.25, OPTIONS, isSecond);
    addresses.add(A, 'configured', 0, OTHER, OTHER);
    addresses.add(B, 'configured', 0, PEER, PEER);
    const takeDueTexts = (now: number): string[] =>
      addresses.takeDueAddresses(now, 8, nobody).map(({ text }) => text);

    addresses.spreadDials(1_000, () => true);
    addresses.spreadDials(1_200, () => true);

    expect(takeDueTexts(1_299)).toEqual([]);
    expect(takeDueTexts(1_300)).toEqual([A]);
    expect(takeDueTexts(2_199)).toEqual([]);
    expect(takeDueTexts(2_200)).toEqual([B]);
  });

  it('does not postpone an urgent dial', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0, OTHER, OTHER);
    addresses.add(B, 'configured', 0, PEER, PEER);

    addresses.spreadDials(1_000, (peer) => peer === OTHER);

    expect(addresses.takeDueAddresses(1_000, 8, nobody).map(({ text }) => text)).toEqual([B]);
  });

  it('keeps its longer pauses when another peer connects', () => {
    const addresses = book();
    addresses.add(A, 'configured', 0);
    for (let i = 0; i < 6; i += 1) {
      addresses.takeDueAddresses(i * 10_000, 8, nobody, multiplier);
      addresses.recordDialFailure(A, i * 10_000, { waitAfterAcceptMs: 0 });
    }
    addresses.expediteDials(null, 50_001, multiplier);
    expect(addresses.findNextDueTime(nobody, multiplier)).toBe(51_001);
  });

  it('dials addresses that are due at once in a random order of its own', () => {
    const orders = [0.9, 0.1].map((first) => {
      const dice = [first, 0.5];
      const addresses = new AddressBook(OWN, () => dice.shift() ?? 0.5, OPTIONS);
      addresses.add(A, 'configured', 0);
      addresses.add(B, 'configured', 0);
      return addresses.takeDueAddresses(0, 8, nobody).map(({ text }) => text);
    });
    expect(orders).toEqual([
      [B, A],
      [A, B],
    ]);
  });

  function pairedTable(): AddressBook {
    return new AddressBook(
      OWN,
      () => 1,
      OPTIONS,
      (endpoint) => endpoint === B,
    );
  }
});
