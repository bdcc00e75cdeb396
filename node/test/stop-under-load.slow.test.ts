/** A node that is stopped tells each client whether its write was done. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { useClosables } from '../../test/support/closables.ts';
import { environment, freePort, NodeProcess, until } from '../../test/support/node-process.ts';
import type { Orders } from './support/stopping-writers.ts';
import { talk } from '../../test/support/talk.ts';

const BUDGET_MS = 30_000;
const WRITERS = fileURLToPath(new URL('./support/stopping-writers.ts', import.meta.url));

const running = useClosables<NodeProcess>();

it.each([
  { options: {}, pauseMs: 0 },
  { options: { w: 2 }, pauseMs: 0 },
  { options: {}, pauseMs: 600 },
])(
  'fails no conditional write with %j',
  async (load) => {
    const { nodes, endpoints } = await startedCluster();
    const [node] = nodes;
    if (node?.pid === undefined) throw new Error('the first node has no process');
    const orders: Orders = { ...load, endpoints, pid: node.pid };
    const { stdout } = await promisify(execFile)(process.execPath, [WRITERS, JSON.stringify(orders)], {
      timeout: BUDGET_MS,
    });
    expect(JSON.parse(stdout)).toEqual([]);
    expect(await node.ended(BUDGET_MS)).toBe(0);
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
