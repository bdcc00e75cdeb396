/**
 * Theoretical costs of a lattice: formulas to compare with the simulator's measurements, and sizes that depend only on
 * the number of members, computed with the real codecs.
 */
import { ByteWriter } from '../node/protocol/codec.ts';
import { POLICY_DEFAULTS } from '../node/protocol/defaults.ts';
import { NEIGHBOURS_MAX } from '../node/protocol/contact/neighbours.ts';
import { nodeIdOf } from '../node/protocol/ids.ts';
import { MetadataLog, type MetadataUpdate } from '../node/protocol/state/metadata-log.ts';
import { VersionVector } from '../node/protocol/state/version-vector.ts';
import { mean } from './scale-measure.ts';
import { EVERYBODY_MAX } from '../node/protocol/contact/options.ts';

/**
 * A lower bound on the hops to the last node: successive hops reach at most 1 + d + d(d−1) + d(d−1)² + … nodes. A
 * random mesh needs slightly more, and a path with more hops is sometimes the faster one.
 */
export function leastRounds(nodes: number, degree: number): number {
  let reached = 1;
  let shell = degree;
  let rounds = 0;
  while (reached < nodes) {
    reached += shell;
    shell *= degree - 1;
    rounds += 1;
  }
  return rounds;
}

/** Copies of one batch. Each node forwards it over all links but the incoming one, and the writer uses all links. */
export function copiesOfBatch(nodes: number, degree: number): number {
  return nodes * (degree - 1) + 1;
}

/** How many of `others` members a node watches. */
function neighboursOf(others: number): number {
  return others <= EVERYBODY_MAX ? others : NEIGHBOURS_MAX;
}

/** Heartbeats that a node sends in a second at most: to its neighbours, and to one of the others in turn. */
export function beatsPerSecond(links: number, isResting: boolean): number {
  const { restBeatMs, beatMs } = POLICY_DEFAULTS;
  return (Math.min(links, neighboursOf(links) + 1) * 1_000) / (isResting ? restBeatMs : beatMs);
}

/**
 * Polls that a node sends per second. It polls its neighbours slowly, and at most as many other members. A neighbour
 * known only over HTTP is assumed to be cut off from gossip, and gets back-to-back long polls instead. Such members are
 * as frequent among the neighbours as among all members.
 */
export function pollsPerSecond(linked: number, strangers: number): number {
  const { warmPollMs, eagerWaitMs, eagerGapMs } = POLICY_DEFAULTS;
  const known = linked + strangers;
  const neighbours = neighboursOf(known);
  const cutOff = (neighbours * strangers) / known;
  const slow = neighbours - cutOff + Math.min(known - neighbours, NEIGHBOURS_MAX);
  return (slow * 1_000) / warmPollMs + (cutOff * 1_000) / (eagerWaitMs + eagerGapMs);
}

const BYTES_MAX = 16_777_216;

/** Bytes of a version vector in a message, when every member has written without a gap. */
export function vectorBytes(members: number): number {
  return vectorOf(members).write(new ByteWriter(BYTES_MAX)).finish().length;
}

/** Bytes that a flush with one record stores beside it, on average (metadata-log.ts). */
export function metadataBytes(members: number): number {
  const vector = vectorOf(members);
  const names = vector.authors();
  const log = new MetadataLog();
  const known = names.map((id) => ({ id, silentMs: 0, heardAtMs: 0 }));
  const flush = (): MetadataUpdate => {
    const seen = vector.clone();
    return log.next({
      head: new Uint8Array(32),
      forgottenMs: 0,
      vector: seen,
      needed: seen,
      members: known,
      membersEdition: 0,
    });
  };
  // Average from one full copy of the metadata to the next.
  const sizes = [flush().metadata.length];
  for (const author of [...names, ...names]) {
    vector.add({ author, sequence: vector.last(author) + 1 });
    const { metadata, follows } = flush();
    if (follows === undefined) break;
    sizes.push(metadata.length);
  }
  return Math.round(mean(sizes));
}

function vectorOf(members: number): VersionVector {
  const vector = new VersionVector();
  for (let n = 1; n <= members; n += 1) {
    const key = Buffer.alloc(32);
    key.writeUInt32BE(n);
    vector.add({ author: nodeIdOf(key), sequence: SEQUENCE });
  }
  return vector;
}

/** A sequence of 2026: the time in µs of the author's start. */
const SEQUENCE = 1_767_225_600_000_000;
