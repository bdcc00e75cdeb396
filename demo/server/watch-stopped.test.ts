import { LatticeContainer, type LatticeContainerDependencies } from '../../gate/cluster/containers/node.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import type { ViewEvent } from '../cluster-view.ts';
import { NodeClients } from './node-clients.ts';
import { watchCluster } from './cluster-watcher.ts';

describe.each([false, true])('a container that does not run (adopted: %s)', (isAdopted) => {
  const modules = { apiToken: null, nodes: [], isAdopted } as unknown as LatticeContainerDependencies;
  const node = new LatticeContainer(modules, { name: 'node4', id: 'gone', serviceName: 'node' });

  it('is shown as down', async () => {
    const cluster = { nodes: [node], apiToken: null } as unknown as RealCluster;
    const clients = new NodeClients(cluster);
    const done = new AbortController();
    const events: ViewEvent[] = [];
    const applyEvent = (event: ViewEvent): void => {
      events.push(event);
      if (event.type === 'reach') done.abort();
    };
    await watchCluster({ cluster, clients, applyEvent }, done.signal).finally(() => clients.close());
    expect(events.at(-1)).toMatchObject({ type: 'reach', node: 'node4', reach: 'down' });
  });
});
