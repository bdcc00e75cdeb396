import { HandClock } from '../../test/support/hand-clock.ts';
import {
  startScaledTimeout,
  scaleConcurrency,
  ConcurrencyLimiter,
  computeHeadStartMs,
  scaleDurationMs,
} from './overload.ts';

describe('the pace of a node', () => {
  it.each([
    [1, 16, 2_000, 0],
    [1.25, 13, 2_500, 0],
    [2, 8, 4_000, 2_500],
    [9, 2, 15_000, 20_000],
  ])('with a multiplier of %d', (multiplier, links, timeoutMs, headStart) => {
    expect(scaleConcurrency(16, multiplier)).toBe(links);
    expect(scaleDurationMs(2_000, multiplier)).toBe(timeoutMs);
    expect(computeHeadStartMs(multiplier)).toBe(headStart);
  });

  it('never shortens a pause or a timeout', () => {
    expect(scaleDurationMs(60_000, 9)).toBe(60_000);
  });
});

describe('a timeout', () => {
  it('ends as configured on a calm node', () => {
    const world = new World();
    world.waits(500);
    world.pass(499);
    expect(world.ended).toEqual([]);
    world.pass(1);
    expect(world.ended).toEqual([500]);
  });

  it('grows while it runs when the node turns out to be overloaded', () => {
    const world = new World();
    world.waits(500);
    world.pass(400);
    world.multiplier = 4.8;
    world.pass(1_900);
    expect(world.ended).toEqual([]);
    world.pass(100);
    expect(world.ended).toEqual([2_400]);
  });

  it('never fires after it was cancelled, however often it grew', () => {
    const world = new World();
    const cancel = world.waits(500);
    world.multiplier = 4.8;
    world.pass(600);
    cancel();
    world.pass(60_000);
    expect(world.ended).toEqual([]);
  });
});

class World {
  multiplier = 1;
  readonly ended: number[] = [];
  readonly #clock = new HandClock();

  waits(ms: number): () => void {
    return startScaledTimeout(
      this.#clock,
      ms,
      () => this.multiplier,
      () => this.ended.push(this.#clock.getMonotonicMs()),
    );
  }

  pass(ms: number): void {
    this.#clock.pass(ms);
  }
}

describe('tasks in turns', () => {
  it('run up to the limit at once, in the order of arrival', async () => {
    const tasks = new Tasks(2);
    tasks.asks('a', 'b', 'c', 'd');
    expect(tasks.begun).toEqual(['a', 'b']);
    await tasks.ends('b');
    expect(tasks.begun).toEqual(['a', 'b', 'c']);
    await tasks.ends('a');
    expect(tasks.begun).toEqual(['a', 'b', 'c', 'd']);
  });

  it('follow a limit that falls and rises again', async () => {
    const tasks = new Tasks(3);
    tasks.asks('a', 'b', 'c', 'd', 'e', 'f');
    tasks.atOnce = 1;
    await tasks.ends('a');
    await tasks.ends('b');
    expect(tasks.begun).toEqual(['a', 'b', 'c']);
    await tasks.ends('c');
    expect(tasks.begun).toEqual(['a', 'b', 'c', 'd']);
    tasks.atOnce = 3;
    await tasks.ends('d');
    expect(tasks.begun).toEqual(['a', 'b', 'c', 'd', 'e', 'f']);
  });

  it('continue after one fails, and its caller gets the error', async () => {
    const turns = new ConcurrencyLimiter(() => 1);
    const failed = turns.run(async () => {
      throw new Error('broken');
    });
    const next = turns.run(async () => 'well');
    await expect(failed).rejects.toThrow('broken');
    expect(await next).toBe('well');
  });
});

class Tasks {
  readonly begun: string[] = [];
  atOnce: number;
  readonly #turns = new ConcurrencyLimiter(() => this.atOnce);
  readonly #ends = new Map<string, () => void>();

  constructor(atOnce: number) {
    this.atOnce = atOnce;
  }

  asks(...names: readonly string[]): void {
    for (const name of names) {
      void this.#turns.run(async () => {
        this.begun.push(name);
        await new Promise<void>((resolve) => this.#ends.set(name, resolve));
      });
    }
  }

  async ends(name: string): Promise<void> {
    this.#ends.get(name)?.();
    await new Promise(setImmediate);
  }
}
