import { jest } from '@jest/globals';
import type { ContainerRuntimeClient } from 'testcontainers';
import { resumeContainer } from './resume.ts';

it("frees a stuck engine with a helper that AppArmor allows to signal the host's processes", async () => {
  const resumption = Promise.withResolvers<void>();
  const createContainer = jest.fn(async (_settings: object) => ({
    start: async () => resumption.resolve(),
    wait: async () => ({ StatusCode: 0 }),
    logs: async () => Buffer.alloc(0),
    remove: async () => undefined,
  }));
  const getById = () => ({ unpause: () => resumption.promise });
  const engine = {
    container: { getById, dockerode: { createContainer } },
  } as unknown as ContainerRuntimeClient;

  await resumeContainer(engine, 'run', 'container');

  expect(createContainer.mock.lastCall?.[0]).toMatchObject({
    HostConfig: {
      PidMode: 'host',
      CapAdd: ['KILL'],
      SecurityOpt: expect.arrayContaining(['apparmor=unconfined']),
    },
  });
});
