/**
 * Generates the topology of a simulated cluster, which determines the peers that each host knows over P2P and over
 * HTTP. In a full mesh, every host knows every other host. A partial mesh resembles the mesh of libp2p's gossipsub. It
 * consists of a ring, which keeps all hosts connected, and of additional random links, which are called chords.
 */
import { pickIntegerBelow, createSeededRng, type Rng } from './rng.ts';

/** For each host number, the numbers of that host's peers in ascending order. Every link appears at both its ends. */
type PeersByHost = readonly (readonly number[])[];

export interface Topology {
  readonly p2p: PeersByHost;
  readonly http: PeersByHost;
}

/** The number of links that each host has in a ring without chords. */
const RING_DEGREE = 2;
/**
 * An attempt to add a random chord fails if its two hosts are already linked. This many attempts per chord are plenty
 * while less than a quarter of all pairs are linked.
 */
const ATTEMPTS_PER_CHORD = 4;

/**
 * Creates a topology in which each host has the same peers over HTTP as over P2P. A peer that was known only over HTTP
 * would be polled constantly, because the host would assume that gossip does not reach it.
 *
 * @param degree The mean number of links per host, which must be at least 2, or null for a full mesh.
 */
export function createTopology(seed: number, nodeCount: number, degree: number | null): Topology {
  if (degree === null) return createFullMesh(nodeCount);

  // The seed is transformed so that the topology gets different random numbers than the rest of the simulation.
  const rng = createSeededRng(seed * 4 + 2);
  // Only the P2P mesh is used. The HTTP mesh is discarded, so it gets the smallest degree.
  const { p2p } = createPartialMesh(nodeCount, degree, RING_DEGREE, rng);
  return { p2p, http: p2p };
}

/**
 * Returns a connected group of up to `size` hosts, in ascending order. They are the first hosts that a breadth-first
 * search over the P2P links reaches from `startHost`.
 */
export function listNearestHosts(topology: Topology, startHost: number, size: number): readonly number[] {
  // The set also serves as the search's queue, because iterating over a set visits the items that are added meanwhile.
  const reachedHosts = new Set([startHost]);
  for (const host of reachedHosts) {
    for (const peer of topology.p2p[host] ?? []) {
      if (reachedHosts.size < size) reachedHosts.add(peer);
    }
    if (reachedHosts.size >= size) break;
  }
  return sortAscending(reachedHosts);
}

/** Creates a topology whose P2P links and HTTP links are two independent partial meshes. */
export function createPartialMesh(
  nodeCount: number,
  p2pDegree: number,
  httpDegree: number,
  rng: Rng,
): Topology {
  const p2p = createRingWithChords(nodeCount, p2pDegree, rng);
  const http = createRingWithChords(nodeCount, httpDegree, rng);
  return { p2p, http };
}

function createFullMesh(nodeCount: number): Topology {
  const allHosts = listHostNumbers(nodeCount);
  const peersByHost = allHosts.map((host) => allHosts.filter((peer) => peer !== host));
  return { p2p: peersByHost, http: peersByHost };
}

function createRingWithChords(nodeCount: number, degree: number, rng: Rng): PeersByHost {
  const peerSets = Array.from({ length: nodeCount }, () => new Set<number>());

  // The ring runs through the hosts in a random order.
  const ringOrder = shuffleHostNumbers(nodeCount, rng);
  for (const [position, host] of ringOrder.entries()) {
    const nextHost = ringOrder[(position + 1) % nodeCount] ?? host;
    tryAddLink(peerSets, host, nextHost);
  }

  // The total is halved because each chord adds a link to two hosts.
  const linksPerHost = Math.min(degree, nodeCount - 1);
  let missingChords = Math.floor((nodeCount * (linksPerHost - RING_DEGREE)) / 2);
  const maxAttempts = ATTEMPTS_PER_CHORD * missingChords;
  for (let attempt = 0; attempt < maxAttempts && missingChords > 0; attempt += 1) {
    const firstHost = pickIntegerBelow(rng, nodeCount);
    const secondHost = pickIntegerBelow(rng, nodeCount);
    const wasAdded = tryAddLink(peerSets, firstHost, secondHost);
    if (wasAdded) missingChords -= 1;
  }

  return peerSets.map(sortAscending);
}

/** Links two hosts. Returns false if they are the same host or are already linked. */
function tryAddLink(peerSets: readonly Set<number>[], firstHost: number, secondHost: number): boolean {
  const firstPeers = peerSets[firstHost];
  const secondPeers = peerSets[secondHost];
  if (firstPeers === undefined || secondPeers === undefined) return false;
  if (firstHost === secondHost || firstPeers.has(secondHost)) return false;

  firstPeers.add(secondHost);
  secondPeers.add(firstHost);
  return true;
}

/** Returns all host numbers in a random order, using the Fisher-Yates shuffle. */
function shuffleHostNumbers(nodeCount: number, rng: Rng): readonly number[] {
  const hosts = listHostNumbers(nodeCount);
  for (let index = nodeCount - 1; index > 0; index -= 1) {
    const swapIndex = pickIntegerBelow(rng, index + 1);
    const host = hosts[index];
    const swappedHost = hosts[swapIndex];
    if (host === undefined || swappedHost === undefined) continue;

    hosts[index] = swappedHost;
    hosts[swapIndex] = host;
  }
  return hosts;
}

function listHostNumbers(nodeCount: number): number[] {
  return Array.from({ length: nodeCount }, (_, hostNumber) => hostNumber);
}

function sortAscending(hostNumbers: Iterable<number>): readonly number[] {
  return [...hostNumbers].sort((a, b) => a - b);
}
