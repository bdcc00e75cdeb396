/**
 * Restarts nodes while another process holds their P2P port, so that libp2p fails to start. The heal only releases the
 * port: the node has to try again by itself.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { NodeStartError, createFaultPerNode, StepFault } from 'aethel-chaos/plugin';
import type { ClusterNode, FaultKind, NodesSpec } from 'aethel-chaos/plugin';
import type { LatticeContainer } from '../cluster/containers/node.ts';
import { P2P_PORT } from '../cluster/ports.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

export const p2pPortTaken: FaultKind<NodesSpec, OwnCluster> = {
  name: 'p2p-port-taken',
  label: 'P2P port taken',
  effect: 'restarted',
  docs: {
    does: 'The node restarts while another process holds its P2P port.',
    proof: 'A process of the lab holds the port, and has held it since before the start of the node.',
  },
  createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
  findUnsupportedReason: whyNotOwn,
  create: (spec, cluster) =>
    cluster.backend === 'containers'
      ? createFaultPerNode(spec.nodes, cluster.nodes, (node) => taken(node, inContainer(node)))
      : createFaultPerNode(spec.nodes, cluster.nodes, (node) =>
          taken(node, inLab(node.endpoint('p2p').port)),
        ),
};

interface Holder {
  /** The node is stopped meanwhile. */
  take(): Promise<void>;
  holds(): Promise<boolean>;
  release(): Promise<void>;
}

function taken(node: ClusterNode, holder: Holder): StepFault {
  return new StepFault({
    name: 'p2p-port-taken',
    means: `restart ${node.name} while another process holds its P2P port`,
    inject: async () => {
      await node.stop();
      await holder.take();
      // A node that gives up here has failed, not the fault. The checkers see that it does not serve.
      await node.start().catch((error: unknown) => {
        if (!(error instanceof NodeStartError)) throw error;
      });
    },
    checkActive: async () => [
      { claim: `${node.name}: another process holds its P2P port`, holds: await holder.holds() },
    ],
    lift: async () => {
      await holder.release();
      await node.start();
    },
    checkHealed: async () => [
      { claim: `${node.name}: the lab has released its P2P port`, holds: !(await holder.holds()) },
    ],
  });
}

function inLab(port: number): Holder {
  const server = net.createServer((socket) => socket.destroy()).unref();
  return {
    take: async () => void (await once(server.listen(port, '127.0.0.1'), 'listening')),
    holds: async () => server.listening,
    release: async () => void server.close(),
  };
}

/** Each start gives a container new ports, so the holder starts with it, until a file says that the fault is over. */
function inContainer(node: LatticeContainer): Holder {
  const over = `/var/lib/aethel/port-released-${randomUUID()}`;
  const hold = `my $port = IO::Socket::INET->new(LocalPort => ${P2P_PORT}) or die $@; exit if fork;
open my $pid, ">", "/tmp/holder"; print $pid $$; close $pid; sleep`;
  const script = `[ -e ${over} ] || perl -MIO::Socket::INET -e '${hold}' && exec aethel`;
  const signal = (name: string): Promise<boolean> =>
    node.runInside(`kill -${name} $(cat /tmp/holder) 2>/dev/null && echo yes; true`).then(
      (said) => said === 'yes',
      () => false,
    );
  return {
    take: () => node.recreate({ entrypoint: ['sh', '-c', script] }),
    holds: () => signal('0'),
    release: async () => {
      await node.runInside(`touch ${over}`).catch(() => undefined);
      await signal('KILL');
    },
  };
}
