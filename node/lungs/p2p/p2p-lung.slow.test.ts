/** What the P2P lung promises beyond the contract of every lung: membership, failing to start, and healing. */
import { execFile } from 'node:child_process';
import net from 'node:net';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { jest } from '@jest/globals';
import {
  identityFrom,
  linked,
  realClock,
  Recorded,
  silentLogger,
  timersEnded,
  until,
  beaconOf,
} from '../../test/contract/lung-kit.ts';
import { SilentProxy } from '../../test/contract/lung-proxy.ts';
import type { Clock, TrafficCounter, LungEvent } from '../../ports.ts';
import { AddressBook } from './peers/address-book.ts';
import { P2pLung } from './p2p-lung.ts';
import type { P2pLungDependencies } from './p2p-lung.ts';
import { P2pStartError } from '../../errors.ts';
import type { P2pTuning, P2pSettings } from './options.ts';

const KEY = new Uint8Array(32).fill(1);
const HERE = '/ip4/127.0.0.1/tcp/0';
const cleanups: (() => Promise<void>)[] = [];

afterEach(async () => {
  await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
});

afterAll(timersEnded);

interface Member extends Recorded {
  readonly lung: P2pLung;
}

function member(
  seedByte: number,
  options: Partial<P2pSettings & P2pTuning> = {},
  modules: Partial<P2pLungDependencies> = {},
): Member {
  const identity = identityFrom(seedByte);
  const lung = new P2pLung(
    { identity, logger: silentLogger, clock: realClock, random: Math.random, ...modules },
    { listen: [HERE], topic: 'test', clusterKey: KEY, bootstrap: [], ...options },
  );
  cleanups.push(() => lung.stop());
  return Object.assign(new Recorded(lung, identity.id), { lung });
}

async function started(
  seedByte: number,
  options: Partial<P2pSettings & P2pTuning> = {},
  modules: Partial<P2pLungDependencies> = {},
): Promise<Member> {
  const made = member(seedByte, options, modules);
  await made.start();
  return made;
}

function portOf(of: Member): number {
  return Number(of.lung.getListenMultiaddrs()[0]?.split('/')[4]);
}

async function proxyTo(of: Member): Promise<{ readonly proxy: SilentProxy; readonly address: string }> {
  const proxy = new SilentProxy(portOf(of));
  cleanups.push(() => proxy.stop());
  return { proxy, address: `/ip4/127.0.0.1/tcp/${await proxy.start()}` };
}

/** Two members that can reach each other only through a proxy. */
async function proxied(): Promise<{ readonly a: Member; readonly b: Member; readonly proxy: SilentProxy }> {
  const b = await started(2, { maxAddressesPerPeer: 0 });
  const { proxy, address } = await proxyTo(b);
  const a = await started(1, { maxAddressesPerPeer: 0, bootstrap: [address] });
  await linked(a, b);
  return { a, b, proxy };
}

async function gossipFlows(from: Member, to: Member): Promise<void> {
  let count = 0;
  const tag = `${from.id} ${performance.now()}`;
  await until('gossip arrives', () => {
    from.lung.perform({ type: 'publish', bytes: Buffer.from(`${tag} ${(count += 1)}`) });
    return to.all('gossip').some((event) => Buffer.from(event.bytes).toString().startsWith(tag));
  });
}

describe('membership', () => {
  it('has the id of its identity', async () => {
    const a = await started(1);
    expect(a.lung.getListenMultiaddrs()).toEqual([
      expect.stringMatching(new RegExp(`^/ip4/127.0.0.1/tcp/\\d+/p2p/${a.id}$`)),
    ]);
  });

  it('never links to a peer with another cluster key, and reports the stranger', async () => {
    const a = await started(1, { handshakeTimeoutMs: 300 });
    const b = await started(2, {
      handshakeTimeoutMs: 300,
      clusterKey: new Uint8Array(32).fill(2),
      bootstrap: a.lung.getListenMultiaddrs(),
    });
    await until('a refused', () => a.all('refused').some((event) => event.what === 'peer'));
    await until('b was refused', () => b.all('refused').some((event) => event.what === 'peer'));
    expect([...a.all('link'), ...b.all('link')]).toEqual([]);
  });

  it('does not call a member a stranger when it stops during a handshake', async () => {
    let dials = 0;
    const server = net.createServer((socket) => {
      socket.on('error', () => undefined);
      dials += 1;
      if (dials > 1) {
        socket.resume();
        return;
      }
      socket.write(Buffer.alloc(24));
      socket.on('data', () => socket.bytesRead > 24 && socket.resetAndDestroy());
    });
    const a = await dialling(server);
    await until('a dials again', () => dials > 1);
    expect(a.all('refused')).toEqual([]);
  });

  it.each<[string, (socket: net.Socket) => void, RegExp]>([
    [
      'a wrong greeting with its nonce',
      (socket) => socket.write(Buffer.alloc(80)),
      /does not have the cluster key$/,
    ],
    [
      'no greeting, as a member with another key does',
      (socket) => {
        socket.write(Buffer.alloc(24));
        socket.on('data', () => socket.bytesRead > 24 && socket.resetAndDestroy());
      },
      /may have a different cluster key/,
    ],
  ])('names the cluster key when the dialled side sends %s', async (_what, answer, reason) => {
    const server = net.createServer((socket) => answer(socket.on('error', () => undefined).resume()));
    const a = await dialling(server);
    await until('a was refused', () => a.all('refused').length > 0);
    expect(a.all('refused')[0]?.reason).toMatch(reason);
  });

  it('does not link to a peer of another topic', async () => {
    const a = await started(1, { minGossipTimeoutMs: 200 });
    const b = await started(2, {
      topic: 'other',
      minGossipTimeoutMs: 200,
      bootstrap: a.lung.getListenMultiaddrs(),
    });
    await until('connected for a while', () => {
      a.lung.perform({
        type: 'send-request',
        peer: b.id,
        exchange: 1,
        bytes: new Uint8Array(1),
        timeoutMs: 500,
      });
      return b.all('request-received').length >= 20;
    });
    expect([...a.all('link'), ...b.all('link')]).toEqual([]);
  });
});

describe('starting', () => {
  it('fails with p2p_listen_failed when the port is taken, and leaves nothing running', async () => {
    const holder = net.createServer();
    await new Promise<void>((resolve) => {
      holder.listen(0, '127.0.0.1', resolve);
    });
    cleanups.push(
      () =>
        new Promise((resolve) => {
          holder.close(() => resolve());
        }),
    );
    const { port } = holder.address() as AddressInfo;
    const a = member(1, { listen: [`/ip4/127.0.0.1/tcp/${port}`] });
    await expect(a.start()).rejects.toEqual(
      expect.objectContaining({ code: 'p2p_listen_failed', message: expect.stringContaining('EADDRINUSE') }),
    );
    expect(a.lung.getListenMultiaddrs()).toEqual([]);
  });

  it('fails when one of two ports is taken', async () => {
    const b = await started(2);
    const a = member(1, { listen: [HERE, `/ip4/127.0.0.1/tcp/${portOf(b)}`] });
    await expect(a.start()).rejects.toBeInstanceOf(P2pStartError);
  });

  it('fails with p2p_listen_failed on an invalid address', async () => {
    await expect(member(1, { listen: ['nonsense'] }).start()).rejects.toEqual(
      expect.objectContaining({ code: 'p2p_listen_failed' }),
    );
  });

  it('fails with p2p_start_timeout when it takes too long', async () => {
    const hasty: Clock = {
      ...realClock,
      setTimer: (_ms, run) => {
        queueMicrotask(run);
        return () => undefined;
      },
    };
    await expect(member(1, {}, { clock: hasty }).start()).rejects.toEqual(
      expect.objectContaining({ code: 'p2p_start_timeout' }),
    );
  });

  it('fails with p2p_bad_key on a short cluster key', async () => {
    await expect(member(1, { clusterKey: new Uint8Array(16) }).start()).rejects.toEqual(
      expect.objectContaining({ code: 'p2p_bad_key' }),
    );
  });

  it('fails with p2p_bad_key when the seed is not the identity’s', async () => {
    const identity = { ...identityFrom(1), id: identityFrom(2).id };
    const lung = new P2pLung(
      { identity, logger: silentLogger, clock: realClock, random: Math.random },
      { listen: [], topic: 'test', clusterKey: KEY, bootstrap: [] },
    );
    await expect(lung.start(() => undefined)).rejects.toEqual(
      expect.objectContaining({ code: 'p2p_bad_key' }),
    );
  });

  it('abandons a start when stopped', async () => {
    const a = member(1);
    const start = a.start();
    const stop = a.lung.stop();
    await expect(start).rejects.toEqual(expect.objectContaining({ code: 'p2p_stopped' }));
    await stop;
  });

  it('lets the process exit after stop', async () => {
    const here = (file: string): string => JSON.stringify(new URL(file, import.meta.url).href);
    const script = `
      const { P2pLung } = await import(${here('p2p-lung.ts')});
      const kit = await import(${here('../../test/contract/lung-kit.ts')});
      const { identityFrom, linked, realClock, Recorded, silentLogger, beaconOf } = kit;
      const make = async (seed, bootstrap) => {
        const identity = identityFrom(seed);
        const modules = { identity, logger: silentLogger, clock: realClock, random: Math.random };
        const options = { listen: ['${HERE}'], topic: 't', clusterKey: new Uint8Array(32), bootstrap };
        const lung = new P2pLung(modules, options);
        const recorded = new Recorded(lung, identity.id);
        await recorded.start();
        return recorded;
      };
      const a = await make(1, []);
      const b = await make(2, [...a.lung.getListenMultiaddrs(), '/ip4/127.0.0.1/tcp/9']);
      await linked(a, b);
      a.lung.perform({ type: 'beat', peer: b.id, beacon: beaconOf('a', 1) });
      a.lung.perform({ type: 'send-request', peer: b.id, exchange: 1, bytes: new Uint8Array(9), timeoutMs: 60000 });
      await Promise.all([a.lung.stop(), b.lung.stop()]);
      console.log('stopped');`;
    const run = promisify(execFile);
    const { stdout } = await run(process.execPath, ['--input-type=module', '-e', script], {
      timeout: 20_000,
    });
    expect(stdout.trim()).toBe('stopped');
  });
});

describe('gossip', () => {
  it('is relayed by a node in the middle', async () => {
    const b = await started(2);
    const a = await started(1, { bootstrap: b.lung.getListenMultiaddrs() });
    const c = await started(3, { bootstrap: b.lung.getListenMultiaddrs() });
    await Promise.all([linked(a, b), linked(c, b)]);
    await gossipFlows(a, c);
    expect(c.all('gossip').every((event) => event.peer === b.id)).toBe(true);
    expect(c.isLinked(a.id)).toBe(false);
  });
});

describe('finding peers', () => {
  it('ends with one working link when both dial at once', async () => {
    const a = await started(1);
    const b = await started(2);
    a.lung.addAddress(`/ip4/127.0.0.1/tcp/${portOf(b)}`);
    b.lung.addAddress(`/ip4/127.0.0.1/tcp/${portOf(a)}`);
    await linked(a, b);
    await Promise.all([gossipFlows(a, b), gossipFlows(b, a)]);
  });

  it('learns the id at an address without one, and drops its own address', async () => {
    const a = await started(1);
    const b = await started(2);
    a.lung.addAddress(`/ip4/127.0.0.1/tcp/${portOf(a)}`);
    a.lung.addAddress(`/ip4/127.0.0.1/tcp/${portOf(b)}`);
    await linked(a, b);
    await until('learned', () => a.lung.listKnownAddresses().length === 1);
    expect(a.lung.listKnownAddresses()).toEqual([expect.objectContaining({ peer: b.id })]);
    a.lung.addAddress(`/ip4/127.0.0.1/tcp/${portOf(a)}`);
    expect(a.lung.listKnownAddresses().length).toBe(1);
    expect(a.all('refused')).toEqual([]);
  });

  it('keeps the link when a second address leads to a connected member', async () => {
    const { a, b } = await proxied();
    a.lung.addAddress(`/ip4/127.0.0.1/tcp/${portOf(b)}`);
    const { address } = await proxyTo(b);
    a.lung.addAddress(address);
    await until('learned', () => {
      a.lung.perform({ type: 'beat', peer: b.id, beacon: beaconOf('a', 1) });
      b.lung.perform({ type: 'beat', peer: a.id, beacon: beaconOf('a', 1) });
      return a.lung.listKnownAddresses().every((known) => known.peer === b.id);
    });
    await gossipFlows(b, a);
    expect(a.isLinked(b.id)).toBe(true);
  });

  it('spreads its dials after a new link, but only to unconnected members that HTTP reaches', async () => {
    const spreadDials = jest.spyOn(AddressBook.prototype, 'spreadDials');
    cleanups.push(async () => spreadDials.mockRestore());
    const connected = await started(2);
    const reachedId = identityFrom(3).id;
    const unreachedId = identityFrom(4).id;

    const dialler = await started(
      1,
      { bootstrap: connected.lung.getListenMultiaddrs() },
      { isReachedOverHttp: (peer) => peer !== unreachedId },
    );
    await linked(dialler, connected);

    // Both lungs have a new link, but only the dialler knows of any member that HTTP reaches.
    const postponedIds = spreadDials.mock.calls.flatMap(([_now, canWait]) =>
      [connected.id, reachedId, unreachedId].filter(canWait),
    );
    expect(new Set(postponedIds)).toEqual(new Set([reachedId]));
  });

  it('waits for a peer that starts later', async () => {
    const first = await started(2);
    const port = portOf(first);
    await first.lung.stop();
    const a = await started(1, { bootstrap: [`/ip4/127.0.0.1/tcp/${port}`] });
    const b = await started(2, { listen: [`/ip4/127.0.0.1/tcp/${port}`] });
    await linked(a, b);
  });
});

describe('a distant peer', () => {
  /** Two members with a delay of 80 ms in each direction. */
  async function far(dialTimeoutsMs: P2pTuning['dialTimeoutsMs']): Promise<readonly [Member, Member]> {
    const b = await started(2, { maxAddressesPerPeer: 0 });
    const way = net.createServer((near) => {
      const ends = net.connect(portOf(b), '127.0.0.1');
      for (const [from, to] of [
        [near, ends],
        [ends, near],
      ] as const) {
        from.on('data', (bytes) => {
          setTimeout(() => to.write(bytes), 80);
        });
        from.on('error', () => undefined);
        from.on('close', () => to.destroy());
      }
    });
    await new Promise<void>((resolve) => {
      way.listen(0, '127.0.0.1', resolve);
    });
    cleanups.push(
      () =>
        new Promise((resolve) => {
          way.close(() => resolve());
        }),
    );
    const bootstrap = [`/ip4/127.0.0.1/tcp/${(way.address() as AddressInfo).port}`];
    const a = await started(1, { maxAddressesPerPeer: 0, bootstrap, minRedialDelayMs: 50, dialTimeoutsMs });
    return [a, b];
  }

  it('is reached, because some dials have a longer timeout', async () => {
    await linked(...(await far([50, 1000])));
  });
});

describe('what members ask each other besides gossip', () => {
  it('includes where they answer HTTP, on the host from which they connect', async () => {
    const listen = { host: '0.0.0.0', port: 8123 };
    const a = await started(1);
    const b = await started(
      2,
      { bootstrap: a.lung.getListenMultiaddrs() },
      { getHttpListenAddress: () => listen },
    );
    await linked(a, b);
    expect(await a.lung.fetchHttpUrls(b.id)).toEqual(['http://127.0.0.1:8123']);
    expect(await b.lung.fetchHttpUrls(a.id)).toEqual([]);
    expect(await a.lung.fetchHttpUrls(identityFrom(9).id)).toBeNull();
    await b.lung.stop();
    expect(await a.lung.fetchHttpUrls(b.id)).toBeNull();
    expect(await b.lung.fetchHttpUrls(a.id)).toBeNull();
  });

  it('is counted in bytes by purpose', async () => {
    const bytes = new Map<string, number>();
    const onBytes: TrafficCounter = (direction, kind, n) => {
      bytes.set(`${direction} ${kind}`, (bytes.get(`${direction} ${kind}`) ?? 0) + n);
    };
    const a = await started(1, {}, { onBytes });
    const b = await started(2, { bootstrap: a.lung.getListenMultiaddrs() });
    await linked(a, b);
    b.onAsked = () => new Uint8Array(300);
    a.lung.perform({
      type: 'send-request',
      peer: b.id,
      exchange: 1,
      bytes: new Uint8Array(200),
      timeoutMs: 5000,
    });
    a.lung.perform({ type: 'publish', bytes: new Uint8Array(1000) });
    b.lung.perform({ type: 'publish', bytes: new Uint8Array(500) });
    a.lung.perform({ type: 'beat', peer: b.id, beacon: beaconOf('a', 1) });
    b.lung.perform({ type: 'beat', peer: a.id, beacon: beaconOf('b', 1) });
    await until('all are counted', () => bytes.size === 6);
    expect(Object.fromEntries(bytes)).toEqual({
      'out exchange': 200,
      'in exchange': 300,
      'out gossip': 1000,
      'in gossip': 500,
      'out beat': 73,
      'in beat': 73,
    });
  });
});

describe('a cancelled request', () => {
  it('fails before its timeout, ends at the peer, and leaves other requests running', async () => {
    // The peer leaves the requests open, and no timeout ends them during the test.
    const b = await started(2, { inboundExchangeTimeoutMs: 600_000 });
    const a = await started(1, { bootstrap: b.lung.getListenMultiaddrs() });
    await linked(a, b);
    b.onAsked = () => undefined;
    for (const exchange of [1, 2]) {
      const bytes = Uint8Array.of(exchange);
      a.lung.perform({ type: 'send-request', peer: b.id, exchange, bytes, timeoutMs: 600_000 });
      await until('the request has arrived', () => b.all('request-received').length === exchange);
    }
    const [cancelledRequest, otherRequest] = b.all('request-received');

    a.lung.perform({ type: 'cancel-request', exchange: 1 });
    await until('the request has failed', () => a.all('request-failed').length > 0);
    await until('the peer has noticed', () => cancelledRequest?.isRequesterWaiting?.() === false);
    otherRequest?.respond(Uint8Array.of(3));
    await until('the other request has ended', () => a.all('response-received').length > 0);

    expect(a.all('request-failed')).toMatchObject([{ exchange: 1, reason: 'cancelled' }]);
    expect(a.all('response-received')).toMatchObject([{ exchange: 2 }]);
  });
});

describe('a long answer over a slow line', () => {
  it('proves that its sender is alive, although it delays the heartbeats', async () => {
    const { a, b, proxy } = await proxied();
    const asker = a;
    const answerer = b;
    answerer.onAsked = () => new Uint8Array(1_000_000);
    proxy.slow(2_000_000);
    asker.lung.perform({
      type: 'send-request',
      peer: answerer.id,
      exchange: 1,
      bytes: new Uint8Array(10),
      timeoutMs: 9_000,
    });
    await until('it is answered', () => asker.all('response-received').length === 1);
    const whole = asker.events.findIndex(({ type }) => type === 'response-received');
    const signs = asker.events.slice(0, whole).filter(({ type }) => type === 'peer-seen');
    expect(signs.length).toBeGreaterThanOrEqual(4);
  });
});

describe('healing', () => {
  it('relinks after a reset, and gossip flows both ways again', async () => {
    const a = await started(1);
    const b = await started(2, { bootstrap: a.lung.getListenMultiaddrs() });
    await linked(a, b);
    a.lung.perform({ type: 'reset', peer: b.id });
    await until('a let go', () => a.all('link').length >= 2);
    expect(a.all('link')[1]).toEqual(expect.objectContaining({ state: 'down', reason: 'reset' }));
    await until('b noticed', () => b.all('link').length >= 2);
    await linked(a, b);
    await Promise.all([gossipFlows(a, b), gossipFlows(b, a)]);
  });

  it('detects a killed peer', async () => {
    const { a, b, proxy } = await proxied();
    proxy.kill();
    await until('both noticed', () => a.all('link').length >= 2 && b.all('link').length >= 2);
    await linked(a, b);
  });

  it('recovers from a black hole that both sides noticed', async () => {
    const { a, b, proxy } = await proxied();
    proxy.silence();
    a.lung.perform({ type: 'reset', peer: b.id });
    b.lung.perform({ type: 'reset', peer: a.id });
    proxy.heal();
    await linked(a, b);
    await Promise.all([gossipFlows(a, b), gossipFlows(b, a)]);
  });

  it('replaces a dead connection that only the other side has given up', async () => {
    const { a, b, proxy } = await proxied();
    proxy.silence();
    a.lung.perform({ type: 'reset', peer: b.id });
    expect(b.isLinked(a.id)).toBe(true);
    proxy.heal();
    await until('b replaced it', () => b.all('link').length >= 3);
    await linked(a, b);
    await Promise.all([gossipFlows(a, b), gossipFlows(b, a)]);
  });

  it('keeps the link down while only small messages pass, and warns once', async () => {
    const warned: string[] = [];
    const warn = (message: string): number => warned.push(message);
    const b = await started(2, { maxAddressesPerPeer: 0 }, { logger: { ...silentLogger, warn } });
    const { proxy, address } = await proxyTo(b);
    const a = await started(1, { maxAddressesPerPeer: 0, bootstrap: [address] });
    await linked(a, b);
    proxy.narrow(4_000);
    proxy.kill();
    await until('it is told', () => warned.length > 0, 15_000);
    const isUp = (event: LungEvent): boolean => event.type === 'link' && event.state === 'up';
    expect([a.events.filter(isUp).length, b.events.filter(isUp).length]).toEqual([1, 1]);
    // After the last `down`, nothing that arrived counts as evidence, because no large message has passed.
    const since = b.events.findLastIndex((event) => event.type === 'link' && event.state === 'down');
    expect(b.events.slice(since).filter(({ type }) => type === 'peer-seen')).toEqual([]);
    proxy.heal();
    await until('up again', () => [a, b].every(({ events }) => events.filter(isUp).length === 2), 15_000);
    await gossipFlows(a, b);
    expect(warned.filter((message) => message.includes('MTU'))).toHaveLength(1);
  }, 40_000);

  it('answers within the timeout when the path is a black hole', async () => {
    const { a, b, proxy } = await proxied();
    proxy.silence();
    a.lung.perform({
      type: 'send-request',
      peer: b.id,
      exchange: 1,
      bytes: new Uint8Array(8),
      timeoutMs: 200,
    });
    await until('unanswered', () => a.all('request-failed').length > 0);
    expect(a.all('request-failed')).toEqual([expect.objectContaining({ exchange: 1 })]);
  });

  it('stops while the path is a black hole', async () => {
    const { a, b, proxy } = await proxied();
    proxy.silence();
    a.lung.perform({ type: 'publish', bytes: new Uint8Array(1_000_000) });
    a.lung.perform({ type: 'beat', peer: b.id, beacon: beaconOf('a', 1) });
    await Promise.all([a.lung.stop(), b.lung.stop()]);
  });

  it('drops the gossip that piles up for a peer, and keeps the link', async () => {
    const b = await started(2, { maxAddressesPerPeer: 0 });
    const { address } = await proxyTo(b);
    const a = await started(1, {
      maxAddressesPerPeer: 0,
      bootstrap: [address],
      maxGossipBufferBytes: 1_500_000,
    });
    await linked(a, b);
    // No window update can arrive within one turn.
    for (let n = 1; n <= 20; n += 1) a.lung.perform({ type: 'publish', bytes: Buffer.alloc(1_000_000, n) });
    let count = 0;
    await until('later gossip', () => {
      a.lung.perform({ type: 'publish', bytes: Buffer.alloc(1_000, `${(count += 1)} `) });
      return b.all('gossip').some(({ bytes }) => bytes.length === 1_000);
    });
    expect(b.all('gossip').filter(({ bytes }) => bytes.length === 1_000_000)).toHaveLength(2);
    expect(a.all('link').map(({ state }) => state)).toEqual(['up']);
  });
});

/** A lung that dials this server. */
async function dialling(server: net.Server) {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanups.push(async () => {
    server.close();
  });
  const bootstrap = [`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`];
  return started(1, { bootstrap, dialTimeoutsMs: [30_000], handshakeTimeoutMs: 30_000 });
}

it('neither shares nor saves the addresses of a member that only dials out', async () => {
  let isSiteClosed = false;
  const open = await started(1, {}, { isDialOutOnly: () => isSiteClosed });
  const closed = await started(2, { bootstrap: open.lung.getListenMultiaddrs() });
  await until('announced', () => open.lung.listPeerAddresses(closed.id).length > 0);

  isSiteClosed = true;

  expect(open.lung.listPeerAddresses(closed.id)).toEqual([]);
  expect(open.lung.listSelfReportedEndpoints(closed.id)).toEqual([]);
});
