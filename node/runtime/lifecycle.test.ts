import { Lifecycle, type LifecycleDependencies, type LifecycleOptions } from './lifecycle.ts';

it('keeps the driver and its heartbeats running until the clients have left', async () => {
  const done: string[] = [];
  const does = (what: string) => async () => {
    done.push(what);
  };
  const nothing = (): void => undefined;
  const lull = Promise.withResolvers<void>();
  const modules = {
    driver: { finishWrites: does('refuse writes'), stop: does('stop driver') },
    server: { waitUntilDrained: () => lull.promise, close: does('close port') },
    storage: { close: does('close store') },
    http: { stop: nothing },
    lookups: [],
    monitors: [],
    logger: { info: nothing },
    confirmedWrites: { waitForMajority: nothing, stop: nothing },
  } as unknown as LifecycleDependencies;
  const stopped = new Lifecycle(modules, { drainMs: 2_000 } as LifecycleOptions).stop();
  await new Promise(setImmediate);
  expect(done).toEqual(['refuse writes']);
  lull.resolve();
  await stopped;
  expect(done).toEqual(['refuse writes', 'stop driver', 'close port', 'close store']);
});
