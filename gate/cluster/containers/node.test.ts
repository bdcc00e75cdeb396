import { respondsToHealthCheck } from '../node-requests.ts';
import { LatticeContainer, type LatticeContainerDependencies } from './node.ts';

describe.each([false, true])('a container that does not run (adopted: %s)', (isAdopted) => {
  const modules = { apiToken: null, nodes: [], isAdopted } as unknown as LatticeContainerDependencies;
  const node = new LatticeContainer(modules, { name: 'node4', id: 'gone', serviceName: 'node' });

  it('has a URL at which nothing answers', async () => {
    expect(await respondsToHealthCheck(node.url)).toBe(false);
  });
});
