import { SecondLung } from './second-lung.ts';

describe('the second lung', () => {
  it('that reaches nobody for a while is logged once, and stays a warning until it reaches a member', () => {
    const world = new World();
    world.reached = { p2p: 2, http: 0 };
    world.pass(30_000);
    expect([world.told, world.lung.warnings()]).toEqual([[], []]);
    world.pass(300_000);
    expect(world.told).toEqual([
      expect.stringMatching(/^warn HTTP reaches no member, .*http:\/\/proxy\.test:3128/),
    ]);
    expect(world.lung.warnings()).toHaveLength(1);
    world.reached = { p2p: 2, http: 1 };
    world.pass(10_000);
    expect(world.lung.warnings()).toEqual([]);
    expect(world.told).toHaveLength(2);
  });

  it.each([0, 1])('has not recovered when the other lung fails and it reaches %i members', (http) => {
    const world = new World();
    world.reached = { p2p: 2, http: 0 };
    world.pass(60_000);
    world.reached = { p2p: 0, http };
    world.pass(10_000);
    expect(world.told).toEqual([expect.stringMatching(/^warn HTTP reaches no member/)]);
  });

  it('may be P2P, and then no proxy is named', () => {
    const world = new World();
    world.reached = { p2p: 0, http: 2 };
    world.pass(60_000);
    expect(world.lung.warnings()).toEqual([
      'P2P reaches no member, but HTTP does: if HTTP fails, this node is isolated',
    ]);
  });

  it.each([
    [{ p2p: 0, http: 0 }, 'nobody is there'],
    [{ p2p: null, http: 2 }, 'P2P is switched off'],
    [{ p2p: 1, http: 1 }, 'both reach somebody'],
  ])('is no matter where %j: %s', (reached, _why) => {
    const world = new World();
    world.reached = reached;
    world.pass(300_000);
    expect(world.told).toEqual([]);
  });

  it('that fails only briefly is not reported', () => {
    const world = new World();
    for (let n = 0; n < 20; n += 1) {
      world.reached = { p2p: 2, http: n % 2 };
      world.pass(20_000);
    }
    expect(world.told).toEqual([]);
  });
});

class World {
  reached: { readonly p2p: number | null; readonly http: number } = { p2p: 0, http: 0 };
  readonly told: string[] = [];
  readonly lung: SecondLung;
  #now = 0;
  #next: { readonly at: number; readonly run: () => void } | null = null;

  constructor() {
    const note =
      (level: string) =>
      (message: string): number =>
        this.told.push(`${level} ${message}`);
    this.lung = new SecondLung({
      clock: {
        wallMs: () => this.#now,
        monotonicMs: () => this.#now,
        after: (ms, run) => {
          this.#next = { at: this.#now + ms, run };
          return () => (this.#next = null);
        },
      },
      logger: { error: note('error'), warn: note('warn'), info: note('info'), debug: note('debug') },
      p2pReached: () => this.reached.p2p,
      httpReached: () => this.reached.http,
      proxies: () => ['http://proxy.test:3128'],
    });
    this.lung.start();
  }

  pass(ms: number): void {
    const end = this.#now + ms;
    while (this.#next !== null && this.#next.at <= end) {
      const { at, run } = this.#next;
      this.#now = at;
      run();
    }
    this.#now = end;
  }
}
