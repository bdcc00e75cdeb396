/** How exactly the benchmark sees the moment at which a write becomes readable. The test moves the clock. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ClusterNode } from '../chaos/kernel/cluster.ts';
import { Facts, unseenMs } from './failover-facts.ts';
import type { Watches } from './failover-watch.ts';

/** ES modules have no global `jest`. */
const timers = (import.meta as ImportMeta & { readonly jest: typeof jest }).jest;
const ends: (() => void)[] = [];
beforeEach(() => {
  timers.useFakeTimers({
    doNotFake: ['nextTick', 'setImmediate', 'setTimeout', 'clearTimeout', 'queueMicrotask'],
  });
});
afterEach(() => {
  for (const end of ends.splice(0)) end();
  timers.useRealTimers();
});

describe('a write that becomes readable just after a missed read', () => {
  it('is seen 100 ms late by the fallback poll', async () => {
    const { measuredMs } = await backend();
    expect(await measuredMs()).toBe(100);
  });

  it('is seen 2 ms late while reading closely', async () => {
    const { facts, measuredMs } = await backend();
    facts.readClosely();
    expect(await measuredMs()).toBe(2);
  });

  it('is left to the fallback poll again after close reading has stopped', async () => {
    const { facts, measuredMs } = await backend();
    const stop = facts.readClosely();
    stop();
    expect(await measuredMs()).toBe(100);
  });
});

/** Two nodes that report no roots. The reader misses the first read, and has the write from then on. */
async function backend() {
  const statuses = [201, 404];
  const server = createServer((_request, response) => response.writeHead(statuses.shift() ?? 200).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  let requests = 0;
  const nodes = ['writer', 'reader'].map((name) => ({
    name,
    state: 'running',
    get url() {
      requests += 1;
      return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    },
  }));
  const looks = new EventTarget();
  const watches = { all: [], onChange: () => undefined, look: () => looks.dispatchEvent(new Event('look')) };
  const options = { everyMs: 1_000, apiToken: null };
  const facts = new Facts(nodes as unknown as ClusterNode[], watches as unknown as Watches, options);
  ends.push(() => {
    facts.close();
    server.close();
  });
  const measuredMs = async (): Promise<number | null> => {
    const fact = await facts.write('writer');
    await once(looks, 'look');
    const before = requests;
    for (let ms = 0; ms < 1_000; ms += 1) {
      timers.advanceTimersByTime(1);
      if (requests > before) break;
    }
    await once(looks, 'look');
    return fact && unseenMs(fact, Infinity);
  };
  return { facts, measuredMs };
}
