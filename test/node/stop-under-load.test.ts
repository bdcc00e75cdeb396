/** A node that is stopped tells each client whether its write was done. */
import { LatticeClient, type WriteOptions } from '../../client/index.ts';
import { useClosables } from '../support/closables.ts';
import { environment, freePort, NodeProcess, until } from '../support/node-process.ts';
import { talk } from '../support/talk.ts';

const BUDGET_MS = 30_000;
const CLIENTS = 40;

const running = useClosables<NodeProcess>();

it.each<WriteOptions>([{}, { w: 2 }])(
  'fails no conditional write with %j',
  async (options) => {
    const { nodes, endpoints } = await startedCluster();
    const failures: string[] = [];
    let written = 0;
    const over = new AbortController();
    const clients = Array.from({ length: CLIENTS }, async (_, i) => {
      const client = new LatticeClient({ endpoints, callMs: 8_000 });
      try {
        for (let n = 0; !over.signal.aborted; n += 1) {
          await client.put(`${i}/${n}`, n, { ...options, ifNoneMatch: '*' });
          written += 1;
        }
      } catch (error) {
        failures.push(String(error));
      }
    });
    try {
      await until(async () => (written > 10 * CLIENTS ? true : null), nodes, BUDGET_MS);
      nodes[0]?.kill('SIGTERM');
      expect(await nodes[0]?.ended(BUDGET_MS)).toBe(0);
    } finally {
      over.abort();
      await Promise.all(clients);
    }
    expect(failures).toEqual([]);
  },
  3 * BUDGET_MS,
);

async function startedCluster() {
  const ports = [await freePort(), await freePort(), await freePort()];
  const endpoints = ports.map((port) => `http://127.0.0.1:${port}`);
  const nodes = ports.map((port, i) => {
    const node = new NodeProcess();
    running.push(node);
    node.start(environment(port, { AETHEL_LATTICE_NODES: endpoints.toSpliced(i, 1).join() }));
    return node;
  });
  for (const url of endpoints) {
    const write = () => talk(`${url}/api/lattice/state/met?w=3`, 'PUT', { value: 1 });
    await until(async () => ((await write()).status < 300 ? true : null), nodes, BUDGET_MS);
  }
  return { nodes, endpoints };
}
