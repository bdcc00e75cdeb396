import { NodeCatchingUpError } from '../errors.ts';
import { Api, type ApiDependencies } from './api.ts';

it('refuses a request after 2 s of catch-up by the clock, however long the turns of the event loop are', async () => {
  let now = 0;
  const setTimer = (_ms: number, run: () => void): (() => void) => {
    now += 1_000;
    run();
    return () => undefined;
  };
  const modules = {
    core: { initialSync: 'running' },
    clock: { setTimer, getMonotonicMs: () => now },
  };
  await expect(new Api(modules as unknown as ApiDependencies).waitUntilCaughtUp('all')).rejects.toThrow(
    NodeCatchingUpError,
  );
  expect(now).toBe(2_000);
});
