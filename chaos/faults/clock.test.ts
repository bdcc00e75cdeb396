import { createFakedClock } from '../backends/docker/clock.ts';
import type { Cluster } from '../core/cluster.ts';
import { clock } from './clock.ts';
describe('a wrong clock', () => {
  const spec = { kind: 'clock', nodes: ['node1'], jumpMs: 20_000, driftPpm: 0 } as const;

  it('is proven by what the node says of its time, and so is its end', async () => {
    const node = new FakeClock();
    const fault = clock.create(spec, { nodes: [node] } as unknown as Cluster);
    await fault.inject();
    expect(await fault.collectEvidence()).toMatchObject({ ok: true });
    expect(await fault.heal()).toMatchObject({ ok: true });
    expect(await fault.collectEvidence()).toMatchObject({ ok: false });
  });

  it('is not proven by a node that does not say, nor by one that is right', async () => {
    const node = new FakeClock();
    const fault = clock.create(spec, { nodes: [node] } as unknown as Cluster);
    await fault.inject();
    node.isMute = true;
    expect(await fault.collectEvidence()).toMatchObject({ ok: false });
    node.isMute = false;
    await node.clock.shift(0, 0);
    expect(await fault.collectEvidence()).toMatchObject({ ok: false });
  });
});

class FakeClock {
  readonly name = 'node1';
  readonly launchedAt = Date.now();
  readonly clock = createFakedClock(this, () => this.time());
  isMute = false;
  #offMs = 0;

  async runInside(script: string): Promise<string> {
    this.#offMs = Number(/'(\S+) /.exec(script)?.[1]) * 1000;
    return '';
  }

  async time(): Promise<number | null> {
    return this.isMute ? null : Date.now() + this.#offMs;
  }
}
