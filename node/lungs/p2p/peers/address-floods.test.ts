/** One member's words fill only its share of the peer table, however patient it is. */
import { identityFrom } from '../../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { PeerTable } from './peer-table.ts';
import { P2P_DEFAULTS } from '../options.ts';

const [LIAR, HONEST, ABSENT] = [identityFrom(2).id, identityFrom(3).id, identityFrom(4).id];
const { addressForgetMs } = P2P_DEFAULTS;
const ENDPOINT = '/ip4/10.0.0.1/tcp/9000';
const junk = (n: number): string => `/ip4/10.6.6.6/tcp/${n}`;
const connected = (peer: NodeId): boolean => peer !== ABSENT;

const LIES: readonly [string, (table: PeerTable, endpoint: string, now: number) => void][] = [
  [
    'introduces as its own',
    (table, endpoint, now) => table.add(`${endpoint}/p2p/${LIAR}`, 'found', now, LIAR),
  ],
  [
    'tells of a connected member',
    (table, endpoint, now) => table.add(`${endpoint}/p2p/${HONEST}`, 'told', now, LIAR),
  ],
  [
    'tells of an absent member',
    (table, endpoint, now) => table.add(`${endpoint}/p2p/${ABSENT}`, 'told', now, LIAR),
  ],
  [
    'tells and then announces',
    (table, endpoint, now) => {
      table.add(endpoint, 'told', now, LIAR);
      table.announced(LIAR, [endpoint], now);
    },
  ],
  [
    'tells and answers at',
    (table, endpoint, now) => {
      table.add(endpoint, 'told', now, LIAR);
      table.proven(endpoint, LIAR, now, 1);
    },
  ],
];

describe.each(LIES)('addresses that a liar %s', (_how, lie) => {
  it('leave room for what others tell', () => {
    const table = newTable();
    flood(table, 3_600);
    expect(table.add(ENDPOINT, 'told', 3_600_000, HONEST)).toBe('new');
    expect(table.list()).toHaveLength(P2P_DEFAULTS.addressesPerSourceMax + 1);
  });

  it.each([HONEST, null])('do not push out an address that %s has named', (source) => {
    const table = newTable();
    table.add(ENDPOINT, 'found', 0, source);
    flood(table, 590);
    expect(textsOf(table)).toContain(ENDPOINT);
  });

  function flood(table: PeerTable, seconds: number): void {
    for (let n = 1; n <= seconds; n += 1) {
      lie(table, junk(n), n * 1_000);
      table.forget(n * 1_000, connected);
    }
  }
});

it.each<[string, (table: PeerTable) => void]>([
  ['configured', (table) => table.add(ENDPOINT, 'configured', 0)],
  ['told by another member', (table) => table.add(ENDPOINT, 'told', 0, HONEST)],
  ['announced', (table) => table.announced(HONEST, [ENDPOINT], 0)],
  ['answered at', (table) => table.proven(ENDPOINT, HONEST, 0, 1)],
])('keeps an address that leaves the share of a liar if it was also %s', (_how, confirm) => {
  const table = newTable();
  table.add(ENDPOINT, 'told', 0, LIAR);
  confirm(table);
  for (let n = 1; n <= 100; n += 1) table.add(junk(n), 'told', n, LIAR);
  expect(textsOf(table)).toContain(ENDPOINT);
});

it.each([HONEST, null])('still dials an endpoint that a liar withdraws if %s has named it too', (source) => {
  const table = newTable();
  table.announced(LIAR, [ENDPOINT], 0);
  table.add(`${ENDPOINT}/p2p/${ABSENT}`, 'told', 1, source);
  table.announced(LIAR, [junk(1)], 2);
  expect(table.takeDue(3, 8, connected)).toMatchObject([{ text: ENDPOINT, peer: ABSENT }]);
});

it('forgets hearsay about a connected member, and keeps what the member said itself', () => {
  const table = newTable();
  table.add(`${junk(1)}/p2p/${HONEST}`, 'told', 0, LIAR);
  table.announced(HONEST, [ENDPOINT], 0);
  table.forget(addressForgetMs + 1, connected);
  expect(textsOf(table)).toEqual([ENDPOINT]);
});

it('still dials a member that is lost after a long time in which nothing was dialled', () => {
  const table = newTable();
  table.announced(ABSENT, [ENDPOINT], 0);
  const now = 2 * addressForgetMs;
  table.hurry(ABSENT, now);
  table.forget(now, connected);
  expect(table.takeDue(now, 8, connected)).toMatchObject([{ text: ENDPOINT }]);
});

describe('a table that many liars have filled', () => {
  it.each([16, 40])('takes what another member tells, with %i liars', (liars) => {
    const table = newTable();
    fill(table, liars);
    expect(table.add(ENDPOINT, 'told', 2, HONEST)).toBe('new');
    expect(table.list()).toHaveLength(P2P_DEFAULTS.addressesMax);
  });

  it.each([HONEST, null])('keeps an older address that %s has named, also if a liar repeats it', (source) => {
    const table = newTable();
    table.add(ENDPOINT, 'found', 0, identityFrom(10).id);
    table.add(ENDPOINT, 'found', 0, source);
    fill(table, 20, 31);
    expect(textsOf(table)).toContain(ENDPOINT);
  });

  function fill(table: PeerTable, liars: number, each = P2P_DEFAULTS.addressesPerSourceMax): void {
    for (let liar = 0; liar < liars; liar += 1) {
      const { id } = identityFrom(10 + liar);
      for (let n = 1; n <= each; n += 1) table.add(junk(liar * each + n), 'found', 1, id);
    }
  }
});

function newTable(): PeerTable {
  return new PeerTable(identityFrom(1).id, () => 1, P2P_DEFAULTS);
}

function textsOf(table: PeerTable): readonly string[] {
  return table.list().map(({ text }) => text);
}
