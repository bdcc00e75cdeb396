/**
 * Computes the theoretical costs of a cluster. scale.slow.test.ts compares these formulas with the simulator's
 * measurements. The file also computes two encoded sizes that depend only on the number of members, by running the
 * node's real encoders. scale-rings.ts prints those sizes.
 *
 * In this file, the degree of a cluster is the number of P2P links per node. A node's neighbours are the members that
 * it monitors closely.
 */
import { ByteWriter } from '../node/protocol/codec.ts';
import { POLICY_DEFAULTS } from '../node/protocol/defaults.ts';
import { MAX_RING_NEIGHBOURS } from '../node/protocol/contact/neighbours.ts';
import { toNodeId } from '../node/protocol/ids.ts';
import { MetadataLog, type MetadataUpdate } from '../node/protocol/state/metadata-log.ts';
import { VersionVector } from '../node/protocol/state/version-vector.ts';
import { computeMean } from './scale-measurement.ts';
import { MAX_PEERS_FOR_FULL_MONITORING } from '../node/protocol/contact/options.ts';

const MAX_ENCODED_VECTOR_BYTES = 16_777_216;
const PUBLIC_KEY_BYTES = 32;
const HASH_BYTES = 32;
/** A node's sequence numbers begin at its start time in microseconds. This is the value for 1 January 2026. */
const TYPICAL_SEQUENCE = 1_767_225_600_000_000;

/**
 * Returns a lower bound on the number of hops that gossip needs to reach all nodes. With degree d, successive hops
 * reach at most 1 + d + d(d−1) + d(d−1)² + … nodes. Measurements are slightly higher, because a random mesh has
 * redundant paths, and because a path with more hops is sometimes faster.
 */
export function computeMinHops(nodeCount: number, degree: number): number {
  let reachedCount = 1;
  let nodesAtNextHop = degree;
  let hopCount = 0;
  while (reachedCount < nodeCount) {
    reachedCount += nodesAtNextHop;
    nodesAtNextHop *= degree - 1;
    hopCount += 1;
  }
  return hopCount;
}

/**
 * Returns how many times one batch of gossip is sent in the whole cluster. The writer sends the batch over all its
 * links, and every other node forwards it over all links except the link on which it arrived.
 */
export function computeCopiesPerBatch(nodeCount: number, degree: number): number {
  return nodeCount * (degree - 1) + 1;
}

/**
 * Returns the maximum number of heartbeats that a node sends per second. In each interval, the node sends a heartbeat
 * to every neighbour, and to one of its other linked peers in rotation.
 */
export function computeHeartbeatsPerSecond(linkCount: number, isIdle: boolean): number {
  const receiverCount = Math.min(linkCount, countNeighbours(linkCount) + 1);
  const intervalMs = isIdle ? POLICY_DEFAULTS.idleHeartbeatMs : POLICY_DEFAULTS.beatMs;
  return (receiverCount * 1_000) / intervalMs;
}

/**
 * Returns the expected number of HTTP polls that a node sends per second. The node polls:
 *
 * - continuously, each neighbour to which it has no P2P link
 * - slowly, all other neighbours
 * - slowly, up to `MAX_RING_NEIGHBOURS` members that are not neighbours
 *
 * The formula assumes that peers without a P2P link are as common among the neighbours as among all peers.
 */
export function computePollsPerSecond(linkedPeerCount: number, httpOnlyPeerCount: number): number {
  const peerCount = linkedPeerCount + httpOnlyPeerCount;
  const neighbourCount = countNeighbours(peerCount);
  const continuouslyPolledCount = (neighbourCount * httpOnlyPeerCount) / peerCount;
  const polledNonNeighbourCount = Math.min(peerCount - neighbourCount, MAX_RING_NEIGHBOURS);
  const slowlyPolledCount = neighbourCount - continuouslyPolledCount + polledNonNeighbourCount;

  const slowIntervalMs = POLICY_DEFAULTS.keepAlivePollMs;
  const continuousIntervalMs = POLICY_DEFAULTS.longPollWaitMs + POLICY_DEFAULTS.longPollPauseMs;
  const slowPollRate = (slowlyPolledCount * 1_000) / slowIntervalMs;
  const continuousPollRate = (continuouslyPolledCount * 1_000) / continuousIntervalMs;
  return slowPollRate + continuousPollRate;
}

/**
 * Returns the encoded size of a version vector, which lists the sequence numbers that a node has seen from each member.
 * The size is for the case in which every member has written, and no member's sequence numbers have a gap.
 */
export function computeVectorBytes(memberCount: number): number {
  const vector = createSampleVector(memberCount);
  const writer = vector.write(new ByteWriter(MAX_ENCODED_VECTOR_BYTES));
  return writer.finish().length;
}

/**
 * Returns the average size of the metadata that a node stores when it flushes one record to disk. A flush stores either
 * a full copy of the metadata or a small addendum (node/protocol/state/metadata-log.ts).
 */
export function computeMetadataBytes(memberCount: number): number {
  const vector = createSampleVector(memberCount);
  const memberIds = vector.listAuthors();
  // The times, hashes and revisions below are placeholders, because only the encoded size matters.
  const members = memberIds.map((id) => ({ id, silentMs: 0, lastSeenAtMs: 0 }));
  const log = new MetadataLog();
  const simulateFlush = (): MetadataUpdate => {
    const vectorSnapshot = vector.clone();
    return log.createUpdate({
      lastCommitHash: new Uint8Array(HASH_BYTES),
      newestForgottenWallMs: 0,
      vector: vectorSnapshot,
      requiredDots: vectorSnapshot,
      members,
      membersRevision: 0,
    });
  };

  // The average covers one full copy, and the addenda up to the next full copy. Each addendum records one more write.
  // The members take turns to write, at most twice each.
  const fullCopy = simulateFlush();
  const flushSizes = [fullCopy.metadata.length];
  for (const author of [...memberIds, ...memberIds]) {
    vector.add({ author, sequence: vector.getLastSequence(author) + 1 });
    const update = simulateFlush();
    const isFullCopy = update.appendOffset === undefined;
    if (isFullCopy) break;
    flushSizes.push(update.metadata.length);
  }
  return Math.round(computeMean(flushSizes));
}

/** Returns how many of its peers a node monitors. A node with few peers monitors all of them. */
function countNeighbours(peerCount: number): number {
  return peerCount <= MAX_PEERS_FOR_FULL_MONITORING ? peerCount : MAX_RING_NEIGHBOURS;
}

/** Creates a version vector with one write from each member. */
function createSampleVector(memberCount: number): VersionVector {
  const vector = new VersionVector();
  for (let memberNumber = 1; memberNumber <= memberCount; memberNumber += 1) {
    const publicKey = Buffer.alloc(PUBLIC_KEY_BYTES);
    publicKey.writeUInt32BE(memberNumber);
    vector.add({ author: toNodeId(publicKey), sequence: TYPICAL_SEQUENCE });
  }
  return vector;
}
