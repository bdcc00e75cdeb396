import type { NodeState } from '../../kernel/cluster.ts';
import type { Damage } from '../../backends/lab-node.ts';
import { damagedStore } from './corrupt.ts';
import type { StoreNode } from './corrupt.ts';

describe('a damaged store', () => {
  const DAMAGE: Damage = { bytes: 9_000, at: 8_500, before: 'aaaaaaaa', after: 'bbbbbbbb' };

  it('is given back to a node that refuses to start on it, and to no other', async () => {
    const node = new StubbornNode(DAMAGE);
    const fault = damagedStore({ how: 'flipped', seed: 1 }, node);
    await fault.inject();
    expect(await fault.evidence()).toMatchObject({ ok: true });
    expect(node.restored).toBe(0);
    await fault.lift();
    expect(node.restored).toBe(1);
    expect(node.state).toBe('running');
  });

  it('is no evidence where the file is as it was', async () => {
    const node = new StubbornNode({ ...DAMAGE, after: DAMAGE.before });
    const fault = damagedStore({ how: 'torn', seed: 1 }, node);
    await fault.inject();
    expect(await fault.evidence()).toMatchObject({ ok: false });
  });
});

/** Starts only on a store that is whole. */
class StubbornNode implements StoreNode {
  readonly name = 'node1';
  readonly url = 'http://127.0.0.1:1';
  state: NodeState = 'running';
  restored = 0;
  readonly #damage: Damage;
  #isWhole = true;

  constructor(damage: Damage) {
    this.#damage = damage;
  }

  async kill(): Promise<number> {
    this.state = 'stopped';
    return 0;
  }

  async start(): Promise<void> {
    if (!this.#isWhole) throw new Error('its store is damaged');
    this.state = 'running';
  }

  async damageStore(): Promise<Damage> {
    this.#isWhole = false;
    return this.#damage;
  }

  async restoreStore(): Promise<void> {
    this.restored += 1;
    this.#isWhole = true;
  }
}
