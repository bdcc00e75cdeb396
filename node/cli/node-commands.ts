/** `status`, `members`, `health`: what a running node says about itself and the others. */
import { EXIT } from '../errors.ts';
import type { ReadyResponse, StatusResponse } from '../http/schemas.ts';
import type { Command } from './command.ts';
import type { NodeClient } from './node-client.ts';

const STATUS_BAD_REQUEST = 400;
const STATUS_UNAVAILABLE = 503;

export const NODE_COMMANDS: readonly Command[] = [
  {
    name: 'status',
    summary: 'show the mode, the root and the members that a node reaches',
    asksNode: true,
    examples: ['aethel status', 'aethel status --at http://192.0.2.1:8000 --json'],
    run: async ({ node, say }) => {
      const status = await statusOf(node());
      say(describe(status), status);
      return EXIT.ok;
    },
  },
  {
    name: 'members',
    summary: 'show every member that a node knows, and how it reaches them',
    asksNode: true,
    examples: ['aethel members'],
    run: async ({ node, say }) => {
      const status = await fetchStatusWithAllMembers(node());
      const { peer_id, zone, merkle_root, peers, members } = status;
      say(describeMembers(status), { peer_id, zone, merkle_root, peers, members });
      return EXIT.ok;
    },
  },
  {
    name: 'health',
    summary: 'tell whether a node can do its work, and if not, why',
    asksNode: true,
    help: 'Exits with 0 if the node is ready, with 7 if it is not, and with 5 if it does not answer.',
    examples: ['aethel health && echo ready'],
    run: async ({ node, say }) => {
      const { text } = await node().ask('/ready', { expected: [STATUS_UNAVAILABLE] });
      const { status, reasons = [], warnings = [] } = JSON.parse(text) as Partial<ReadyResponse>;
      const lines = [status ?? 'not ready', ...reasons, ...warnings.map((warning) => `warning: ${warning}`)];
      say(lines.join('\n'), JSON.parse(text));
      return status === 'ready' ? EXIT.ok : EXIT.no;
    },
  },
];

export async function statusOf(node: NodeClient): Promise<StatusResponse> {
  const { text } = await node.ask('/api/lattice/p2p/status');
  return JSON.parse(text) as StatusResponse;
}

/** Nodes of 1.0 and 2.0 refuse the parameter. Their plain status names the peers and up to 64 absent members. */
async function fetchStatusWithAllMembers(node: NodeClient): Promise<StatusResponse> {
  const { status, text } = await node.ask('/api/lattice/p2p/status?members=all', {
    expected: [STATUS_BAD_REQUEST],
  });
  return status === STATUS_BAD_REQUEST ? statusOf(node) : (JSON.parse(text) as StatusResponse);
}

function describe(status: StatusResponse): string {
  const { name, slot, peer_id, sync_mode, forced_mode, mode_since, merkle_root, state_size } = status;
  const reached = status.peers.filter(({ p2p, http }) => [p2p, http].some(({ state }) => state === 'alive'));
  const unlike = reached.filter((peer) => peer.merkle_root !== null && peer.merkle_root !== merkle_root);
  const { members } = status;
  const rows = [
    ['node', `${name}${slot === null ? '' : `, slot ${slot}`}`],
    ['peer id', peer_id],
    ...(status.zone === undefined ? [] : [['zone', status.zone]]),
    ['mode', `${sync_mode} since ${dateOf(mode_since)}${forced_mode === null ? '' : ', forced'}`],
    ['keys', String(state_size)],
    ['root', merkle_root],
    ['reaches', `${reached.length} of ${status.peers.length} peers, ${unlike.length} with another root`],
    ...(members === undefined
      ? []
      : [['members', `${members.counted} count for w=, a majority is ${members.needed_majority}`]]),
    ...(members?.zones ?? []).map((zone) => [
      'in zone',
      `${zone.name}: ${zone.reachable} of ${zone.counted} members reachable`,
    ]),
    ...(status.warnings ?? []).map((warning) => ['warning', warning]),
  ];
  return table(rows);
}

function describeMembers(status: StatusResponse): string {
  const absent = new Map(status.members?.absent.map((member) => [member.peer_id, member]));
  const hasZones = [status, ...status.peers].some(({ zone }) => zone !== undefined);
  const zoneCell = (text = '-'): readonly string[] => (hasZones ? [text] : []);
  const counting = status.members?.counting && new Set(status.members.counting);
  const countsCell = (id: string): string => {
    const until = absent.get(id)?.counts_until;
    if (until === null || counting?.has(id) === false) return 'no';
    return until === undefined ? 'yes' : `until ${dateOf(until)}`;
  };

  const rows = status.peers.map(({ peer_id, zone, url, p2p, http, merkle_root }) => {
    const root = merkle_root === null ? 'unknown' : merkle_root === status.merkle_root ? 'same' : 'other';
    return [peer_id, url ?? '-', linkOf(p2p), linkOf(http), root, countsCell(peer_id), ...zoneCell(zone)];
  });

  // A node has no link with members that it knows only from a backup, or with most members of a large cluster.
  const unlinked = new Set([...(counting ?? []), ...absent.keys()]);
  for (const { peer_id } of status.peers) unlinked.delete(peer_id);
  for (const id of unlinked) rows.push([id, '-', '-', '-', 'unknown', countsCell(id), ...zoneCell()]);

  const own = [status.peer_id, '(this node)', '-', '-', 'same', 'yes', ...zoneCell(status.zone)];
  return table([['PEER ID', 'URL', 'P2P', 'HTTP', 'ROOT', 'COUNTS', ...zoneCell('ZONE')], own, ...rows]);
}

function linkOf({ state, rtt_ms }: StatusResponse['peers'][number]['p2p']): string {
  return rtt_ms === null || state !== 'alive' ? state : `${state} ${rtt_ms.toFixed(1)} ms`;
}

export function dateOf(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Rows of text with aligned columns, without blanks at the ends of lines. */
function table(rows: readonly (readonly string[])[]): string {
  const widths: number[] = [];
  for (const row of rows)
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length);
  return rows
    .map((row) =>
      row
        .map((cell, i) => cell.padEnd(widths[i] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}
