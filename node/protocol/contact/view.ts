/**
 * Selects the active view, which is the small set of members that a node of a large cluster stays in contact with (ADR
 * 67). All other members are called passive. The node knows their ids and perhaps their URLs, but has no connections or
 * timers for them. A small cluster has no active view, because every node is in contact with all others.
 *
 * Hashes of the ids arrange the nodes on several rings, and a node's neighbours are the nodes next to it on those rings
 * (neighbours.ts). The active view is the union of:
 * - The neighbours among all members, so that a dead neighbour is noticed when it returns.
 * - The neighbours among the live members, so that the live members stay connected.
 * - The neighbours among the live members whose address is known. This is a fallback, which is used only while the
 *   address of a live neighbour is missing.
 *
 * Gossip travels over only some of these links. Every node gets gossip from its predecessor on the first ring, so each
 * message reaches all nodes. Half of the nodes also get gossip from their predecessor on the second ring, which makes
 * the length of the paths logarithmic. The other links carry only heartbeats and repairs.
 *
 * @see Leitão, Pereira, Rodrigues: HyParView, DSN 2007, and Epidemic Broadcast Trees, SRDS 2007
 */
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { selectZoneAwareNeighbours, type ZonedRingParticipant } from './bridges.ts';
import type { ContactOptions } from './options.ts';
import type { MemberTable } from './members.ts';
import { getRingPredecessor, computeRingPositions, type RingPositions } from './neighbours.ts';
import type { Reachability } from './reachability.ts';

export interface PartialViewDependencies {
  readonly self: NodeId;
  /** Provides the current time, and scales timeouts by this node's load. */
  readonly step: Step;
  readonly rng: () => number;
  readonly members: MemberTable;
  readonly reachability: Pick<Reachability, 'hasHealthyP2pLink'>;
  /** Returns the zone (site or rack) of a node, or null if none is known. */
  readonly findZone: (id: NodeId) => string | null;
  /** Returns whether the operator has revoked the node or has not admitted it. */
  readonly isNonMember: (id: NodeId) => boolean;
  /** Returns whether the node has announced that it has left the cluster. */
  readonly hasLeft: (id: NodeId) => boolean;
  /** Returns whether this node or other members have found the member to be dead. */
  readonly isSuspected: (id: NodeId) => boolean;
  readonly hasP2pLink: (id: NodeId) => boolean;
}

/** Maintains the active view. All points in time are in ms on the monotonic clock. */
export class PartialView {
  readonly #dependencies: PartialViewDependencies;
  readonly #options: ContactOptions;
  /** The members whose URL is known. They are remembered here, because the HTTP transport reports each only once. */
  readonly #membersWithUrl = new Set<NodeId>();
  #ringPositionCache = new Map<NodeId, RingPositions>();
  #activeMembers: ReadonlySet<NodeId> | null = null;
  /** The members that forward gossip to this node. The first is this node's predecessor on the first ring. */
  #gossipSources: readonly NodeId[] = [];
  /** Whether the view must be selected again. */
  #isStale = true;
  /** The version of the member table from which the view was selected, or -1 before the first selection. */
  #memberTableVersion = -1;
  /** Since when the address of some live neighbour has been missing, or null if all their addresses are known. */
  #addressMissingSince: number | null = null;
  /** Whether the view also includes neighbours that were selected from the members with a known address. */
  #usesAddressFallback = false;
  /** Since when all members have been up, or null if a member is down now. */
  #allMembersUpSince: number | null = null;
  #lastSpotCheckAt = 0;

  constructor(dependencies: PartialViewDependencies, options: ContactOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** The members of the active view, or null if the cluster is small and this node is in contact with all members. */
  get activeMembers(): ReadonlySet<NodeId> | null {
    return this.#activeMembers;
  }

  isPassive(id: NodeId): boolean {
    return this.#activeMembers !== null && !this.#activeMembers.has(id);
  }

  get membersWithUrl(): ReadonlySet<NodeId> {
    return this.#membersWithUrl;
  }

  setUrlKnown(id: NodeId, isKnown: boolean): void {
    if (isKnown) this.#membersWithUrl.add(id);
    else this.#membersWithUrl.delete(id);
    this.#isStale = true;
  }

  /**
   * Whether so many members have responded that the cluster is large, although this node has no active view yet. A full
   * mesh is a cluster in which every member links with every other member.
   */
  get hasOutgrownFullMesh(): boolean {
    return this.#activeMembers === null && this.#membersWithUrl.size >= this.#options.fullMeshMax;
  }

  /** Makes the next update select the view again, because a P2P link, a zone or a member's health has changed. */
  invalidate(): void {
    this.#isStale = true;
  }

  /** Returns whether the member is suspected to be dead. */
  isDown(id: NodeId): boolean {
    return this.#dependencies.isSuspected(id);
  }

  hasAddress(id: NodeId): boolean {
    return this.#membersWithUrl.has(id) || this.#dependencies.hasP2pLink(id);
  }

  /** How long all members have been up. It is 0 while a member is down. */
  get allMembersUpForMs(): number {
    if (this.#allMembersUpSince === null) return 0;
    return this.#dependencies.step.now - this.#allMembersUpSince;
  }

  /**
   * Returns whether this member need not forward gossip to this node. Gossip from other zones is always wanted. So is
   * gossip from all members while the first gossip source is unreachable.
   */
  declinesGossipFrom(id: NodeId): boolean {
    const { self, reachability, findZone } = this.#dependencies;
    const [firstSource] = this.#gossipSources;
    if (firstSource === undefined || !reachability.hasHealthyP2pLink(firstSource)) return false;

    return !this.#gossipSources.includes(id) && findZone(id) === findZone(self);
  }

  /** Selects the view again if anything relevant has changed, and returns whether the active view is now different. */
  update(): boolean {
    const { step, members } = this.#dependencies;
    const addressMissingMs = this.#addressMissingSince === null ? 0 : step.now - this.#addressMissingSince;
    const needsAddressFallback = addressMissingMs > step.scaleByLoad(this.#options.addressWaitMs);

    const isUpToDate =
      !this.#isStale &&
      members.version === this.#memberTableVersion &&
      needsAddressFallback === this.#usesAddressFallback;
    if (isUpToDate) return false;

    this.#isStale = false;
    this.#memberTableVersion = members.version;
    this.#usesAddressFallback = needsAddressFallback;

    const previousView = this.#activeMembers;
    this.#activeMembers = this.#selectActiveView();
    return !areViewsEqual(previousView, this.#activeMembers);
  }

  /**
   * Picks a random passive member whose state this node should compare with its own. These occasional spot checks
   * protect a node whose neighbours are all malicious.
   *
   * @returns The member, or null if no spot check is due or the random pick was not a passive member.
   */
  pickSpotCheckTarget(): NodeId | null {
    const { step, rng, isNonMember } = this.#dependencies;
    if (this.#activeMembers === null) return null;
    if (step.now - this.#lastSpotCheckAt < this.#options.spotCheckIntervalMs) return null;
    this.#lastSpotCheckAt = step.now;

    const candidateIds = [...this.#membersWithUrl];
    const id = candidateIds[Math.floor(rng() * candidateIds.length)];
    if (id === undefined || !this.isPassive(id) || isNonMember(id)) return null;
    return id;
  }

  /** Selects the gossip sources and the active view. Returns the view, or null if the cluster is small. */
  #selectActiveView(): ReadonlySet<NodeId> | null {
    const { self, findZone } = this.#dependencies;
    const candidates = this.#listCandidates();
    if (candidates === null) {
      this.#gossipSources = [];
      this.#addressMissingSince = null;
      return null;
    }

    const thisNode = { id: self, ringPositions: computeRingPositions(self), zone: findZone(self) };
    const liveCandidates = candidates.filter(({ id }) => !this.isDown(id));
    const neighboursAmongLive = selectZoneAwareNeighbours(thisNode, liveCandidates);
    this.#trackMissingAddresses(neighboursAmongLive);
    this.#trackAllMembersUp();

    const usableCandidates = this.#usesAddressFallback
      ? liveCandidates.filter(({ id }) => this.hasAddress(id))
      : liveCandidates;
    this.#gossipSources = selectGossipSources(thisNode, usableCandidates);

    const neighboursAmongAll = selectZoneAwareNeighbours(thisNode, candidates);
    const neighboursAmongUsable = selectZoneAwareNeighbours(thisNode, usableCandidates);
    return new Set([...neighboursAmongAll, ...neighboursAmongLive, ...neighboursAmongUsable]);
  }

  #trackMissingAddresses(liveNeighbours: ReadonlySet<NodeId>): void {
    const isAddressMissing = [...liveNeighbours].some((id) => !this.hasAddress(id));
    if (isAddressMissing) this.#addressMissingSince ??= this.#dependencies.step.now;
    else this.#addressMissingSince = null;
  }

  #trackAllMembersUp(): void {
    const { step, members } = this.#dependencies;

    const areAllMembersUp = ![...members.listMembersInGracePeriod()].some((id) => this.isDown(id));
    if (areAllMembersUp) this.#allMembersUpSince ??= step.now;
    else this.#allMembersUpSince = null;
  }

  /**
   * Lists the members, together with all nodes that have responded over HTTP.
   *
   * @returns The candidates for the view, or null if the cluster is small.
   */
  #listCandidates(): readonly ZonedRingParticipant[] | null {
    const { members, findZone, isNonMember, hasLeft } = this.#dependencies;
    const knownMembers = [...members.listKnownMembers()];
    const idsWithUrl = [...this.#membersWithUrl].filter((id) => !isNonMember(id) && !hasLeft(id));

    // Only nodes that this node has actually seen make the cluster large, because a malicious member can invent ids.
    const seenMemberIds = knownMembers.filter((member) => member.lastSeenAtMs > 0).map(({ id }) => id);
    const seenIds = new Set([...idsWithUrl, ...seenMemberIds]);
    if (seenIds.size < this.#options.fullMeshMax) return null;

    const candidateIds = new Set([...members.listIds(), ...idsWithUrl]);
    const candidates = Array.from(candidateIds, (id) => ({
      id,
      ringPositions: this.#ringPositionCache.get(id) ?? computeRingPositions(id),
      zone: findZone(id),
    }));

    this.#ringPositionCache = new Map(candidates.map(({ id, ringPositions }) => [id, ringPositions]));
    return candidates;
  }
}

/** Selects the members from which a node gets gossip. They are its predecessors on one or two rings within its zone. */
export function selectGossipSources(
  self: ZonedRingParticipant,
  candidates: readonly ZonedRingParticipant[],
): readonly NodeId[] {
  const sameZoneCandidates = candidates.filter(({ zone }) => zone === self.zone);
  if (sameZoneCandidates.length === 0) return [];

  // The position on the third ring serves as a stable coin toss, which gives half of the nodes a second source.
  const thirdRingPosition = self.ringPositions[2] ?? 0;
  const ringIndexes = thirdRingPosition % 2 === 0 ? [0] : [0, 1];
  return ringIndexes.map((ringIndex) =>
    getRingPredecessor(self.ringPositions, sameZoneCandidates, ringIndex),
  );
}

function areViewsEqual(first: ReadonlySet<NodeId> | null, second: ReadonlySet<NodeId> | null): boolean {
  if (first === null || second === null) return first === second;
  return first.size === second.size && [...first].every((id) => second.has(id));
}
