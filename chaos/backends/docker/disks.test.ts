import type { ContainerRuntimeClient } from 'testcontainers';
import { Disks } from './disks.ts';

it('says what disks need, if the engine refuses the helper', async () => {
  const createContainer = () => Promise.reject(new Error('denied by policy'));
  const engine = { container: { dockerode: { createContainer } } } as unknown as ContainerRuntimeClient;
  const disks = new Disks(engine, 'run');
  expect(await disks.create()).toBeNull();
  expect(disks.unavailableReason ?? '').toMatch(/denied by policy.*allows privileged containers/);
});
