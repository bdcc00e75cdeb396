import { HandClock } from '../../../../test/support/hand-clock.ts';
import { HandshakeLimiter } from './handshake-limiter.ts';

describe('handshakes', () => {
  it('are admitted a few at a time, the next one when a handshake ends or its connection closes', async () => {
    const world = new World(2);
    const first = await world.comes('a');
    const second = await world.comes('b');
    await world.comes('c');
    await world.comes('d');
    expect(world.admitted).toEqual(['a', 'b']);
    world.handshakes.releaseSlot(first);
    await turn();
    expect(world.admitted).toEqual(['a', 'b', 'c']);
    second.close();
    await turn();
    expect(world.admitted).toEqual(['a', 'b', 'c', 'd']);
    expect(world.handshakes.runningCount).toBe(2);
  });

  it('that stay silent do not block others for long', async () => {
    const world = new World(1);
    await world.comes('silent');
    await world.comes('next');
    world.clock.pass(499);
    await turn();
    expect(world.admitted).toEqual(['silent']);
    world.clock.pass(1);
    await turn();
    expect(world.admitted).toEqual(['silent', 'next']);
  });

  it('that close while they wait lose their turn', async () => {
    const world = new World(1);
    const first = await world.comes('first');
    const gone = await world.comes('gone');
    await world.comes('last');
    gone.close();
    world.handshakes.releaseSlot(first);
    await turn();
    expect(world.admitted).toEqual(['first', 'gone', 'last']);
    expect(world.handshakes.runningCount).toBe(1);
  });

  it('that say nothing make room for others: the oldest of the host with the most', async () => {
    const { handshakes } = new World(1);
    const [lonely, ...crowd] = Array.from({ length: 5 }, () => new FakeArrival());
    const spoken = new FakeArrival();
    handshakes.accept(spoken, '10.0.0.2');
    void handshakes.acquireSlot(spoken);
    if (lonely !== undefined) handshakes.accept(lonely, '10.0.0.1');
    for (const one of crowd) handshakes.accept(one, '10.0.0.2');
    expect([spoken, lonely, ...crowd].map((one) => one?.status)).toEqual([
      'open',
      'open',
      'aborted',
      'aborted',
      'open',
      'open',
    ]);
  });

  it('that closed before they came take no turn', async () => {
    const world = new World(1);
    const over = new FakeArrival();
    over.close();
    await world.handshakes.acquireSlot(over);
    expect(world.handshakes.runningCount).toBe(0);
  });
});

class FakeArrival extends EventTarget {
  status = 'open';

  close(): void {
    this.status = 'closed';
    this.dispatchEvent(new Event('close'));
  }

  abort(): void {
    this.status = 'aborted';
    this.dispatchEvent(new Event('close'));
  }
}

class World {
  readonly admitted: string[] = [];
  readonly handshakes: HandshakeLimiter;
  readonly clock = new HandClock();

  constructor(atOnce: number) {
    this.handshakes = new HandshakeLimiter({
      clock: this.clock,
      getMaxConcurrency: () => atOnce,
      getSlotTimeoutMs: () => 500,
      maxSilentConnections: 3,
    });
  }

  async comes(name: string): Promise<FakeArrival> {
    const connection = new FakeArrival();
    void this.handshakes.acquireSlot(connection).then(() => this.admitted.push(name));
    await turn();
    return connection;
  }
}

async function turn(): Promise<void> {
  await new Promise(setImmediate);
}
