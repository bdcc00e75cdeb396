import { Semaphore } from './semaphore.ts';

const LIMITS = { weightMax: 10, waitingMax: 2, waitMsMax: 60_000 };

it('lets no light caller overtake a heavy one, and refuses callers beyond the queue', async () => {
  const semaphore = new Semaphore(LIMITS);
  expect(semaphore.acquire(6)).toBe(true);
  const waiting = [semaphore.acquire(9), semaphore.acquire(1)];
  expect(waiting).toEqual([expect.any(Promise), expect.any(Promise)]);
  expect(semaphore.acquire(1)).toBe(false);
  semaphore.release(6);
  for (const acquired of waiting) expect(await acquired).toBe(true);
});

it('admits a caller that exceeds the limit, but only alone', () => {
  const semaphore = new Semaphore({ ...LIMITS, waitingMax: 0 });
  expect([semaphore.acquire(11), semaphore.acquire(1)]).toEqual([true, false]);
});

it('admits the next caller when the one before it has waited too long', async () => {
  const semaphore = new Semaphore({ ...LIMITS, waitMsMax: 1 });
  const [first, heavy, light] = [semaphore.acquire(6), semaphore.acquire(9), semaphore.acquire(4)];
  expect([first, await heavy, await light]).toEqual([true, false, true]);
});
