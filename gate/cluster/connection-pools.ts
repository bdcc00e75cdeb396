/** Counts the connections that a real node has opened to the other nodes, from the kernel's table of TCP sockets. */
import { readFile } from 'node:fs/promises';
import type { Lung } from '../model/lungs.ts';
import type { ManagedCluster } from './managed-cluster.ts';
import { LATTICE_PORTS } from './ports.ts';

const LUNGS = ['p2p', 'http'] as const;

/** The code for the state ESTABLISHED in /proc/net/tcp. */
const TCP_ESTABLISHED = '01';

/** The address that a node connects to in order to reach one peer over one lung. */
interface Destination {
  readonly peer: string;
  readonly lung: Lung;
  /** The address in the form `host:port`. */
  readonly address: string;
}

/** The connections of one node to one peer over one lung. */
interface ConnectionPool extends Destination {
  readonly connectionCount: number;
}

/** Lists the node's pools, including the empty ones. The backend must have the trait `canCountConnections`. */
export async function listConnectionPools(
  cluster: ManagedCluster,
  nodeName: string,
): Promise<readonly ConnectionPool[]> {
  const socketTable = await readSocketTable(cluster, nodeName);
  const remoteAddresses = parseRemoteAddresses(socketTable);
  return listDestinations(cluster, nodeName).map((destination) => ({
    ...destination,
    connectionCount: remoteAddresses.filter((address) => address === destination.address).length,
  }));
}

/** Returns the remote `host:port` of each established connection in the text of /proc/net/tcp. */
function parseRemoteAddresses(socketTable: string): readonly string[] {
  return socketTable.split('\n').flatMap((line) => {
    // The first four columns are the row number, the local address, the remote address and the state.
    const columns = line.trim().split(/\s+/);
    const remoteAddress = columns[2] ?? '';
    const state = columns[3];
    return state === TCP_ESTABLISHED ? [parseHexAddress(remoteAddress)] : [];
  });
}

/** Converts an address such as `0100007F:1F40` to `127.0.0.1:8000`. The bytes of the host are in reverse order. */
function parseHexAddress(hexAddress: string): string {
  const [hexHost = '', hexPort = ''] = hexAddress.split(':');
  const host = Buffer.from(hexHost, 'hex').reverse().join('.');
  const port = Number.parseInt(hexPort, 16);
  return `${host}:${port}`;
}

async function readSocketTable(cluster: ManagedCluster, nodeName: string): Promise<string> {
  // All processes share this machine's table. Their connections can be told apart, because their destinations differ.
  if (cluster.backend === 'processes') return readFile('/proc/net/tcp', 'utf8');

  const container = cluster.nodes.find((node) => node.name === nodeName);
  // The sidecar shares the node's network, and its open shell is much cheaper than a new process in the container.
  const socketTable = await container?.sidecar.runScript('cat "$1"', '/proc/net/tcp');
  return socketTable ?? '';
}

/**
 * Lists the addresses to which a node opens connections. A node that runs as a process connects to a proxy of the chaos
 * lab for each peer and lung. A container connects directly to the other containers.
 */
function listDestinations(cluster: ManagedCluster, nodeName: string): readonly Destination[] {
  if (cluster.backend === 'processes') {
    const outgoingLinks = cluster.links.all.filter(({ from }) => from === nodeName);
    return outgoingLinks.map(({ to, lung, proxy }) => ({
      peer: to,
      lung,
      address: `127.0.0.1:${proxy.port}`,
    }));
  }

  const peers = cluster.nodes.filter((node) => node.name !== nodeName);
  return peers.flatMap((peer) =>
    LUNGS.map((lung) => ({ peer: peer.name, lung, address: `${peer.address}:${LATTICE_PORTS[lung]}` })),
  );
}
