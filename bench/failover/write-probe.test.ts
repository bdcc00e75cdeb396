/** How exactly the benchmark sees the moment at which a write becomes readable. The test moves the clock. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import { WriteProbe, unseenMs } from './write-probe.ts';
import type { Watches } from './watch.ts';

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
    const { probe, measuredMs } = await backend();
    probe.readClosely();
    expect(await measuredMs()).toBe(2);
  });

  it('is left to the fallback poll again after close reading has stopped', async () => {
    const { probe, measuredMs } = await backend();
    const stop = probe.readClosely();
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
  const rechecks = new EventTarget();
  const watches = {
    all: [],
    onChange: () => undefined,
    recheck: () => rechecks.dispatchEvent(new Event('recheck')),
  };
  const options = { everyMs: 1_000, apiToken: null };
  const probe = new WriteProbe(nodes as unknown as LatticeNode[], watches as unknown as Watches, options);
  ends.push(() => {
    probe.close();
    server.close();
  });
  const measuredMs = async (): Promise<number | null> => {
    const write = await probe.write('writer');
    await once(rechecks, 'recheck');
    const before = requests;
    for (let ms = 0; ms < 1_000; ms += 1) {
      timers.advanceTimersByTime(1);
      if (requests > before) break;
    }
    await once(rechecks, 'recheck');
    return write && unseenMs(write, Infinity);
  };
  return { probe, measuredMs };
}
