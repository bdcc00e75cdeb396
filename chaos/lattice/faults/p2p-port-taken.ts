/**
 * Restarts nodes while another process holds their P2P port, so that libp2p fails to start. The heal only releases the
 * port: the node has to try again by itself.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { z } from 'zod';
import type { LatticeNode } from '../cluster/containers/node.ts';
import { P2P_PORT } from '../cluster/ports.ts';
import { NodeStartError } from '../../core/cluster.ts';
import type { ClusterNode } from '../../core/cluster.ts';
import type { FaultKind } from '../../faults/kind.ts';
import { StepFault } from '../../faults/parts/steps.ts';
import { onEach } from '../../faults/parts/together.ts';
import { nodes } from '../../faults/schema.ts';

const schema = z.strictObject({ kind: z.literal('p2p-port-taken'), nodes });

export const p2pPortTaken: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  proof: 'A process of the lab holds the port, and has held it since before the start of the node.',
  trials: ([first = '']) => [{ name: 'p2p port taken', spec: { kind: 'p2p-port-taken', nodes: [first] } }],
  backends: {
    containers: {
      by: 'The node restarts with an entry point that first lets another process bind the P2P port.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, (node) => taken(node, inContainer(node))),
    },
    processes: {
      by: 'The node restarts while the lab listens on its P2P port.',
      make: (spec, site) =>
        onEach(spec.nodes, site.nodes, (node) => taken(node, inLab(site.p2pPortOf(node.name)))),
    },
    simulated: null,
  },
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
    inForce: async () => [
      { claim: `${node.name}: another process holds its P2P port`, holds: await holder.holds() },
    ],
    lift: async () => {
      await holder.release();
      await node.start();
    },
    healed: async () => [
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
function inContainer(node: LatticeNode): Holder {
  const over = `/var/lib/aethel/port-released-${randomUUID()}`;
  const hold = `my $port = IO::Socket::INET->new(LocalPort => ${P2P_PORT}) or die $@; exit if fork;
open my $pid, ">", "/tmp/holder"; print $pid $$; close $pid; sleep`;
  const script = `[ -e ${over} ] || perl -MIO::Socket::INET -e '${hold}' && exec aethel`;
  const signal = (name: string): Promise<boolean> =>
    node.inside(`kill -${name} $(cat /tmp/holder) 2>/dev/null && echo yes; true`).then(
      (said) => said === 'yes',
      () => false,
    );
  return {
    take: () => node.recreate({ entrypoint: ['sh', '-c', script] }),
    holds: () => signal('0'),
    release: async () => {
      await node.inside(`touch ${over}`).catch(() => undefined);
      await signal('KILL');
    },
  };
}
