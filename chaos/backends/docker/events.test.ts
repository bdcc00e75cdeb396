import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import type { ContainerRuntimeClient } from 'testcontainers';
import { watchContainers } from './events.ts';

it('tells of an end, and closes its connection although no further event comes', async () => {
  const stream = new PassThrough();
  const engine = { container: { dockerode: { getEvents: () => Promise.resolve(stream) } } };
  const told = Promise.withResolvers<unknown>();
  const stop = await watchContainers(engine as unknown as ContainerRuntimeClient, {}, (...event) =>
    told.resolve(event),
  );
  stream.write('{"Actor":{"ID":"a","Attributes":{"exitCode":"137"}}}\n');
  await expect(told.promise).resolves.toEqual(['a', 137]);
  const closed = once(stream, 'close');
  stop();
  await closed;
}, 2_000);
