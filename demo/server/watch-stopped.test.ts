import { LatticeContainer, type LatticeModules } from '../../gate/cluster/containers/node.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import type { ViewEvent } from '../view.ts';
import { Clients } from './clients.ts';
import { watchCluster } from './watch.ts';

describe.each([false, true])('a container that does not run (adopted: %s)', (isAdopted) => {
  const modules = { apiToken: null, nodes: [], isAdopted } as unknown as LatticeModules;
  const node = new LatticeContainer(modules, { name: 'node4', id: 'gone', serviceName: 'node' });

  it('is shown as down', async () => {
    const cluster = { nodes: [node], apiToken: null } as unknown as RealCluster;
    const clients = new Clients(cluster);
    const done = new AbortController();
    const events: ViewEvent[] = [];
    const apply = (event: ViewEvent): void => {
      events.push(event);
      if (event.type === 'reach') done.abort();
    };
    await watchCluster({ cluster, clients, apply }, done.signal).finally(() => clients.close());
    expect(events.at(-1)).toMatchObject({ type: 'reach', node: 'node4', reach: 'down' });
  });
});
