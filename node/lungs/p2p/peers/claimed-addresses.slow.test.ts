/** A claim that a member is at an address proves nothing, so it must not keep a node from dialling there. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import {
  beaconOf,
  until,
  identityFrom,
  linked,
  realClock,
  Recorded,
  silentLogger,
  timersEnded,
} from '../../../test/contract/lung-kit.ts';
import { freePort } from '../../../../test/support/node-process.ts';
import type { Logger } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { AddressBook } from './address-book.ts';
import { P2P_DEFAULTS } from '../options.ts';
import { P2pLung } from '../p2p-lung.ts';

const OWN = identityFrom(1).id;
const LIAR = identityFrom(2).id;
const HONEST = identityFrom(3).id;
const ENDPOINT = '/ip4/10.0.0.1/tcp/9000';
const onlyLiar = (peer: NodeId | null): boolean => peer === LIAR;

const CLAIMS: readonly [string, (book: AddressBook, now: number) => void][] = [
  ['announces', (book, now) => book.recordAnnouncement(LIAR, [ENDPOINT], now)],
  ['introduces', (book, now) => book.add(`${ENDPOINT}/p2p/${LIAR}`, 'found', now)],
  ['tells', (book, now) => book.add(`${ENDPOINT}/p2p/${LIAR}`, 'told', now)],
];

describe.each(CLAIMS)('an address that a connected liar %s as its own', (_how, claim) => {
  it('is dialled for ever if it is configured, however often the claim is repeated', () => {
    const book = newTable();
    book.add(ENDPOINT, 'configured', 0);
    const dials = failedDials(book, 60_000, (now) => {
      claim(book, now);
      book.yieldTo(LIAR, now);
    });
    expect(dials.length).toBeGreaterThan(3);
    expect(book.findNextDueTime(onlyLiar)).toBeLessThanOrEqual(90_000);
  });

  it.each(['configured', 'found'] as const)(
    'is dialled ever more rarely, but every 30 s, if it is %s',
    (origin) => {
      const book = newTable();
      const times: number[] = [];
      for (let now = 0; now < 130_000; now += 100) {
        book.add(ENDPOINT, origin, now);
        claim(book, now);
        if (book.takeDueAddresses(now, 8, onlyLiar).length === 0) continue;
        times.push(now / 1_000);
        book.recordDialFailure(ENDPOINT, now, { waitAfterAcceptMs: 0 });
      }
      expect(times).toEqual([3, 4, 6, 10, 18, 34, 64, 94, 124]);
    },
  );

  it('gets the longest timeout each time, so that a distant member need not wait for several checks', () => {
    const book = rarelyChecked();
    for (const now of [100_000, 130_000, 160_000]) {
      expect(book.takeDueAddresses(now, 8, onlyLiar)).toMatchObject([{ timeoutMs: 2_000 }]);
      book.recordDialFailure(ENDPOINT, now, { waitAfterAcceptMs: 0 });
    }
  });

  it('is dialled at once, and at the usual pace, when the link is lost', () => {
    const book = rarelyChecked();
    expect(book.takeDueAddresses(40_000, 8, () => false)).toMatchObject([{ text: ENDPOINT, timeoutMs: 500 }]);
    book.recordDialFailure(ENDPOINT, 40_000, { waitAfterAcceptMs: 0 });
    expect(book.findNextDueTime(() => false)).toBe(41_000);
  });

  it('is dialled at once when a missing member is said to be there', () => {
    const book = rarelyChecked();
    book.add(`${ENDPOINT}/p2p/${HONEST}`, 'told', 40_000);
    expect(book.takeDueAddresses(40_000, 8, onlyLiar)).toHaveLength(1);
  });

  it('is dialled once after a heal, and again if that dial is abandoned', () => {
    const book = rarelyChecked();
    book.expediteDials(null, 40_000);
    expect(book.takeDueAddresses(40_000, 8, onlyLiar)).toHaveLength(1);
    book.recordAbandonedDial(ENDPOINT, 40_250);
    expect(book.takeDueAddresses(40_250, 8, onlyLiar)).toHaveLength(1);
    book.recordDialFailure(ENDPOINT, 41_000, { waitAfterAcceptMs: 0 });
    expect(book.findNextDueTime(onlyLiar)).toBe(70_250);
  });

  it.each(['found', 'told'] as const)('is dialled three times, without an id, if it is %s too', (origin) => {
    const claimedFirst = newTable();
    const claimedLast = newTable();
    claim(claimedFirst, 0);
    for (const book of [claimedFirst, claimedLast]) book.add(ENDPOINT, origin, 0);
    claim(claimedLast, 0);
    for (const book of [claimedFirst, claimedLast])
      expect(failedDials(book, 60_000)).toEqual([ENDPOINT, ENDPOINT, ENDPOINT]);
  });

  it('is dialled as long as DNS lists it', () => {
    const book = newTable();
    claim(book, 0);
    expect(failedDials(book, 600_000, (now) => book.add(ENDPOINT, 'found', now)).length).toBeGreaterThan(20);
  });

  it('is not dialled if nobody else names it', () => {
    const book = newTable();
    claim(book, 0);
    expect(failedDials(book, 60_000)).toEqual([]);
  });

  it('is not dialled during the first seconds of the link, nor after the claim has proven true', () => {
    const book = newTable();
    book.add(ENDPOINT, 'configured', 0);
    claim(book, 0);
    expect(book.findNextDueTime(onlyLiar)).toBe(3_000);
    book.recordDialSuccess(ENDPOINT, LIAR, 3_000, 1);
    expect(book.findNextDueTime(onlyLiar)).toBeNull();
  });

  it.each([null, HONEST])('is explored as a seed of a large lattice; last answer there: %s', (answered) => {
    const book = newTable(onlyLiar);
    book.add(ENDPOINT, 'configured', 0);
    if (answered !== null) book.recordDialSuccess(ENDPOINT, answered, 0, 1);
    claim(book, 0);
    book.allowExploratoryDial(onlyLiar);
    expect(failedDials(book, 60_000)).toEqual([ENDPOINT]);
  });

  it('does not wait for the dials of other addresses of the liar if it is configured', () => {
    const book = newTable();
    book.add('/ip4/10.0.0.2/tcp/9000', 'found', 0, LIAR, LIAR);
    book.takeDueAddresses(0, 8, () => false);
    book.add(ENDPOINT, 'configured', 0);
    claim(book, 0);
    expect(book.takeDueAddresses(1, 8, () => false)).toMatchObject([{ text: ENDPOINT }]);
  });

  /** The last check was at 34 s, and the next one is due at 64 s. */
  function rarelyChecked(): AddressBook {
    const book = newTable();
    book.add(ENDPOINT, 'configured', 0);
    claim(book, 0);
    failedDials(book, 40_000);
    return book;
  }
});

describe('an endpoint that a liar holds and an honest member announces', () => {
  const OTHER = identityFrom(4).id;
  const connected = (peer: NodeId): boolean => peer === LIAR || peer === OTHER;

  it.each([
    ['a connected member', OTHER],
    ['a member outside the view', identityFrom(5).id],
  ])('is dialled three times although the liar tells that %s is there', (_who, said) => {
    const book = disputed();
    for (const now of [1, 2]) book.add(`${ENDPOINT}/p2p/${said}`, 'told', now);
    expect(failedDials(book, 60_000, undefined, connected)).toEqual([ENDPOINT, ENDPOINT, ENDPOINT]);
  });

  it('goes to the honest member when the liar tells of another one and withdraws it', () => {
    const book = disputed();
    book.add(`${ENDPOINT}/p2p/${OTHER}`, 'told', 1);
    book.recordAnnouncement(LIAR, ['/ip4/10.0.0.2/tcp/9000'], 2);
    expect(book.list()).toContainEqual({ text: ENDPOINT, origin: 'found', peer: HONEST });
  });

  function disputed(): AddressBook {
    const book = newTable((peer) => peer !== null && [LIAR, HONEST, OTHER].includes(peer));
    book.recordAnnouncement(LIAR, [ENDPOINT], 0);
    book.recordAnnouncement(HONEST, [ENDPOINT], 0);
    return book;
  }
});

/** A lung checks a claim only after three real seconds, so these tests wait together. */
describe('a real lung', () => {
  const lungs: P2pLung[] = [];
  const servers: Server[] = [];
  afterAll(() => Promise.all(lungs.splice(0).map((lung) => lung.stop())));
  afterAll(() => servers.splice(0).forEach((server) => server.close()));
  afterAll(timersEnded);

  it.concurrent('links with a seed that starts after a connected member has claimed its address', async () => {
    const seed = await freeEndpoint();
    const liar = await started(2, []);
    const node = await started(1, [seed, ...liar.lung.getListenMultiaddrs()]);
    await linked(node, liar);
    node.lung.addAddress(`${seed}/p2p/${LIAR}`, true);
    await linked(node, await started(3, [], seed));
  }, 30_000);

  it.concurrent.each([
    [0, 0],
    [1_300, 0],
    [0, 600],
  ])(
    'checks a true claim without harm to a quiet link; answer after %d ms, round trip %d ms',
    async (ms, rttMs) => {
      const listen = await freeEndpoint();
      const member = await started(3, [], listen);
      const slowDials = new Set<Socket>();
      const seed = ms + rttMs === 0 ? listen : await slowWayTo(listen, ms, rttMs, slowDials);
      const failed: unknown[] = [];
      const node = await started(1, [], undefined, (_message, fields) => failed.push(fields?.['address']));
      member.lung.addAddress(node.lung.getListenMultiaddrs()[0] ?? '');
      await linked(node, member);
      if (seed !== listen) node.lung.addAddress(`${seed}/p2p/${HONEST}`, true);
      await until('announced', () => node.lung.listPeerAddresses(HONEST).some((one) => one.startsWith(seed)));
      node.lung.addAddress(seed);
      // Members that are no neighbours send heartbeats seconds apart, so these are the last ones before the check.
      node.lung.perform({ type: 'beat', peer: member.id, beacon: beaconOf('a', 1) });
      member.lung.perform({ type: 'beat', peer: node.id, beacon: beaconOf('a', 1) });
      await until('checked', () => failed.includes(seed) || node.all('link').length > 1);
      await until('the member has seen the end of the check', () => slowDials.size === 0);
      const heard = node.all('peer-seen').length;
      await until('the link still carries', () => {
        member.lung.perform({ type: 'beat', peer: node.id, beacon: beaconOf('a', 1) });
        return node.all('peer-seen').length > heard;
      });
      expect([node, member].map((one) => one.all('link').length)).toEqual([1, 1]);
      expect([...node.all('refused'), ...member.all('refused')]).toEqual([]);
    },
    30_000,
  );

  it.concurrent('keeps only the last addresses that one member has named', async () => {
    const { lung } = await started(1, []);
    lung.perform({ type: 'view', peers: [] });
    for (let port = 1; port <= 100; port += 1) lung.addAddress(`/ip4/127.0.0.1/tcp/${port}`, true, LIAR);
    expect(lung.listKnownAddresses()).toHaveLength(P2P_DEFAULTS.maxAddressesPerSource);
  });

  it.concurrent('sends no heartbeats for checks that nobody answers', async () => {
    const seed = await freeEndpoint();
    const member = await started(3, []);
    const failed: unknown[] = [];
    const node = await started(
      1,
      [seed, ...member.lung.getListenMultiaddrs()],
      undefined,
      (_message, fields) => failed.push(fields?.['address']),
    );
    await linked(node, member);
    const beats = (): number => member.all('peer-seen').filter(({ beacon }) => beacon !== null).length;
    node.lung.perform({ type: 'beat', peer: member.id, beacon: beaconOf('a', 1) });
    await until('heard', () => beats() === 1);
    // As behind a firewall: the member is said to be at an address that this node cannot reach.
    node.lung.addAddress(`${seed}/p2p/${HONEST}`, true);
    failed.length = 0;
    await until('checked', () => failed.filter((address) => address === seed).length >= 3);
    expect(beats()).toBe(1);
  }, 30_000);

  /** @returns another endpoint of the same member, where it answers this much later */
  async function slowWayTo(
    endpoint: string,
    lateMs: number,
    rttMs: number,
    slowDials: Set<Socket>,
  ): Promise<string> {
    const server = createServer((near) => {
      near.on('error', () => undefined);
      realClock.setTimer(lateMs, () => {
        const far = connect(Number(endpoint.split('/').at(-1)), '127.0.0.1');
        slowDials.add(far.on('close', () => slowDials.delete(far)));
        forward(near, far, rttMs / 2);
        forward(far, near, rttMs / 2);
      });
    });
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`;
  }

  async function started(
    n: number,
    bootstrap: readonly string[],
    listen = '/ip4/127.0.0.1/tcp/0',
    debug: Logger['debug'] = () => undefined,
  ) {
    const identity = identityFrom(n);
    const lung = new P2pLung(
      { identity, logger: { ...silentLogger, debug }, clock: realClock, random: Math.random },
      {
        listen: [listen],
        topic: 'test',
        clusterKey: new Uint8Array(32).fill(1),
        bootstrap,
        dialTimeoutsMs: [2_000],
        // A pause must not end a first connection. The other side would dial back, and so prove the claimed address.
        handshakeTimeoutMs: 30_000,
        minGossipTimeoutMs: 30_000,
        maxGossipTimeoutMs: 30_000,
      },
    );
    lungs.push(lung);
    const member = Object.assign(new Recorded(lung, identity.id), { lung });
    await member.start();
    return member;
  }
});

function newTable(isWanted: (peer: NodeId | null) => boolean = () => true): AddressBook {
  return new AddressBook(
    OWN,
    () => 1,
    P2P_DEFAULTS,
    () => true,
    isWanted,
  );
}

/** @returns what is dialled while nobody answers */
function failedDials(
  book: AddressBook,
  untilMs: number,
  meanwhile?: (now: number) => void,
  connected: (peer: NodeId) => boolean = onlyLiar,
): string[] {
  const dials: string[] = [];
  for (let now = 0; now < untilMs; now += 100) {
    meanwhile?.(now);
    for (const { text } of book.takeDueAddresses(now, 8, connected)) {
      dials.push(text);
      book.recordDialFailure(text, now, null);
    }
  }
  return dials;
}

/** Passes each chunk on this much later, and the end of the connection after them. */
function forward(from: Socket, to: Socket, ms: number): void {
  from.on('error', () => undefined);
  from.on('data', (chunk) => realClock.setTimer(ms, () => to.write(chunk)));
  from.on('close', () => realClock.setTimer(ms, () => to.end()));
}

async function freeEndpoint(): Promise<string> {
  return `/ip4/127.0.0.1/tcp/${await freePort()}`;
}
