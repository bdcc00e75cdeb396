/**
 * A lab that will be killed (./lab-death.ts). It opens a cluster, cuts one node off, freezes another, reports this on
 * its standard output, and waits. In the process backend, a third argument names the program to run as a node.
 */
import { openCluster } from '../faults/cluster.ts';
import { isolate } from '../faults/grudges.ts';

const [backend, runId, main] = process.argv.slice(2);
if ((backend !== 'containers' && backend !== 'processes') || runId === undefined)
  throw new Error('usage: doomed-lab.ts containers|processes <run> [main]');

// All that there is to leave behind.
const prepare = { clocks: false, disks: { nodesMin: 3 } };
const cluster = await openCluster(backend, {
  nodes: 3,
  runId,
  prepare,
  ...(main === undefined ? {} : { main }),
});
const names = cluster.nodes.map(({ name }) => name);
const how = backend === 'containers' ? 'cgroup' : 'sigstop';
await cluster
  .fault({ kind: 'partition', grudges: isolate(names, 'node1'), ports: ['p2p'], how: 'drop' })
  .inject({ probes: false });
await cluster.fault({ kind: 'freeze', nodes: ['node2'], how }).inject();
console.log('struck');
// Whoever started it kills it long before.
setTimeout(() => process.exit(1), 600_000);
