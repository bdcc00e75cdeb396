import { respondsToHealthCheck } from '../node-requests.ts';
import { LatticeContainer, type LatticeContainerDependencies } from './node.ts';

describe.each([false, true])('a container that does not run (adopted: %s)', (isAdopted) => {
  const modules = { apiToken: null, nodes: [], isAdopted } as unknown as LatticeContainerDependencies;
  const node = new LatticeContainer(modules, { name: 'node4', id: 'gone', serviceName: 'node' });

  it('has a URL at which nothing answers', async () => {
    expect(await respondsToHealthCheck(node.url)).toBe(false);
  });
});

it('does not probe the address of a killed container once another node has that address', async () => {
  const nodes: LatticeContainer[] = [];
  const modules = { apiToken: null, nodes, isAdopted: true } as unknown as LatticeContainerDependencies;
  const killedNode = new LatticeContainer(modules, { name: 'node2', id: 'killed', serviceName: 'node' });
  const otherNode = new LatticeContainer(modules, { name: 'node1', id: 'other', serviceName: 'node' });
  nodes.push(killedNode, otherNode);

  setAddress(killedNode, '127.0.0.1');
  const lastUrl = killedNode.url;
  setAddress(killedNode, null);
  expect(await killedNode.probe(1_000)).not.toBeNull();

  setAddress(otherNode, '127.0.0.1');
  expect(otherNode.url).toBe(lastUrl);
  expect(await killedNode.probe(1_000)).toBeNull();
});

/** Makes the container appear to run at this address, or to be stopped if the address is null. */
function setAddress(node: LatticeContainer, address: string | null): void {
  Object.defineProperties(node, {
    isUp: { value: address !== null, configurable: true },
    address: { value: address, configurable: true },
  });
}
