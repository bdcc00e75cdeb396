import { HandClock } from '../../../../test/support/hand-clock.ts';
import { Arrivals } from './handshake-limiter.ts';

describe('arrivals', () => {
  it('are admitted a few at a time, the next one when a handshake ends or its connection closes', async () => {
    const world = new World(2);
    const [first, second] = [await world.comes('a'), await world.comes('b')];
    await world.comes('c');
    await world.comes('d');
    expect(world.admitted).toEqual(['a', 'b']);
    world.arrivals.leave(first);
    await turn();
    expect(world.admitted).toEqual(['a', 'b', 'c']);
    second.close();
    await turn();
    expect(world.admitted).toEqual(['a', 'b', 'c', 'd']);
    expect(world.arrivals.underWay).toBe(2);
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
    world.arrivals.leave(first);
    await turn();
    expect(world.admitted).toEqual(['first', 'gone', 'last']);
    expect(world.arrivals.underWay).toBe(1);
  });

  it('that say nothing make room for others: the oldest of the host with the most', async () => {
    const { arrivals } = new World(1);
    const [lonely, ...crowd] = Array.from({ length: 5 }, () => new FakeArrival());
    const spoken = new FakeArrival();
    arrivals.knock(spoken, '10.0.0.2');
    void arrivals.enter(spoken);
    if (lonely !== undefined) arrivals.knock(lonely, '10.0.0.1');
    for (const one of crowd) arrivals.knock(one, '10.0.0.2');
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
    await world.arrivals.enter(over);
    expect(world.arrivals.underWay).toBe(0);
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
  readonly arrivals: Arrivals;
  readonly clock = new HandClock();

  constructor(atOnce: number) {
    this.arrivals = new Arrivals({
      clock: this.clock,
      atOnce: () => atOnce,
      turnMs: () => 500,
      silentMax: 3,
    });
  }

  async comes(name: string): Promise<FakeArrival> {
    const arrival = new FakeArrival();
    void this.arrivals.enter(arrival).then(() => this.admitted.push(name));
    await turn();
    return arrival;
  }
}

async function turn(): Promise<void> {
  await new Promise(setImmediate);
}
