import { eventually } from '../../test/support/http-client.ts';
import { Pool, type Lease } from './pool.ts';

const LIMITS = { capacity: 10, maxQueueLength: 2, maxWaitMs: 60_000 };

it('lets no light caller overtake a heavy one, and refuses callers beyond the queue', async () => {
  const pool = new Pool(LIMITS);
  const first = pool.tryAcquire('a', 6);
  const waiting = [pool.acquire('a', 9), pool.acquire('a', 1)];
  expect(await pool.acquire('a', 1)).toBeNull();
  first?.release();
  expect(await Promise.all(waiting)).not.toContain(null);
});

it('admits a caller that exceeds the capacity, but only alone', () => {
  const pool = new Pool(LIMITS);
  expect([pool.tryAcquire('a', 11), pool.tryAcquire('a', 1)]).toEqual([expect.anything(), null]);
});

it('admits the next caller when the one before it has waited too long', async () => {
  const pool = new Pool({ ...LIMITS, maxWaitMs: 1 });
  const leases = await Promise.all([pool.acquire('a', 6), pool.acquire('a', 9), pool.acquire('a', 4)]);
  expect(leases.map((lease) => lease !== null)).toEqual([true, false, true]);
});

it('frees a lease once, however often it is released', () => {
  const pool = new Pool({ capacity: 2 });
  const [first] = [pool.tryAcquire('a', 1), pool.tryAcquire('a', 1)];
  first?.release();
  first?.release();
  first?.resize(1);
  expect([pool.tryAcquire('a', 1), pool.tryAcquire('a', 1)]).toEqual([expect.anything(), null]);
});

it('gives each owner its share, and the reserve to privileged callers only', () => {
  const pool = new Pool({ capacity: 16, ownerShare: 1 / 2, reservedShare: 1 / 8 });
  const taken = (owner: string, isPrivileged = false): number => {
    let count = 0;
    while (pool.tryAcquire(owner, 1, isPrivileged) !== null) count += 1;
    return count;
  };
  expect([taken('a'), taken('b'), taken('c'), taken('a', true), taken('b', true)]).toEqual([8, 6, 0, 2, 0]);
});

it('serves the owner that holds least first, however many requests another one has waiting', async () => {
  const pool = new Pool({ ...LIMITS, capacity: 2, maxQueueLength: 10 });
  const [first] = [pool.tryAcquire('greedy', 1), pool.tryAcquire('greedy', 1)];
  const served: string[] = [];
  const ask = async (owner: string): Promise<void> => {
    const lease = await pool.acquire(owner, 1);
    served.push(owner);
    lease?.release();
  };
  const all = Promise.all([ask('greedy'), ask('greedy'), ask('modest')]);
  first?.release();
  await all;
  expect(served).toEqual(['modest', 'greedy', 'greedy']);
});

it('evicts for a waiting caller only the holders that wait for their clients', async () => {
  const pool = new Pool({ ...LIMITS, capacity: 2, maxStallMs: 4 });
  const evicted: (Lease | null)[] = [];
  const leases = [pool.tryAcquire('working', 1), pool.tryAcquire('stalled', 1)];
  for (const lease of leases) lease?.setEvictable(() => evicted.push(lease));
  leases[0]?.setEvictable(null);
  const waiting = pool.acquire('other', 1);
  await eventually(() => evicted.length > 0);
  expect(evicted.map((lease) => leases.indexOf(lease))).toEqual([1]);
  leases[1]?.release();
  expect(await waiting).not.toBeNull();
});

it('leaves the thread to others between two paced leases', async () => {
  const pool = new Pool({ ...LIMITS, isPaced: true });
  const order: string[] = [];
  const work = async (): Promise<void> => {
    await pool.acquire('a', 1);
    order.push('lease');
    setTimeout(() => order.push('others'), 0);
    for (const end = performance.now() + 20; performance.now() < end;);
  };
  await Promise.all([work(), work(), work()]);
  expect(order).toEqual(['lease', 'others', 'lease', 'others', 'lease']);
});
