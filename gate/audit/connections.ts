/**
 * Audits that no node has leaked connections. The numbers come from the kernel's table of TCP sockets, and not from the
 * node. Only the dialling end counts, because the other end of a connection that broke during a cut may linger.
 */
import { readFile } from 'node:fs/promises';
import type { Lung } from '../cluster/lungs.ts';
import { LATTICE_PORTS } from '../cluster/ports.ts';
import type { OwnCluster } from '../faults/own-cluster.ts';
import { pollEachMember } from './part.ts';
import type { AuditPart } from './part.ts';

/**
 * The most connections that a node may have dialled to one other node. The HTTP lung has a pool of eight. A P2P link
 * has one connection, and a second while the first is being replaced.
 */
const CONNECTIONS_MAX = { p2p: 2, http: 8 } as const;
const LUNGS = ['p2p', 'http'] as const;
const ESTABLISHED = '01';

interface Destination {
  readonly peer: string;
  readonly lung: Lung;
  /** The address and port, as `host:port`. */
  readonly address: string;
}

/** Only Linux shows the sockets of processes. */
export function canCountConnections(backend: string): boolean {
  return backend === 'containers' || (backend === 'processes' && process.platform === 'linux');
}

export const auditConnections: AuditPart = (context) => {
  const cluster = context.cluster as OwnCluster;
  return pollEachMember(context, async ({ node }) => {
    const connected = parseRemoteAddresses(await readSocketTable(cluster, node.name));
    const pools = listDestinations(cluster, node.name).map((destination) => ({
      ...destination,
      count: connected.filter((address) => address === destination.address).length,
    }));
    // The audit of the links has just used the node's pools, so a table without any connection was misread.
    if (pools.every(({ count }) => count === 0)) return 'has no connection to any node';

    const overfull = pools.find(({ lung, count }) => count > CONNECTIONS_MAX[lung]);
    return overfull === undefined
      ? null
      : `keeps ${overfull.count} ${overfull.lung.toUpperCase()} connections to ${overfull.peer}`;
  });
};

/** @returns `host:port` of the other end of each established connection in the text of /proc/net/tcp */
function parseRemoteAddresses(table: string): readonly string[] {
  return table.split('\n').flatMap((line) => {
    const [, , remote = '', state] = line.trim().split(/\s+/);
    if (state !== ESTABLISHED) return [];
    const [host = '', port = ''] = remote.split(':');
    return `${Buffer.from(host, 'hex').reverse().join('.')}:${Number.parseInt(port, 16)}`;
  });
}

async function readSocketTable(cluster: OwnCluster, name: string): Promise<string> {
  if (cluster.backend === 'processes') return readFile('/proc/net/tcp', 'utf8');
  return (await cluster.nodes.find((node) => node.name === name)?.runInside('cat /proc/net/tcp')) ?? '';
}

/** A process dials the lab's proxy of each link, and a container dials the other container. */
function listDestinations(cluster: OwnCluster, name: string): readonly Destination[] {
  if (cluster.backend === 'processes') {
    const links = cluster.links.all.filter(({ from }) => from === name);
    return links.map(({ to, lung, proxy }) => ({ peer: to, lung, address: `127.0.0.1:${proxy.port}` }));
  }
  const peers = cluster.nodes.filter((node) => node.name !== name);
  return peers.flatMap((peer) =>
    LUNGS.map((lung) => ({ peer: peer.name, lung, address: `${peer.address}:${LATTICE_PORTS[lung]}` })),
  );
}
