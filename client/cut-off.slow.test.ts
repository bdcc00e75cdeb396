/** The client, while the first of three real nodes reaches no other. */
import { startLinkedNodes, type LinkedNodes } from '../test/support/linked-nodes.ts';
import { until } from '../test/support/node-process.ts';
import { LatticeClient, type Change, type ClientOptions } from './index.ts';

const BUDGET_MS = 30_000;
import.meta.jest.setTimeout(3 * BUDGET_MS);

describe.each(['true', 'false'])('with P2P: %s', (hasP2p) => {
  let nodes: LinkedNodes;

  beforeAll(async () => {
    nodes = await startLinkedNodes({ AETHEL_P2P_ENABLED: hasP2p });
  });
  afterEach(() => nodes.heal());
  afterAll(() => nodes.close());

  it('watches, reads and writes at another node', async () => {
    const client = (): LatticeClient => new LatticeClient({ endpoints: nodes.urls });
    const watch = client().watch({ prefix: 'moved', signal: AbortSignal.timeout(BUDGET_MS) });
    await nextOf(watch, 'live');
    await nodes.cutFirst();
    await client().put('moved', 'new', { w: 2 });
    expect(await client().get('moved')).toMatchObject({ value: 'new' });
    expect(await nextOf(watch, 'put')).toMatchObject({ value: 'new' });
    await watch.return();
  });

  it('uses that node if it has no other, and says so', async () => {
    const client = new LatticeClient({ endpoints: nodes.urls[0] });
    const watch = client.watch({ prefix: 'last', signal: AbortSignal.timeout(2 * BUDGET_MS) });
    await nextOf(watch, 'live');
    await nodes.cutFirst();
    await client.put('last', 1);
    expect(await client.get('last')).toMatchObject({ value: 1, stale: true });
    const error = { type: 'urn:aethel:problem:cut-off' };
    expect(await nextOf(watch, 'stale')).toMatchObject({ error });
    const strict = new LatticeClient({ endpoints: nodes.urls[0], requireContact: true, callMs: 2_000 });
    await expect(strict.get('last')).rejects.toMatchObject(error);
    await nodes.heal();
    await nextOf(watch, 'resumed');
    await watch.return();
  });

  it('fails only for keys whose write is stuck there, and can write them again', async () => {
    const { client, moveTo } = steered();
    await nodes.cutFirst();
    await client.put('stuck', 1);
    moveTo(1);
    const calls = [client.get('stuck'), client.delete('stuck'), client.count(), client.deletePrefix('st')];
    const reason = { name: 'LatticeError', type: 'urn:aethel:problem:behind-session' };
    expect(await Promise.allSettled(calls)).toMatchObject(calls.map(() => ({ reason })));
    await client.put('free', 1);
    expect(await client.count({ prefix: 'free' })).toBe(1);
    await client.put('stuck', 2);
    expect(await client.get('stuck')).toMatchObject({ value: 2 });
  });

  it('does not wait for a write that was replaced before it spread', async () => {
    const { client, moveTo } = steered();
    await nodes.cutFirst();
    await client.put('replaced', 'mine');
    await steered().client.put('replaced', 'theirs');
    await nodes.heal();
    for (const at of [1, 2] as const) {
      await until(() => new LatticeClient({ endpoints: nodes.urls[at] }).get('replaced'), [], BUDGET_MS);
      moveTo(at);
      expect(await client.get('replaced')).toMatchObject({ value: 'theirs' });
    }
  });

  it('reads a key at any node while other clients keep replacing it', async () => {
    const work = async (): Promise<void> => {
      const { client, moveTo } = steered();
      for (let round = 0; round < 20; round += 1) {
        moveTo(0);
        await client.put('hot', round);
        moveTo(1);
        expect(await client.get('hot')).not.toBeNull();
      }
    };
    await Promise.all(Array.from({ length: 8 }, work));
  });

  /** A client whose requests go to the node that the test chooses, as behind a load balancer. */
  function steered() {
    let [target] = nodes.urls;
    const options: ClientOptions = {
      endpoints: target,
      fetch: (url, init) => fetch((url as string).replace(nodes.urls[0], target), init),
    };
    return {
      client: new LatticeClient(options),
      moveTo: (at: 0 | 1 | 2) => {
        target = nodes.urls[at];
        return target;
      },
    };
  }
});

async function nextOf(watch: AsyncGenerator<Change, void>, type: Change['type']): Promise<Change> {
  for (let next = await watch.next(); next.done !== true; next = await watch.next())
    if (next.value.type === type) return next.value;
  throw new Error(`the watch ended without ${type}`);
}
