/**
 * Finds cluster members through other members. The node requests the list of known members from one peer at a time, and
 * dials the listed members that it does not reach yet. Two members that both know a third member thus find each other,
 * even if the addresses of both have changed. app/peer-discovery.ts sets this up.
 *
 * Addresses are only hints, because the node at an address must still prove that it is a member. The cost of the lookup
 * is limited in two respects:
 *
 * - A malicious member can make this node dial only a limited number of addresses per response and per minute, and each
 *   address only a few times.
 * - Requests are sent every few seconds while a member is new or unreachable, and otherwise once a minute.
 */
import type { Clock, MemberAddresses } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';

/** The functions that list the peers, send the requests and receive the addresses. */
export interface MemberLookupDependencies {
  readonly clock: Clock;
  /** Returns a random number from 0 (inclusive) to 1 (exclusive). */
  readonly rng: () => number;
  readonly self: NodeId;
  /** Lists the members that this node reaches now over at least one transport. */
  readonly listReachableMembers: () => readonly NodeId[];
  /**
   * Lists the members whose address is known, but with which this node deliberately keeps no link, as in a large
   * cluster. By default, there are none.
   */
  readonly listPassiveMembers?: () => readonly NodeId[];
  /** Returns whether any known member is unreachable. */
  readonly isAnyMemberUnreachable: () => boolean;
  /** Requests the members that a peer knows. Resolves with null if the peer did not respond. */
  readonly requestMembers: (peer: NodeId) => Promise<readonly MemberAddresses[] | null>;
  /** Passes an address to the matching transport. `source` is the member that reported the address. */
  readonly addAddress: (address: string, source: NodeId) => void;
}

/** How often requests are sent, and how much of a response is used. All delays vary randomly by ±25 %. */
export interface MemberLookupOptions {
  /** The pause between two requests while a member is new or unreachable. Default 5000 ms. */
  readonly activeIntervalMs: number;
  /** The pause between two requests at all other times. Default 60000 ms. */
  readonly idleIntervalMs: number;
  /** The delay between a new link and the next request, which lets discovery by DNS go first. Default 2000 ms. */
  readonly initialDelayMs: number;
  /** The maximum number of addresses that are accepted from one response. Default 16. */
  readonly maxAddressesPerResponse: number;
  /** The maximum number of addresses that are accepted in a minute. Default 64. */
  readonly maxAddressesPerMinute: number;
}

export const MEMBER_LOOKUP_DEFAULTS: MemberLookupOptions = {
  activeIntervalMs: 5_000,
  idleIntervalMs: 60_000,
  initialDelayMs: 2_000,
  maxAddressesPerResponse: 16,
  maxAddressesPerMinute: 64,
};

const MINUTE_MS = 60_000;

/** Periodically requests the addresses of other members from one peer. */
export class MemberLookup {
  readonly #dependencies: MemberLookupDependencies;
  readonly #options: MemberLookupOptions;
  /** The peers that have received no request since their link came up, oldest first. */
  readonly #newPeers = new Set<NodeId>();
  #cancelNextRequest: (() => void) | null = null;
  /** The monotonic time of the scheduled request, or Infinity if none is scheduled. */
  #nextRequestAtMs = Infinity;
  #lastRequestAtMs = -Infinity;
  #isRequestInFlight = false;
  #isStopped = false;
  /** The current one-minute window of the rate limit, and the number of addresses that were offered in it. */
  #rateWindow = { addressCount: 0, startMs: 0 };

  constructor(dependencies: MemberLookupDependencies, options: MemberLookupOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Notes that a link to a peer has come up, and schedules a request soon. */
  handleLinkUp(peer: NodeId): void {
    this.#newPeers.add(peer);

    const { activeIntervalMs, initialDelayMs } = this.#options;
    const sinceLastRequestMs = this.#dependencies.clock.getMonotonicMs() - this.#lastRequestAtMs;
    const remainingIntervalMs = activeIntervalMs - sinceLastRequestMs;
    this.#scheduleRequest(Math.max(initialDelayMs, remainingIntervalMs));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelNextRequest?.();
  }

  /** Schedules the next request, unless a request is in flight or is already scheduled for an earlier time. */
  #scheduleRequest(baseDelayMs: number): void {
    const { clock, rng } = this.#dependencies;
    // The factor lies between 0.75 and 1.25.
    const jitterFactor = 0.75 + rng() / 2;
    const delayMs = baseDelayMs * jitterFactor;
    const dueAtMs = clock.getMonotonicMs() + delayMs;
    if (this.#isStopped || this.#isRequestInFlight || dueAtMs >= this.#nextRequestAtMs) return;

    this.#cancelNextRequest?.();
    this.#nextRequestAtMs = dueAtMs;
    this.#cancelNextRequest = clock.setTimer(delayMs, () => {
      void this.#sendRequest();
    });
  }

  async #sendRequest(): Promise<void> {
    this.#nextRequestAtMs = Infinity;
    this.#isRequestInFlight = true;
    this.#lastRequestAtMs = this.#dependencies.clock.getMonotonicMs();

    const peer = this.#pickPeer();
    const reportedMembers = peer === null ? null : await this.#dependencies.requestMembers(peer);
    this.#isRequestInFlight = false;
    if (this.#isStopped) return;
    if (peer !== null && reportedMembers !== null) this.#addAddressesOfUnknownMembers(reportedMembers, peer);

    const { activeIntervalMs, idleIntervalMs } = this.#options;
    const isSearchUrgent = this.#newPeers.size > 0 || this.#dependencies.isAnyMemberUnreachable();
    this.#scheduleRequest(isSearchUrgent ? activeIntervalMs : idleIntervalMs);
  }

  /** Picks the oldest new peer, or else a random peer. Returns null if no peer is reachable. */
  #pickPeer(): NodeId | null {
    const reachablePeers = this.#dependencies.listReachableMembers();
    for (const peer of this.#newPeers) {
      if (!reachablePeers.includes(peer)) this.#newPeers.delete(peer);
    }

    const [oldestNewPeer] = this.#newPeers;
    if (oldestNewPeer !== undefined) {
      this.#newPeers.delete(oldestNewPeer);
      return oldestNewPeer;
    }

    const randomIndex = Math.floor(this.#dependencies.rng() * reachablePeers.length);
    return reachablePeers[randomIndex] ?? null;
  }

  #addAddressesOfUnknownMembers(reportedMembers: readonly MemberAddresses[], source: NodeId): void {
    const { self, listReachableMembers, listPassiveMembers = () => [] } = this.#dependencies;
    const knownMembers = new Set([self, ...listReachableMembers(), ...listPassiveMembers()]);
    const unknownMembers = reportedMembers.filter((member) => !knownMembers.has(member.peer));
    const addresses = unknownMembers.flatMap((member) => member.addresses);

    for (const address of addresses.slice(0, this.#options.maxAddressesPerResponse)) {
      if (this.#tryConsumeRateLimit()) this.#dependencies.addAddress(address, source);
    }
  }

  /** Counts one address against the limit per minute, and returns whether the address may be used. */
  #tryConsumeRateLimit(): boolean {
    const nowMs = this.#dependencies.clock.getMonotonicMs();
    if (nowMs - this.#rateWindow.startMs >= MINUTE_MS) this.#rateWindow = { addressCount: 0, startMs: nowMs };

    this.#rateWindow.addressCount += 1;
    return this.#rateWindow.addressCount <= this.#options.maxAddressesPerMinute;
  }
}
