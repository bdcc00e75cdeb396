/** One member's words fill only its share of the address book, however patient it is. */
import { identityFrom } from '../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { AddressBook } from './address-book.ts';
import { P2P_DEFAULTS } from '../options.ts';

const LIAR = identityFrom(2).id;
const HONEST = identityFrom(3).id;
const ABSENT = identityFrom(4).id;
const { addressForgetMs } = P2P_DEFAULTS;
const ENDPOINT = '/ip4/10.0.0.1/tcp/9000';
const junk = (n: number): string => `/ip4/10.6.6.6/tcp/${n}`;
const connected = (peer: NodeId): boolean => peer !== ABSENT;

const LIES: readonly [string, (book: AddressBook, endpoint: string, now: number) => void][] = [
  ['introduces as its own', (book, endpoint, now) => book.add(`${endpoint}/p2p/${LIAR}`, 'found', now, LIAR)],
  [
    'tells of a connected member',
    (book, endpoint, now) => book.add(`${endpoint}/p2p/${HONEST}`, 'told', now, LIAR),
  ],
  [
    'tells of an absent member',
    (book, endpoint, now) => book.add(`${endpoint}/p2p/${ABSENT}`, 'told', now, LIAR),
  ],
  [
    'tells and then announces',
    (book, endpoint, now) => {
      book.add(endpoint, 'told', now, LIAR);
      book.recordAnnouncement(LIAR, [endpoint], now);
    },
  ],
  [
    'tells and answers at',
    (book, endpoint, now) => {
      book.add(endpoint, 'told', now, LIAR);
      book.recordDialSuccess(endpoint, LIAR, now, 1);
    },
  ],
];

describe.each(LIES)('addresses that a liar %s', (_how, lie) => {
  it('leave room for what others tell', () => {
    const book = newTable();
    flood(book, 3_600);
    expect(book.add(ENDPOINT, 'told', 3_600_000, HONEST)).toBe('new');
    expect(book.list()).toHaveLength(P2P_DEFAULTS.maxAddressesPerSource + 1);
  });

  it.each([HONEST, null])('do not push out an address that %s has named', (source) => {
    const book = newTable();
    book.add(ENDPOINT, 'found', 0, source);
    flood(book, 590);
    expect(textsOf(book)).toContain(ENDPOINT);
  });

  function flood(book: AddressBook, seconds: number): void {
    for (let n = 1; n <= seconds; n += 1) {
      lie(book, junk(n), n * 1_000);
      book.expireClaims(n * 1_000, connected);
    }
  }
});

it.each<[string, (book: AddressBook) => void]>([
  ['configured', (book) => book.add(ENDPOINT, 'configured', 0)],
  ['told by another member', (book) => book.add(ENDPOINT, 'told', 0, HONEST)],
  ['announced', (book) => book.recordAnnouncement(HONEST, [ENDPOINT], 0)],
  ['answered at', (book) => book.recordDialSuccess(ENDPOINT, HONEST, 0, 1)],
])('keeps an address that leaves the share of a liar if it was also %s', (_how, confirm) => {
  const book = newTable();
  book.add(ENDPOINT, 'told', 0, LIAR);
  confirm(book);
  for (let n = 1; n <= 100; n += 1) book.add(junk(n), 'told', n, LIAR);
  expect(textsOf(book)).toContain(ENDPOINT);
});

it.each([HONEST, null])('still dials an endpoint that a liar withdraws if %s has named it too', (source) => {
  const book = newTable();
  book.recordAnnouncement(LIAR, [ENDPOINT], 0);
  book.add(`${ENDPOINT}/p2p/${ABSENT}`, 'told', 1, source);
  book.recordAnnouncement(LIAR, [junk(1)], 2);
  expect(book.takeDueAddresses(3, 8, connected)).toMatchObject([{ text: ENDPOINT, peer: ABSENT }]);
});

it('forgets hearsay about a connected member, and keeps what the member said itself', () => {
  const book = newTable();
  book.add(`${junk(1)}/p2p/${HONEST}`, 'told', 0, LIAR);
  book.recordAnnouncement(HONEST, [ENDPOINT], 0);
  book.expireClaims(addressForgetMs + 1, connected);
  expect(textsOf(book)).toEqual([ENDPOINT]);
});

it('still dials a member that is lost after a long time in which nothing was dialled', () => {
  const book = newTable();
  book.recordAnnouncement(ABSENT, [ENDPOINT], 0);
  const now = 2 * addressForgetMs;
  book.expediteDials(ABSENT, now);
  book.expireClaims(now, connected);
  expect(book.takeDueAddresses(now, 8, connected)).toMatchObject([{ text: ENDPOINT }]);
});

describe('an address book that many liars have filled', () => {
  it.each([16, 40])('takes what another member tells, with %i liars', (liars) => {
    const book = newTable();
    fill(book, liars);
    expect(book.add(ENDPOINT, 'told', 2, HONEST)).toBe('new');
    expect(book.list()).toHaveLength(P2P_DEFAULTS.maxAddresses);
  });

  it.each([HONEST, null])('keeps an older address that %s has named, also if a liar repeats it', (source) => {
    const book = newTable();
    book.add(ENDPOINT, 'found', 0, identityFrom(10).id);
    book.add(ENDPOINT, 'found', 0, source);
    fill(book, 20, 31);
    expect(textsOf(book)).toContain(ENDPOINT);
  });

  function fill(book: AddressBook, liars: number, each = P2P_DEFAULTS.maxAddressesPerSource): void {
    for (let liar = 0; liar < liars; liar += 1) {
      const { id } = identityFrom(10 + liar);
      for (let n = 1; n <= each; n += 1) book.add(junk(liar * each + n), 'found', 1, id);
    }
  }
});

function newTable(): AddressBook {
  return new AddressBook(identityFrom(1).id, () => 1, P2P_DEFAULTS);
}

function textsOf(book: AddressBook): readonly string[] {
  return book.list().map(({ text }) => text);
}
