/**
 * Reads the clocks and the versions of a node and its peers for `aethel doctor`, and records which members could not be
 * read. The peers' URLs come from the members themselves, so the requests to them carry no token.
 */
import type { IncomingMessage } from 'node:http';
import type { StatusResponse } from '../http/schemas.ts';
import type { NodeClient } from './node-client.ts';

/** What a node's response reveals about the node. */
export interface ProbeResult {
  readonly url: string;
  readonly version: string;
  /** The node's clock minus the clock of this machine. */
  readonly clockOffsetMs: number;
}

/** A member, or a group of members, whose clock and version are unknown. */
export interface SkippedProbe {
  readonly name: string;
  readonly reason: string;
}

export interface ProbeReport {
  /** The results of the nodes that responded, beginning with the node that the user named. */
  readonly results: readonly ProbeResult[];
  readonly skipped: readonly SkippedProbe[];
}

type PeerStatus = StatusResponse['peers'][number];

const PROBE_TIMEOUT_MS = 5_000;
const MAX_PROBED_PEERS = 32;

/** Every node serves its OpenAPI document without a token, even if reads and `/metrics` require a token. */
const PROBE_PATH = '/openapi.json';
/** Captures the node's version, which is near the start of the document. */
const VERSION_PATTERN = /"info":\{[^}]*?"version":"([\w.+-]{1,64})"/;
/** The search for the version ends after this many characters, because a peer may send a response without end. */
const MAX_SEARCHED_LENGTH = 4_096;

/** Probes the node of `client`, and the peers that are reachable according to that node's status. */
export async function probeMembers(client: NodeClient, status: StatusResponse): Promise<ProbeReport> {
  const reachedPeers = status.peers.filter(
    (peer) => peer.p2p.state === 'alive' || peer.http.state === 'alive',
  );
  const probedPeers = reachedPeers.slice(0, MAX_PROBED_PEERS);
  const outcomes = await Promise.all([
    probeNode(client, 'this node'),
    ...probedPeers.map((peer) => probePeer(client, peer)),
  ]);

  const results = outcomes.filter((outcome) => 'version' in outcome);
  const failedProbes = outcomes.filter((outcome) => 'reason' in outcome);
  return { results, skipped: [...failedProbes, ...listUnprobedMembers(status, probedPeers)] };
}

/** Lists the members that count for quorums but were not probed. The status of a large cluster names only some. */
function listUnprobedMembers(
  status: StatusResponse,
  probedPeers: readonly PeerStatus[],
): readonly SkippedProbe[] {
  const probedIds = new Set(probedPeers.map((peer) => peer.peer_id));
  const absentMembers = (status.members?.absent ?? [])
    .filter((member) => !probedIds.has(member.peer_id))
    .map((member) => ({ name: member.peer_id, reason: 'unreachable' }));

  const otherMemberCount = (status.members?.counted ?? 1) - 1;
  const remainingCount = otherMemberCount - probedPeers.length - absentMembers.length;
  if (remainingCount <= 0) return absentMembers;

  const reason = 'only the members that are in direct contact with this node are checked';
  return [...absentMembers, { name: `${remainingCount} more of the members`, reason }];
}

async function probePeer(client: NodeClient, peer: PeerStatus): Promise<ProbeResult | SkippedProbe> {
  if (peer.dial_out_only === true) return { name: peer.peer_id, reason: 'the member only dials out' };
  if (peer.url === null) return { name: peer.peer_id, reason: 'no URL is known' };
  return probeNode(client.createPeerClient(peer.url), `${peer.peer_id} (${peer.url})`);
}

async function probeNode(client: NodeClient, name: string): Promise<ProbeResult | SkippedProbe> {
  try {
    const requestedAtMs = Date.now();
    const response = await client.requestStream(PROBE_PATH, {
      idleTimeoutMs: PROBE_TIMEOUT_MS,
      expectedStatuses: null,
    });
    if (response.statusCode !== 200) {
      response.destroy();
      return {
        name,
        reason: `a gateway or proxy responded to ${PROBE_PATH} with status ${response.statusCode}`,
      };
    }

    // The node is assumed to have read its clock halfway between the request and the response.
    const midpointMs = (requestedAtMs + Date.now()) / 2;
    const nodeTimeMs = Date.parse(response.headers.date ?? '');

    const version = await readVersion(response);
    if (version === null || Number.isNaN(nodeTimeMs))
      return { name, reason: 'the response does not come from a node' };
    return { url: client.url, version, clockOffsetMs: nodeTimeMs - midpointMs };
  } catch {
    return { name, reason: 'the request from this machine failed' };
  }
}

/** Reads the start of an OpenAPI document, and closes the response. Returns null if no version is found there. */
async function readVersion(response: IncomingMessage): Promise<string | null> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    const version = VERSION_PATTERN.exec(text)?.[1];
    if (version !== undefined) return version;
    if (text.length >= MAX_SEARCHED_LENGTH) break;
  }
  return null;
}
