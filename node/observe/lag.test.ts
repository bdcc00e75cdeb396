import { withLagMonitor } from './lag.ts';

describe('the lag of a process', () => {
  it('is the largest recent delay of its timers, halved every second', () => {
    const world = new World();
    world.timer({ ms: 100, lateMs: 400 });
    expect(world.lagMs()).toBe(400);
    world.timer({ ms: 1_000, lateMs: 0 });
    expect(world.lagMs()).toBe(200);
    world.timer({ ms: 0, lateMs: 300 });
    expect(world.lagMs()).toBe(300);
  });

  it('is zero when timers fire on time or slightly early', () => {
    const world = new World();
    world.timer({ ms: 100, lateMs: 0 });
    world.timer({ ms: 100, lateMs: -1 });
    expect(world.lagMs()).toBe(0);
  });

  it('is limited, because a process that was stopped is not busy afterwards', () => {
    const world = new World();
    world.timer({ ms: 100, lateMs: 3_600_000 });
    expect(world.lagMs()).toBe(2_000);
  });

  it('ignores cancelled timers', () => {
    const world = new World();
    const cancel = world.clock.after(10, () => undefined);
    cancel();
    world.fire(500);
    expect(world.lagMs()).toBe(0);
  });
});

class World {
  #now = 0;
  #run: () => void = () => undefined;
  readonly clock = withLagMonitor({
    wallMs: () => this.#now,
    monotonicMs: () => this.#now,
    after: (_ms, run) => {
      this.#run = run;
      return () => {
        this.#run = () => undefined;
      };
    },
  });
  readonly lagMs = (): number => Math.round(this.clock.lagMs());

  timer({ ms, lateMs }: { readonly ms: number; readonly lateMs: number }): void {
    this.clock.after(ms, () => undefined);
    this.fire(ms + lateMs);
  }

  fire(afterMs: number): void {
    this.#now += afterMs;
    this.#run();
  }
}
