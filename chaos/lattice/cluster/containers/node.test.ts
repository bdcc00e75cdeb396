import type { ViewEvent } from '../../../../dashboard/view.ts';
import { Clients } from '../../../../dashboard/server/clients.ts';
import { watchCluster } from '../../../../dashboard/server/watch.ts';
import type { RealCluster } from '../open.ts';
import { answers } from '../ask-node.ts';
import { LatticeContainer, type LatticeModules } from './node.ts';

describe.each([false, true])('a container that does not run (adopted: %s)', (isAdopted) => {
  const modules = { apiToken: null, nodes: [], isAdopted } as unknown as LatticeModules;
  const node = new LatticeContainer(modules, { name: 'node4', id: 'gone', serviceName: 'node' });

  it('has a URL at which nothing answers', async () => {
    expect(await answers(node.url)).toBe(false);
  });

  it('is shown as down by the demo', async () => {
    const cluster = { nodes: [node], apiToken: null } as unknown as RealCluster;
    const [clients, done] = [new Clients(cluster), new AbortController()];
    const events: ViewEvent[] = [];
    const apply = (event: ViewEvent): void => {
      events.push(event);
      if (event.type === 'reach') done.abort();
    };
    await watchCluster({ cluster, clients, apply }, done.signal).finally(() => clients.close());
    expect(events.at(-1)).toMatchObject({ type: 'reach', node: 'node4', reach: 'down' });
  });
});
