import { randomBytes } from 'node:crypto';
import { identityFrom } from '../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { createIdentityFromSeed } from '../../../protocol/state/signature.ts';
import { Links } from './links.ts';
import type { Connection, Libp2pStack } from '../libp2p/types.ts';

const PEER = identityFrom(2).id;
const TOPIC = 'test';
const OPTIONS = { topic: TOPIC, minGossipTimeoutMs: 750, maxGossipTimeoutMs: 3000 };

describe('a link', () => {
  it('is up when the peer is subscribed, our gossip has a stream to it, and large messages pass', async () => {
    const world = new FakeWorld();
    const connection = world.opens();
    expect(world.told).toEqual([]);
    connection.gossips = true;
    connection.isMtuFailure = true;
    await world.pass(100);
    expect(world.told).toEqual([]);
    connection.widen();
    await world.pass(10);
    expect(world.told).toEqual(['up']);
  });

  it('never comes up while only small messages pass; each failure is reported, and so is the recovery', async () => {
    const world = new FakeWorld();
    for (const patienceMs of [750, 1500, 3000, 3000]) {
      const connection = world.opens();
      connection.gossips = true;
      connection.isMtuFailure = true;
      await world.pass(patienceMs - 10);
      expect(connection.status).toBe('open');
      await world.pass(100);
      expect(connection.status).toBe('aborted');
    }
    const wide = world.opens();
    wide.gossips = true;
    await world.pass(100);
    expect(world.told).toEqual(['gone', 'gone', 'gone', 'gone', 'up']);
    expect(world.narrow).toEqual([1, 2, 3, 4, 0]);
  });

  it('forgets the failures of a peer after 1,024 others have failed', async () => {
    const world = new FakeWorld();
    const others = Array.from({ length: 1024 }, () => createIdentityFromSeed(randomBytes(32)).id);
    for (const peers of [[PEER], others, [PEER]]) {
      for (const peer of peers) Object.assign(world.opens(peer), { gossips: true, isMtuFailure: true });
      await world.pass(850);
    }
    expect(world.narrow).toEqual([1, 1]);
  });

  it('allows a distant member three times as long for large messages as its gossip took', async () => {
    const world = new FakeWorld();
    const connection = world.opens();
    await world.pass(600);
    connection.gossips = true;
    connection.isMtuFailure = true;
    await world.pass(1_700);
    connection.widen();
    await world.pass(10);
    expect(world.told).toEqual(['up']);
  });

  it('is given up when gossip does not come up, with a longer timeout each time', async () => {
    const world = new FakeWorld();
    for (const patienceMs of [750, 1500, 3000, 3000]) {
      const connection = world.opens();
      await world.pass(patienceMs - 10);
      expect(connection.status).toBe('open');
      await world.pass(50);
      expect(connection.status).toBe('aborted');
    }
    expect(world.told).toEqual(['gone', 'gone', 'gone', 'gone']);
  });

  it('gets a longer timeout on a node that became overloaded after the connection opened', async () => {
    const world = new FakeWorld();
    const connection = world.opens();
    await world.pass(500);
    world.multiplier = 6;
    await world.pass(3_400);
    expect(connection.status).toBe('open');
    connection.gossips = true;
    await world.pass(100);
    expect(world.told).toEqual(['up']);
  });

  it('restarts its timeout when one of two connections closes, and is short again after it was up', async () => {
    const world = new FakeWorld();
    world.opens();
    await world.pass(800);
    const first = world.opens();
    const second = world.opens();
    first.gossips = true;
    await world.pass(100);
    first.abort();
    second.gossips = true;
    await world.pass(100);
    second.abort();
    const third = world.opens();
    const fourth = world.opens();
    await world.pass(500);
    third.abort();
    await world.pass(700);
    expect(fourth.status).toBe('open');
    await world.pass(100);
    expect(fourth.status).toBe('aborted');
  });

  it('ends before it is up when the operator does not want the peer', async () => {
    const world = new FakeWorld();
    const connection = world.opens();
    connection.gossips = true;
    connection.isMtuFailure = true;
    await world.pass(100);
    world.outsiders.add(PEER);
    await world.pass(50);
    expect([connection.status, ...world.told]).toEqual(['aborted', 'gone']);
  });

  it('stays up when gossip comes up on the other connection', async () => {
    const world = new FakeWorld();
    const first = world.opens();
    const second = world.opens();
    first.abort();
    second.gossips = true;
    await world.pass(5_000);
    expect(second.status).toBe('open');
    expect(world.told).toEqual(['up']);
  });
});

class FakeConnection {
  readonly remotePeer = { toString: (): NodeId => PEER };
  readonly remoteAddr = '/ip4/10.0.0.2/tcp/1';
  status = 'open';
  gossips = false;
  isMtuFailure = false;
  readonly #passed = Promise.withResolvers<void>();
  readonly #closed: (connection: FakeConnection) => void;

  constructor(closed: (connection: FakeConnection) => void) {
    this.#closed = closed;
  }

  get streams(): readonly unknown[] {
    return this.gossips ? [{ direction: 'outbound', status: 'open', protocol: '/meshsub/1.1.0' }] : [];
  }

  passage(): Promise<void> {
    if (!this.isMtuFailure) this.widen();
    return this.#passed.promise;
  }

  widen(): void {
    this.#passed.resolve();
  }

  abort(): void {
    this.status = 'aborted';
    this.#closed(this);
  }
}

/** One subscribed peer, and the parts of libp2p and of the clock that links use. */
class FakeWorld {
  readonly told: string[] = [];
  readonly narrow: number[] = [];
  readonly outsiders = new Set<NodeId>();
  multiplier = 1;
  readonly #stack = new EventTarget();
  #now = 0;
  #timers: { readonly at: number; readonly run: () => void }[] = [];

  constructor() {
    const gossip = Object.assign(new EventTarget(), { getSubscribers: () => [{ toString: () => PEER }] });
    const stack = Object.assign(this.#stack, { services: { gossip } }) as unknown as Libp2pStack;
    const clock = {
      getWallMs: () => this.#now,
      getMonotonicMs: () => this.#now,
      setTimer: (ms: number, run: () => void) => {
        const timer = { at: this.#now + ms, run };
        this.#timers.push(timer);
        return () => {
          this.#timers = this.#timers.filter((other) => other !== timer);
        };
      },
    };
    const links = new Links(
      {
        stack,
        clock,
        onUp: () => this.told.push('up'),
        onDown: () => this.told.push('down'),
        onDisconnected: () => this.told.push('gone'),
        probeMtu: (connection) => (connection as unknown as FakeConnection).passage(),
        onMtuFailures: (_peer, times) => this.narrow.push(times),
        getHealthMultiplier: () => this.multiplier,
        isNonMember: (peer) => this.outsiders.has(peer),
      },
      OPTIONS,
    );
    links.start();
  }

  opens(peer = PEER): FakeConnection {
    const connection = new FakeConnection((closed) => this.#tell('connection:close', closed));
    connection.remotePeer.toString = () => peer;
    this.#tell('connection:open', connection);
    return connection;
  }

  /** Advances by 10 ms at a time and fires timers as they fall due. */
  async pass(ms: number): Promise<void> {
    const until = this.#now + ms;
    while (this.#now < until) {
      this.#now += 10;
      const due = this.#timers.filter(({ at }) => at <= this.#now);
      this.#timers = this.#timers.filter(({ at }) => at > this.#now);
      for (const { run } of due) run();
      await Promise.resolve();
    }
  }

  #tell(name: string, connection: FakeConnection): void {
    this.#stack.dispatchEvent(new CustomEvent(name, { detail: connection as unknown as Connection }));
  }
}
