/**
 * Defines the commands `status`, `members` and `health`, which print what a running node reports about itself and the
 * other members of its cluster.
 *
 * The output shows each node's *root*, the Merkle root hash of its state. Nodes with the same root hold the same data.
 * It also shows whether a member *counts*, which means that it is included in the quorums for writes.
 */
import { EXIT_CODE } from '../errors.ts';
import type { ReadyResponse, StatusResponse } from '../http/schemas.ts';
import type { Command } from './command.ts';
import type { NodeClient } from './node-client.ts';

type PeerStatus = StatusResponse['peers'][number];
/** The cells of one line of a table. */
type TableRow = readonly string[];

const STATUS_UNAVAILABLE = 503;

export const NODE_COMMANDS: readonly Command[] = [
  {
    name: 'status',
    summary: 'show the replication mode, the Merkle root and the reachable members of a node',
    needsNode: true,
    examples: ['aethel status', 'aethel status --at http://192.0.2.1:8000 --json'],
    run: async (context) => {
      const status = await fetchNodeStatus(context.createClient());
      context.printResult(formatStatus(status), status);
      return EXIT_CODE.ok;
    },
  },
  {
    name: 'members',
    summary: 'show every member that a node knows, and the state of its connections to each',
    needsNode: true,
    examples: ['aethel members'],
    run: async (context) => {
      const status = await fetchStatusWithAllMembers(context.createClient());
      const { peer_id, zone, merkle_root, peers, members } = status;
      context.printResult(formatMembers(status), { peer_id, zone, merkle_root, peers, members });
      return EXIT_CODE.ok;
    },
  },
  {
    name: 'health',
    summary: 'report whether a node is ready, and if not, why',
    needsNode: true,
    help: 'Exits with 0 if the node is ready, with 7 if it is not, and with 5 if it does not respond.',
    examples: ['aethel health && echo ready'],
    run: async (context) => {
      const response = await context
        .createClient()
        .request('/ready', { expectedStatuses: [STATUS_UNAVAILABLE] });
      const readiness = JSON.parse(response.text) as Partial<ReadyResponse>;

      const { status, reasons = [], warnings = [] } = readiness;
      const warningLines = warnings.map((warning) => `warning: ${warning}`);
      const lines = [status ?? 'not ready', ...reasons, ...warningLines];
      context.printResult(lines.join('\n'), readiness);
      return status === 'ready' ? EXIT_CODE.ok : EXIT_CODE.negativeResult;
    },
  },
];

export async function fetchNodeStatus(client: NodeClient): Promise<StatusResponse> {
  const response = await client.request('/api/lattice/p2p/status');
  return JSON.parse(response.text) as StatusResponse;
}

async function fetchStatusWithAllMembers(client: NodeClient): Promise<StatusResponse> {
  const response = await client.request('/api/lattice/p2p/status?members=all');
  return JSON.parse(response.text) as StatusResponse;
}

/** Formats the output of `aethel status`: one label and one value on each line. */
function formatStatus(status: StatusResponse): string {
  const { peers, members } = status;
  const rows: TableRow[] = [];

  const slotNote = status.slot === null ? '' : `, slot ${status.slot}`;
  rows.push(['node', `${status.name}${slotNote}`]);
  rows.push(['peer id', status.peer_id]);
  if (status.zone !== undefined) rows.push(['zone', status.zone]);

  const forcedNote = status.forced_mode === null ? '' : ', forced';
  rows.push(['mode', `${status.sync_mode} since ${formatIsoTime(status.mode_since)}${forcedNote}`]);
  rows.push(['keys', String(status.state_size)]);
  rows.push(['root', status.merkle_root]);

  const reachedPeers = peers.filter((peer) => [peer.p2p, peer.http].some((link) => link.state === 'alive'));
  const divergedPeers = reachedPeers.filter(
    (peer) => peer.merkle_root !== null && peer.merkle_root !== status.merkle_root,
  );
  rows.push([
    'reaches',
    `${reachedPeers.length} of ${peers.length} peers, ${divergedPeers.length} with another root`,
  ]);

  if (members !== undefined)
    rows.push(['members', `${members.counted} count for w=, a majority is ${members.needed_majority}`]);
  if (status.unconfirmed_writes !== undefined)
    rows.push(['unconfirmed', `${status.unconfirmed_writes} of this node’s writes are on too few disks`]);
  for (const zone of members?.zones ?? [])
    rows.push(['in zone', `${zone.name}: ${zone.reachable} of ${zone.counted} members reachable`]);

  for (const warning of status.warnings ?? []) rows.push(['warning', warning]);
  return formatTable(rows);
}

/** Formats the output of `aethel members`: a table with this node, its peers, and all other members that it knows. */
function formatMembers(status: StatusResponse): string {
  const countingIds = new Set(status.members?.counting);

  const describeCounting = (peerId: string): string => (countingIds.has(peerId) ? 'yes' : 'no');

  // The table has a column for the zone only if some node has a zone.
  const hasZones = status.zone !== undefined || status.peers.some((peer) => peer.zone !== undefined);
  const rows: TableRow[] = [];
  const addRow = (cells: TableRow, zoneCell = '-'): void => {
    rows.push(hasZones ? [...cells, zoneCell] : cells);
  };

  addRow(['PEER ID', 'URL', 'P2P', 'HTTP', 'ROOT', 'COUNTS'], 'ZONE');
  addRow([status.peer_id, '(this node)', '-', '-', 'same', 'yes'], status.zone);

  for (const peer of status.peers) {
    const cells = [
      peer.peer_id,
      peer.url ?? '-',
      describeLink(peer.p2p),
      describeLink(peer.http),
      describeRoot(peer.merkle_root, status.merkle_root),
      describeCounting(peer.peer_id),
    ];
    addRow(cells, peer.zone);
  }

  // The last rows list the members to which the node has no connection. In a large cluster, that is most members.
  const unconnectedIds = new Set(countingIds);
  for (const peer of status.peers) unconnectedIds.delete(peer.peer_id);
  for (const peerId of unconnectedIds) addRow([peerId, '-', '-', '-', 'unknown', describeCounting(peerId)]);

  return formatTable(rows);
}

function describeRoot(peerRoot: string | null, localRoot: string): string {
  if (peerRoot === null) return 'unknown';
  return peerRoot === localRoot ? 'same' : 'other';
}

/** Describes the connection to a peer over one transport, with its round-trip time if the connection is alive. */
function describeLink(link: PeerStatus['p2p']): string {
  if (link.state !== 'alive' || link.rtt_ms === null) return link.state;
  return `${link.state} ${link.rtt_ms.toFixed(1)} ms`;
}

/** Formats a time in ISO 8601, without fractions of a second. */
export function formatIsoTime(epochMs: number): string {
  return new Date(epochMs).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Aligns the cells in columns, without trailing spaces. */
function formatTable(rows: readonly TableRow[]): string {
  const columnWidths: number[] = [];
  for (const row of rows) {
    for (const [column, cell] of row.entries()) {
      columnWidths[column] = Math.max(columnWidths[column] ?? 0, cell.length);
    }
  }

  const lines = rows.map((row) => {
    const paddedCells = row.map((cell, column) => cell.padEnd(columnWidths[column] ?? 0));
    return paddedCells.join('  ').trimEnd();
  });
  return lines.join('\n');
}
