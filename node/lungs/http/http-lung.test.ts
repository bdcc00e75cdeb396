import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTcpServer, type AddressInfo } from 'node:net';
import * as fc from 'fast-check';
import { MAX_EXCHANGE_BYTES, type TrafficCounter } from '../../ports.ts';
import {
  clockOff,
  eventsOf,
  eventually,
  nodeId,
  OTHER_KEY,
  ROOT_A,
  ROOT_B,
  World,
  type Forwarded,
  type TestLung,
} from '../../../test/support/http-lung-world.ts';

const SELF = nodeId(1);
const PEER = nodeId(2);
const OTHER = nodeId(3);

/** Bytes by direction and purpose: `in poll`, `out exchange`, … */
class Traffic {
  readonly bytes = new Map<string, number>();
  readonly count: TrafficCounter = (direction, kind, bytes) => {
    const key = `${direction} ${kind}`;
    this.bytes.set(key, (this.bytes.get(key) ?? 0) + bytes);
  };
}

describe('HttpLung', () => {
  let world: World;
  beforeEach(() => {
    world = new World();
  });
  afterEach(() => world.end());

  it('finds out which member answers at a URL', async () => {
    const server = await world.server();
    const { lung, events } = await world.lung({ urls: [`${server.url}/`] });
    const heard = await eventually(() => eventsOf(events, 'peer-seen')[0]);
    expect(events[0]).toEqual({ type: 'link', peer: PEER, state: 'up', address: server.url });
    expect(heard).toMatchObject({ peer: PEER, beacon: { root: ROOT_A, records: 7 } });
    expect(heard.rttMs).toBeGreaterThan(0);
    expect(lung.findUrl(PEER)).toBe(server.url);
    expect(lung.listUrls()).toEqual([server.url]);
    lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
    await eventually(() => eventsOf(events, 'peer-seen')[1]);
    const askerHeard = {
      type: 'peer-seen',
      peer: SELF,
      rttMs: null,
      beacon: null,
      wallMs: expect.closeTo(Date.now(), -5),
    };
    expect(server.events).toEqual([askerHeard, askerHeard]);
  });

  it('learns of third members from a member, and soon forgets a told URL where nobody answers', async () => {
    const status = {
      peers: [
        { peer_id: OTHER, url: 'http://127.0.0.1:9' },
        { peer_id: nodeId(4), url: 'http://192.0.2.1:8000' },
        { peer_id: nodeId(5), url: null },
        { peer_id: 'nobody', url: 'http://127.0.0.1:10' },
        7,
      ],
    };
    const server = await world.server({ status });
    const { lung, events } = await world.lung({
      urls: [server.url],
      initialProbeDelayMs: 10,
      maxProbeDelayMs: 20,
    });
    await eventually(() => eventsOf(events, 'link')[0]);
    // PEER is seen on loopback here, so its addresses on other machines are left out.
    expect(await lung.fetchMembers(PEER)).toEqual([
      { peer: OTHER, addresses: ['http://127.0.0.1:9'] },
      { peer: nodeId(4), addresses: [] },
    ]);
    expect(await lung.fetchMembers(OTHER)).toBeNull();
    lung.addAddress('http://127.0.0.1:9', true);
    expect(lung.listUrls()).toHaveLength(2);
    await eventually(() => lung.listUrls().length === 1);
  });

  it('tries a requesting member at the address that it advertises, unless it answers elsewhere', async () => {
    const server = await world.server();
    const { lung, events } = await world.lung({ urls: [] });
    lung.addRequesterAddress(PEER, server.url);
    await eventually(() => eventsOf(events, 'link')[0]);
    expect(lung.findUrl(PEER)).toBe(server.url);
    lung.addRequesterAddress(PEER, 'http://127.0.0.1:9');
    expect(lung.listUrls()).toEqual([server.url]);
    lung.addRequesterAddress(OTHER, 'http://[::1]:9');
    expect(lung.listUrls()).toEqual([server.url, 'http://[::1]:9']);
    // A second address right after the first is ignored, because the member may be lying.
    lung.addRequesterAddress(OTHER, 'http://[::1]:10');
    expect(lung.listUrls()).toHaveLength(2);
  });

  it('finds a member that starts later', async () => {
    const early = await world.server();
    const { port } = early.server.address() as AddressInfo;
    await new Promise((resolve) => early.server.close(resolve));
    const { lung, events } = await world.lung({ urls: [early.url] });
    const refusing = createTcpServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
    await once(refusing, 'connection');
    await new Promise((resolve) => refusing.close(resolve));
    await world.server({ port });
    await eventually(() => eventsOf(events, 'link')[0]);
    expect(lung.findUrl(PEER)).toBe(early.url);
  });

  it('counts its bytes by purpose, and so do the routes', async () => {
    const asker = new Traffic();
    const answerer = new Traffic();
    const server = await world.server({ onBytes: answerer.count });
    const { lung, events } = await world.lung({ urls: [server.url], onBytes: asker.count });
    await eventually(() => eventsOf(events, 'peer-seen')[0]);
    lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
    await eventually(() => eventsOf(events, 'peer-seen')[1]);
    const bytes = new Uint8Array(100_000).fill(1);
    lung.perform({ type: 'send-request', peer: PEER, exchange: 1, bytes, timeoutMs: 5000 });
    await eventually(() => eventsOf(events, 'response-received')[0]);
    const mirrored = (key: string): string =>
      key.replace('in', 'OUT').replace('out', 'in').replace('OUT', 'out');
    await eventually(() => answerer.bytes.size === 6);
    for (const [key, count] of asker.bytes)
      expect([key, answerer.bytes.get(mirrored(key))]).toEqual([key, count]);
    const of = (key: string): number => asker.bytes.get(key) ?? 0;
    expect([...asker.bytes.keys()].toSorted()).toEqual(
      ['exchange', 'poll', 'probe'].flatMap((kind) => [`in ${kind}`, `out ${kind}`]).toSorted(),
    );
    for (const key of ['in exchange', 'out exchange']) {
      expect(of(key)).toBeGreaterThan(100_000);
      expect(of(key)).toBeLessThan(102_000);
    }
    for (const key of ['in poll', 'out poll', 'in probe', 'out probe']) {
      expect(of(key)).toBeGreaterThan(100);
      expect(of(key)).toBeLessThan(2_000);
    }
  });

  it('accepts addresses while it runs, and ignores invalid ones', async () => {
    const server = await world.server();
    const { lung, events, warnings } = await world.lung();
    for (const address of ['ftp://x', 'nonsense', 'http://u:p@x/', 'http://x/?q', '/ip4/127.0.0.1/tcp/1']) {
      lung.addAddress(address);
    }
    expect(warnings).toHaveLength(5);
    lung.addAddress(server.url);
    lung.addAddress(server.url);
    await eventually(() => eventsOf(events, 'link')[0]);
    expect(lung.listUrls()).toEqual([server.url]);
  });

  it('ignores its own address', async () => {
    const server = await world.server({ self: SELF });
    const { lung, events } = await world.lung({ urls: [server.url] });
    await eventually(() => lung.listUrls().length === 0);
    lung.addAddress(server.url);
    expect(lung.listUrls()).toEqual([]);
    expect(events).toEqual([]);
    expect(server.events).toEqual([]);
  });

  it('remembers a bounded number of its own addresses', async () => {
    const own = await world.server({ self: SELF });
    const alias = await world.proxy(own.url, (answer) => answer);
    const { lung } = await world.lung({ urls: [own.url], maxEndpoints: 1 });
    await eventually(() => lung.listUrls().length === 0);
    lung.addAddress(alias);
    await eventually(() => lung.listUrls().length === 0);
    for (const url of [own.url, alias]) lung.addAddress(url);
    expect(lung.listUrls()).toEqual([alias]);
  });

  it('tries its own address again later if it is configured, because addresses change hands', async () => {
    const own = await world.server({ self: SELF });
    const member = await world.server();
    let target = own.url;
    const url = await world.proxy(
      () => target,
      (answer) => answer,
    );
    const { lung } = await world.lung({ urls: [url], addressForgetMs: 50 });
    await eventually(() => lung.listUrls().length === 0);
    target = member.url;
    await eventually(() => lung.findUrl(PEER) === url);
  });

  it('tries that configured address again although members have filled the registry meanwhile', async () => {
    const own = await world.server({ self: SELF });
    const member = await world.server();
    const liar = await world.server({ self: OTHER });
    let target = own.url;
    const url = await world.proxy(
      () => target,
      (answer) => answer,
    );
    const { lung } = await world.lung({ urls: [url], addressForgetMs: 200, maxEndpoints: 1 });
    await eventually(() => lung.listUrls().length === 0);
    lung.addAddress(liar.url);
    target = member.url;
    await eventually(() => lung.findUrl(PEER) === url);
  });

  it('keeps one URL for a member that has two', async () => {
    const server = await world.server();
    const second = await world.proxy(server.url, (answer) => answer);
    const { lung, events } = await world.lung({ urls: [server.url, second] });
    await eventually(() => eventsOf(events, 'peer-seen').length === 2);
    expect(eventsOf(events, 'link')).toHaveLength(1);
    expect(lung.listUrls()).toHaveLength(1);
  });

  it('switches to the other URL of a member when one falls silent', async () => {
    const server = await world.server();
    let isSilent = false;
    const second = await world.proxy(server.url, (answer) =>
      isSilent ? { ...answer, status: 502 } : answer,
    );
    const { lung, events } = await world.lung({ urls: [second] });
    await eventually(() => lung.findUrl(PEER) === second);
    lung.addAddress(server.url);
    await eventually(() => eventsOf(events, 'peer-seen').length === 2);
    isSilent = true;
    for (let n = 1; n <= 3; n += 1) {
      expect(lung.isResponding(PEER)).toBe(n === 1);
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => eventsOf(events, 'silent').length === n);
    }
    await eventually(() => lung.findUrl(PEER) === server.url && lung.isResponding(PEER));
    expect(eventsOf(events, 'link').map(({ state }) => state)).toEqual(['up', 'up']);
  });

  it('forgets a discovered address that never answers, and keeps configured ones', async () => {
    const closed = await world.server();
    await new Promise((resolve) => closed.server.close(resolve));
    const { lung } = await world.lung({ urls: [`${closed.url}/configured`], addressForgetMs: 50 });
    lung.addAddress(closed.url);
    expect(lung.listUrls()).toHaveLength(2);
    await eventually(() => lung.listUrls().length === 1);
    expect(lung.listUrls()).toEqual([`${closed.url}/configured`]);
  });

  describe('polls', () => {
    it('receive 304 for the same root, and 200 for another one', async () => {
      const { lung, events, server } = await linked();
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      const same = await eventually(() => eventsOf(events, 'peer-seen')[1]);
      expect(same).toMatchObject({ peer: PEER, beacon: { root: ROOT_A, records: 7 } });
      expect(same.rttMs).toBeGreaterThan(0);
      server.root = ROOT_B;
      server.records = null;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      const unlike = await eventually(() => eventsOf(events, 'peer-seen')[2]);
      expect(unlike).toMatchObject({ peer: PEER, beacon: { root: ROOT_B, records: 3 } });
    });

    it('report the member’s wall clock unchanged, with the same root and with another', async () => {
      let aheadMs = 3_600_000;
      const clock = { ...clockOff(), getWallMs: () => Date.now() + aheadMs };
      const server = await world.server({ clock });
      const { lung, events } = await world.lung({ urls: [server.url] });
      const aheadIn = async (n: number): Promise<number> => {
        const heard = await eventually(() => eventsOf(events, 'peer-seen')[n]);
        return Math.round(((heard.beacon?.wallMs ?? 0) - Date.now()) / 600_000);
      };
      expect(await aheadIn(0)).toBe(6);
      aheadMs = 7_200_000;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      expect(await aheadIn(1)).toBe(12);
      aheadMs = -3_600_000;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      expect(await aheadIn(2)).toBe(-6);
    });

    it('are held until the root changes, and then report no round trip', async () => {
      const { lung, events, server } = await linked();
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 10_000 });
      await eventually(() => server.held === 1);
      server.root = ROOT_B;
      const heard = await eventually(() => eventsOf(events, 'peer-seen')[1]);
      expect(heard).toEqual({
        type: 'peer-seen',
        peer: PEER,
        rttMs: null,
        beacon: {
          root: ROOT_B,
          records: 7,
          wallMs: expect.any(Number),
          isWatching: false,
          isResting: false,
          isHealing: false,
          isCatchingUp: false,
          isWaiting: false,
          vector: null,
        },
      });
    });

    it('are held no longer than requested', async () => {
      const { lung, events } = await linked();
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 50 });
      const heard = await eventually(() => eventsOf(events, 'peer-seen')[1]);
      expect(heard).toMatchObject({ rttMs: null, beacon: { root: ROOT_A } });
    });

    it('replace one another silently', async () => {
      const { lung, events, server } = await linked();
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 30_000 });
      await eventually(() => server.held === 1);
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      await eventually(() => server.held === 0);
      await eventually(() => eventsOf(events, 'peer-seen')[1]);
      expect(eventsOf(events, 'silent')).toEqual([]);
    });

    it('detect a black hole by their own timeout', async () => {
      let isHole = false;
      const { lung, events } = await linked((answer) => (isHole ? null : answer), { responseTimeoutMs: 100 });
      isHole = true;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      const silent = await eventually(() => eventsOf(events, 'silent')[0]);
      expect(silent).toEqual({ type: 'silent', peer: PEER, reason: 'timeout' });
    });

    it('of an unknown member fail', async () => {
      const { lung, events } = await linked();
      lung.perform({ type: 'poll', peer: OTHER, root: ROOT_A, waitMs: 0 });
      const silent = await eventually(() => eventsOf(events, 'silent')[0]);
      expect(silent).toEqual({ type: 'silent', peer: OTHER, reason: 'no address known' });
    });

    it('survive a kept-alive socket that the other side had closed', async () => {
      const { lung, events, server } = await linked();
      for (let n = 2; n <= 6; n += 1) {
        server.server.closeIdleConnections();
        lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
        await eventually(() => eventsOf(events, 'peer-seen').length === n);
      }
      expect(eventsOf(events, 'silent')).toEqual([]);
    });

    it('continue after a reset', async () => {
      const { lung, events } = await linked();
      lung.perform({ type: 'reset', peer: PEER });
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => eventsOf(events, 'peer-seen')[1]);
    });

    it('refuse an answer that is too large or not a state', async () => {
      const { lung, events, server } = await linked();
      server.padding = 'x'.repeat(100_000);
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      const silent = await eventually(() => eventsOf(events, 'silent')[0]);
      expect(silent.reason).toMatch(/maxContentLength/);
      server.padding = '';
      server.root = 'not a root' as typeof ROOT_A;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      await eventually(
        () => eventsOf(events, 'silent')[1]?.reason === 'the response is not a valid state summary',
      );
    });
  });

  describe('exchanges', () => {
    it('carry a message and its answer', async () => {
      const { lung, events, server } = await linked();
      lung.perform({
        type: 'send-request',
        peer: PEER,
        exchange: 5,
        bytes: Uint8Array.of(1, 2, 3),
        timeoutMs: 5000,
      });
      const answered = await eventually(() => eventsOf(events, 'response-received')[0]);
      expect(answered).toMatchObject({ peer: PEER, exchange: 5 });
      expect(Uint8Array.from(answered.bytes)).toEqual(Uint8Array.of(3, 2, 1));
      const asked = eventsOf(server.events, 'request-received')[0];
      expect(asked?.peer).toBe(SELF);
    });

    it('carry the largest message and none larger', async () => {
      const { lung, events } = await linked();
      const bytes = new Uint8Array(MAX_EXCHANGE_BYTES).fill(7);
      lung.perform({ type: 'send-request', peer: PEER, exchange: 1, bytes, timeoutMs: 10_000 });
      const answered = await eventually(() => eventsOf(events, 'response-received')[0]);
      expect(answered.bytes.length).toBe(MAX_EXCHANGE_BYTES);
      lung.perform({
        type: 'send-request',
        peer: PEER,
        exchange: 2,
        bytes: new Uint8Array(MAX_EXCHANGE_BYTES + 1),
        timeoutMs: 10_000,
      });
      const unanswered = await eventually(() => eventsOf(events, 'request-failed')[0]);
      expect(unanswered).toMatchObject({ exchange: 2 });
    });

    it('stay unanswered when the member refuses, is unknown or is too slow', async () => {
      const { lung, events, server } = await linked();
      const ask = (exchange: number, peer = PEER): void =>
        lung.perform({ type: 'send-request', peer, exchange, bytes: Uint8Array.of(1), timeoutMs: 200 });
      server.onAsked = ({ respond }) => respond(null);
      ask(1);
      await eventually(() => eventsOf(events, 'request-failed').length === 1);
      ask(2, OTHER);
      server.onAsked = () => undefined;
      ask(3);
      await eventually(() => eventsOf(events, 'request-failed').length === 3);
      expect(eventsOf(events, 'request-failed').map(({ exchange, reason }) => [exchange, reason])).toEqual([
        [1, 'answered 422'],
        [2, 'no address known'],
        [3, 'timeout'],
      ]);
    });

    it('that are refused unread leave the connection to the next request', async () => {
      const server = await world.server({ sync: { maxExchanges: 0 } });
      const { lung, events } = await world.lung({ urls: [server.url] });
      await eventually(() => eventsOf(events, 'peer-seen')[0]);
      const bytes = new Uint8Array(MAX_EXCHANGE_BYTES);
      lung.perform({ type: 'send-request', peer: PEER, exchange: 1, bytes, timeoutMs: 10_000 });
      const unanswered = await eventually(() => eventsOf(events, 'request-failed')[0]);
      expect(unanswered.reason).toBe('answered 503');
      const before = eventsOf(events, 'peer-seen').length;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => eventsOf(events, 'peer-seen').length > before);
      expect(eventsOf(events, 'silent')).toEqual([]);
    });

    it('do not carry gossip', async () => {
      const { lung } = await linked();
      expect(() => lung.perform({ type: 'publish', bytes: new Uint8Array(0) })).toThrow(/cannot publish/);
    });
  });

  describe('trust', () => {
    it('does not exist between holders of different keys, on either side', async () => {
      const server = await world.server({ key: OTHER_KEY });
      const { events } = await world.lung({ urls: [server.url] });
      await eventually(() => eventsOf(server.events, 'refused').length >= 3);
      expect(new Set(server.events.map(({ type }) => type))).toEqual(new Set(['refused']));
      expect(events).toEqual([
        {
          type: 'refused',
          peer: null,
          what: 'peer',
          reason: expect.stringContaining('no member of this cluster'),
        },
      ]);
    });

    it('is refused to a server that is no member', async () => {
      const url = await world.serve(
        createServer((_request, response) => {
          response.end(JSON.stringify({ success: true, merkle_root: ROOT_A, state_size: 1 }));
        }),
      );
      const { events } = await world.lung({ urls: [url] });
      await eventually(() => events.length > 0);
      expect(events).toEqual([
        { type: 'refused', peer: null, what: 'peer', reason: expect.stringContaining('no member') },
      ]);
    });

    it.each<[string, (answer: Forwarded) => Forwarded, RegExp]>([
      ['its body', (a) => ({ ...a, body: flipped(a.body) }), /did not encrypt for this request/],
      ['its end', (a) => ({ ...a, body: a.body.subarray(0, -1) }), /did not encrypt for this request/],
      ['its status', (a) => ({ ...a, status: 203 }), /not encrypted \(status 203\)/],
    ])('ends when a proxy changed %s', async (_what, tamper, reason) => {
      let isTampering = false;
      const { lung, events } = await linked((answer) => (isTampering ? tamper(answer) : answer));
      isTampering = true;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      const silent = await eventually(() => eventsOf(events, 'silent')[0]);
      expect(silent.reason).toMatch(reason);
    });

    it('is refused to an answer for another request', async () => {
      let last: Forwarded | null = null;
      let isRepeating = false;
      const { lung, events } = await linked((answer) => {
        if (!isRepeating) last = answer;
        return last;
      });
      isRepeating = true;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      const silent = await eventually(() => eventsOf(events, 'silent')[0]);
      expect(silent.reason).toMatch(/did not encrypt for this request/);
    });

    it('comes back within the same poll when the member has lost the session', async () => {
      const first = await world.server();
      const { port } = first.server.address() as AddressInfo;
      const { lung, events } = await world.lung({ urls: [first.url] });
      await eventually(() => eventsOf(events, 'peer-seen')[0]);
      await new Promise((resolve) => first.server.close(resolve).closeAllConnections());
      const again = await world.server({ port });
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => eventsOf(events, 'peer-seen')[1]);
      expect(eventsOf(events, 'silent')).toEqual([]);
      expect(again.events).toMatchObject([{ type: 'peer-seen', peer: SELF }]);
    });

    it('survives clocks that are days apart', async () => {
      const server = await world.server({ clock: clockOff(3 * 86_400_000) });
      const { lung, events } = await world.lung({ urls: [server.url] });
      await eventually(() => eventsOf(events, 'peer-seen')[0]);
      lung.perform({
        type: 'send-request',
        peer: PEER,
        exchange: 1,
        bytes: Uint8Array.of(1),
        timeoutMs: 5000,
      });
      await eventually(() => eventsOf(events, 'response-received')[0]);
      expect(eventsOf(server.events, 'refused')).toEqual([]);
      expect(eventsOf(events, 'refused')).toEqual([]);
    });

    it('follows the member when another one answers at its address', async () => {
      const first = await world.server();
      const second = await world.server({ self: OTHER });
      let target = first.url;
      const url = await world.proxy(
        () => target,
        (answer) => answer,
      );
      const { lung, events } = await world.lung({ urls: [url] });
      await eventually(() => lung.findUrl(PEER) === url);
      target = second.url;
      events.length = 0;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 0 });
      await eventually(() => lung.findUrl(OTHER) === url);
      await eventually(() => eventsOf(events, 'silent')[0]);
      await eventually(() => eventsOf(events, 'peer-seen')[0]);
      expect(events).toMatchObject([
        { type: 'silent', peer: PEER, reason: 'a different member responded at this address' },
        { type: 'link', peer: PEER, state: 'down' },
        { type: 'link', peer: OTHER, state: 'up', address: url },
        { type: 'peer-seen', peer: OTHER, beacon: { root: ROOT_A } },
      ]);
      expect(second.events).toMatchObject([{ type: 'peer-seen', peer: SELF }]);
      expect(lung.findUrl(PEER)).toBeNull();
    });
  });

  it('survives any answer of a server', async () => {
    const replies = new Map<string, Buffer>();
    const served = new Set<string>();
    const garbage = createTcpServer((socket) => {
      socket.on('error', () => undefined);
      socket.once('data', (request) => {
        const path = /^POST (\/[0-9]+)\//.exec(request.toString('latin1'))?.[1] ?? '';
        served.add(path);
        socket.end(replies.get(path) ?? '');
      });
    });
    garbage.listen(0, '127.0.0.1');
    await once(garbage, 'listening');
    const url = `http://127.0.0.1:${(garbage.address() as AddressInfo).port}`;
    const { lung, events } = await world.lung({ initialProbeDelayMs: 60_000, maxProbeDelayMs: 60_000 });
    const line = fc.constantFrom(
      'HTTP/1.1 200 OK',
      'HTTP/1.1 304 Not Modified',
      'HTTP/1.1 401 No',
      'HTTP/1.1 302 Found',
      'HTTP/1.1 999 ?',
      'location: http://127.0.0.1:1/',
      'content-length: 5',
      'content-length: -1',
      'transfer-encoding: chunked',
      'content-encoding: gzip',
      '',
      '{"merkle_root":1}',
    );
    const text = fc.array(fc.oneof({ weight: 3, arbitrary: line }, fc.string()), { maxLength: 8 });
    const bytes = fc.oneof(
      fc.uint8Array({ maxLength: 300 }).map((array) => Buffer.from(array)),
      text.map((lines) => Buffer.from(`HTTP/1.1 200 OK\r\n${lines.join('\r\n')}`)),
    );
    let n = 0;
    await fc.assert(
      fc.property(bytes, async (answer) => {
        n += 1;
        const path = `/${n}`;
        replies.set(path, answer);
        lung.addAddress(url + path);
        await eventually(() => served.has(path));
      }),
      { numRuns: 100 },
    );
    await lung.stop();
    await new Promise((resolve) => garbage.close(resolve));
    expect(events.filter(({ type }) => type !== 'refused')).toEqual([]);
  });

  it('leaves nothing running after it stops', async () => {
    const { lung, events, server } = await linked();
    lung.addAddress('http://127.0.0.1:9');
    lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 10_000 });
    await eventually(() => server.held === 1);
    const before = events.length;
    await lung.stop();
    await lung.stop();
    lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
    await new Promise((resolve) => server.server.close(resolve));
    expect(events).toHaveLength(before);
    let answer: Uint8Array | null | undefined;
    lung.sink({
      type: 'request-received',
      peer: PEER,
      bytes: Uint8Array.of(1),
      respond: (bytes) => {
        answer = bytes;
      },
    });
    expect(answer).toBeNull();
  });

  type Linked = TestLung & { readonly server: Awaited<ReturnType<World['server']>> };

  async function linked(
    tamper: ((answer: Forwarded) => Forwarded | null) | null = null,
    options: { readonly responseTimeoutMs?: number } = {},
  ): Promise<Linked> {
    const server = await world.server();
    const url = tamper === null ? server.url : await world.proxy(server.url, tamper);
    const lung = await world.lung({ urls: [url], ...options });
    await eventually(() => eventsOf(lung.events, 'peer-seen')[0]);
    return { ...lung, server };
  }
});

function flipped(bytes: Buffer): Buffer {
  const changed = Buffer.from(bytes);
  changed[20] = (changed[20] ?? 0) ^ 1;
  return changed;
}
