import { setRunningTimeTimeout } from './timers.ts';

it('a timer of waking time stands still while the process cannot work', async () => {
  const { promise, resolve } = Promise.withResolvers<number>();
  const beganAt = performance.now();
  setRunningTimeTimeout(250, () => resolve(performance.now() - beganAt));
  while (performance.now() - beganAt < 600);
  // It does not keep the process alive, and nothing else does here.
  const awake = setInterval(() => undefined, 1_000);
  expect(await promise).toBeGreaterThan(600 + 100);
  clearInterval(awake);
});
