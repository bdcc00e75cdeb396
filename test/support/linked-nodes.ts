/** Three node processes whose links a test can cut. Clients reach all of them throughout. */
import { randomBytes } from 'node:crypto';
import { startProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import type { LinkRule } from '../../gate/cluster/processes/links.ts';
import { until } from './node-process.ts';
import { keyUrl, talk } from './talk.ts';

const BUDGET_MS = 60_000;

export interface LinkedNodes {
  readonly urls: readonly [string, string, string];
  /** Resolves when the first node has noticed that it is cut off. */
  cutFirst(): Promise<void>;
  /** Resolves when each node reaches all others. */
  heal(): Promise<void>;
  close(): Promise<unknown>;
}

export async function startLinkedNodes(env: Readonly<Record<string, string>> = {}): Promise<LinkedNodes> {
  const main = process.env['BUILT_NODE'];
  const site = await startProcessCluster({
    nodes: 3,
    runId: randomBytes(4).toString('hex'),
    env: { AETHEL_API_INSECURE: 'true', ...env },
    ...(main !== undefined && { main }),
  });
  const urls = site.nodes.map(({ url }) => url) as [string, string, string];
  const cut: LinkRule = ({ from, to }) =>
    [from, to].includes(site.nodes[0]?.name ?? '') ? { reset: true } : null;
  const heal = async (): Promise<void> => {
    site.links.lift(cut);
    for (const url of urls) {
      const isLinked = async (): Promise<boolean> =>
        (await talk(`${keyUrl(url, 'linked')}?w=3`, 'PUT', { value: 1 })).status < 300 &&
        (await talk(`${url}/ready`)).status === 200;
      await until(async () => (await isLinked()) || null, [], BUDGET_MS);
    }
  };
  await heal();
  return {
    urls,
    heal,
    async cutFirst() {
      site.links.impose(cut);
      await until(async () => (await talk(`${urls[0]}/ready`)).status === 503 || null, [], BUDGET_MS);
    },
    close: () => site.close(),
  };
}
