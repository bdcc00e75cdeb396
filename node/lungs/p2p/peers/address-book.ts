/**
 * The address book of the P2P transport. It stores the addresses at which members of the cluster may be found, who
 * reported each address, and when to dial each address next. The address book does no I/O: its callers provide the
 * time, random numbers and the outcome of each dial. All times are in ms on the monotonic clock. dialer.ts performs the
 * dials, and active-view.ts decides which members are wanted, meaning that this node should be connected to them.
 *
 * An address does not identify a member. An unknown node, a member with a new identity or this node itself may respond
 * there. Each successful dial therefore reports who responded, and this node's own addresses are dropped permanently.
 *
 * A report about an address is called a claim, and whoever made the report is its source. Claims may be false. For
 * example, a malicious member may claim that B's address belongs to C. If C is already connected, nobody dials that
 * address, and B is never found. The address book therefore schedules verification dials, which ignore the claims:
 *
 * - A configured address gets verification dials until a member responds there.
 * - An address that is added without a member's id gets a few verification dials each time it is added.
 * - Verification dials that get no response become rare, because a true claim about an address behind a firewall can
 *   never be confirmed.
 *
 * An address is kept for as long as it has a claim, and only the latest claims of each source are kept. A malicious
 * member can therefore evict its own earlier claims, but not the claims of other members.
 */
import type { NodeId } from '../../../protocol/ids.ts';
import { computeBackoffMs, computeHeadStartMs, scaleDurationMs } from '../../overload.ts';
import { parseAddress } from './multiaddrs.ts';

/**
 * How the address book learned of an address, which determines how long the address is kept:
 *
 * - `configured`: The address is in the node's bootstrap settings, and is kept forever.
 * - `found`: The address was discovered by this node, or announced by the peer that listens there. It is forgotten
 *   after nobody has responded there for a while.
 * - `told`: The address was reported by a third peer. It is forgotten after a few failed dials, and becomes `found`
 *   when a member responds there.
 */
export type AddressOrigin = 'configured' | 'found' | 'told';

/** The member that reported an address or responded there. Null stands for this node's settings or DNS. */
type Source = NodeId | null;

/** What the address book knows about one address. */
export interface Address {
  /** The libp2p multiaddr to dial. It ends in `/p2p/<id>` only if the address was added in that form. */
  readonly text: string;
  readonly origin: AddressOrigin;
  /** The member that last responded at the address or is claimed to be there, or null if none is known. */
  readonly peer: NodeId | null;
}

/** An address that should be dialled now. */
export interface DueAddress extends Address {
  /** The time within which the dial must get a response. */
  readonly timeoutMs: number;
  /** Once the remote machine has accepted the TCP connection, the dial waits at least this long for a response. */
  readonly backoffMs: number;
}

/** Describes a dial that timed out. */
export interface DialTimeout {
  /** How long the dial waited after the remote machine had accepted the TCP connection, or 0 if it never accepted. */
  readonly waitAfterAcceptMs: number;
}

/** The part of the transport's options that the address book uses. ../options.ts documents each option. */
export interface AddressBookOptions {
  readonly dialTimeoutsMs: readonly [number, ...number[]];
  readonly minRedialDelayMs: number;
  readonly maxRedialDelayMs: number;
  readonly addressForgetMs: number;
  readonly maxAddresses: number;
  readonly maxAddressesPerSource: number;
}

/** The state of one endpoint. An endpoint is a multiaddr without the peer id at its end. */
interface Entry {
  text: string;
  origin: AddressOrigin;
  /** The member that last responded at the endpoint, or that is claimed to be there. */
  peer: NodeId | null;
  /** The member that last responded at the endpoint, or whose id is configured. Claims do not change this field. */
  confirmedPeer: NodeId | null;
  /** The claims about the endpoint, at most one for each source. */
  readonly claims: Map<Source, Claim>;
  /** When a member was first claimed to be at the endpoint, or null if that has not happened. */
  firstClaimedAt: number | null;

  /** The number of verification dials that are left. It is infinite for a configured address. */
  remainingVerifications: number;
  /** The earliest time of the next verification dial. */
  nextVerificationAt: number;
  /** The pause after the next verification dial. */
  verificationDelayMs: number;

  /** The planned time of the next dial. */
  dueAt: number;
  /** The pause after the next dial. It grows with each failure. */
  redialDelayMs: number;
  /** When the endpoint became worth dialling, which is when it was added or when its member disconnected. */
  wantedSince: number;
  /**
   * No dial starts before this time, which gives way to the other side's dial or to other handshakes. The initial
   * -Infinity means no wait.
   */
  yieldUntil: number;
  /** A random number that orders endpoints that are due together, so that not all nodes dial the same endpoint. */
  readonly tieBreaker: number;
  isDialing: boolean;
  /**
   * Whether `allowExploratoryDial` has permitted one dial to discover who is at the endpoint, although no wanted member
   * is known to be there.
   */
  isExplorationAllowed: boolean;

  /** The number of failed dials since a member last responded at the endpoint, or since the endpoint was added. */
  failureCount: number;
  /** How many of those failed dials timed out. */
  timeoutCount: number;
  /** The `DueAddress.backoffMs` of the next dial. */
  backoffMs: number;
  /** The dial timeout that was long enough for the last response, or null if the endpoint has never responded. */
  sufficientTimeoutMs: number | null;
}

/** What one source has reported about an endpoint. */
interface Claim {
  /** When the source last made or repeated the claim. */
  renewedAt: number;
  /** The member that is claimed to be there. It is null if the source named nobody, or if a dial refuted the claim. */
  peer: NodeId | null;
  /** The number of dials that may still test this claim while `Entry.peer` names a different member. */
  remainingDials: number;
  /** Whether the source made the claim by announcing where it listens. A later announcement can then withdraw it. */
  isAnnounced: boolean;
}

type ConnectionPredicate = (peer: NodeId) => boolean;

/** Each failed dial multiplies the pause before the next dial by this factor. */
const REDIAL_BACKOFF_FACTOR = 1.5;

/** The next response of an endpoint may take this many times as long as its last response. */
const RESPONSE_TIME_MARGIN = 1.5;

/**
 * An endpoint that has responded before is dialled with the timeout that was sufficient then. After this many timeouts,
 * which take about ten minutes, the longer timeouts are tried again.
 */
const MAX_TIMEOUTS_BEFORE_ESCALATION = 600;

/**
 * The number of dials that are spent on an unconfirmed claim. Each of them uses the next timeout in `dialTimeoutsMs`,
 * so a slow endpoint is found too.
 */
const MAX_UNCONFIRMED_DIALS = 3;

const MAX_OWN_ENDPOINTS = 1024;

/**
 * How long this node waits for a peer to dial first. It is the duration of the longest handshake on a busy machine
 * after the network has recovered. If the peer is unable to dial, the connection is delayed by this long.
 */
const YIELD_MS = 600;

/**
 * The period over which dials that are not urgent are spread. Setting up a link takes about 25 to 50 ms of processor
 * time on each side, so the ten links of five nodes on one laptop leave room for clients. Raising it delays the last
 * link.
 */
const DIAL_SPREAD_MS = 1_200;

/**
 * After the first claim about an endpoint, the verification dial waits this long. Most claims are true, and the extra
 * handshake would compete with the first handshakes of a starting cluster. The value is an estimate. It exceeds the
 * time during which links/connection-gate.ts may still replace a new connection.
 */
const CLAIM_GRACE_PERIOD_MS = 3_000;

/**
 * The longest pause between two verification dials, and so the longest time by which a false claim can delay a dial.
 * The value is an estimate.
 */
const MAX_VERIFICATION_DELAY_MS = 30_000;

/** Holds the P2P addresses that this node knows, up to the configured limit, and schedules their dials. */
export class AddressBook {
  readonly #ownId: NodeId;
  readonly #random: () => number;
  readonly #options: AddressBookOptions;
  readonly #shouldDialSecond: (endpoint: string) => boolean;
  readonly #isWanted: (peer: NodeId | null) => boolean;
  /** The entries are keyed by endpoint, in the order in which they were added. */
  readonly #entries = new Map<string, Entry>();
  /** The endpoints at which a dial has reached this node itself. */
  readonly #ownEndpoints = new Set<string>();

  /**
   * Creates an empty address book.
   *
   * @param random returns a random number in [0, 1)
   * @param shouldDialSecond returns whether this node should let the node at the endpoint dial first
   * @param isWanted returns whether the addresses of a member should be dialled. It is called with null for an address
   *   whose member is unknown.
   */
  constructor(
    ownId: NodeId,
    random: () => number,
    options: AddressBookOptions,
    shouldDialSecond: (endpoint: string) => boolean = () => false,
    isWanted: (peer: NodeId | null) => boolean = () => true,
  ) {
    this.#ownId = ownId;
    this.#random = random;
    this.#options = options;
    this.#shouldDialSecond = shouldDialSecond;
    this.#isWanted = isWanted;
  }

  /**
   * Adds an address, or records another claim about an address that is already known.
   *
   * @param text the address, as a multiaddr
   * @param source the member that reported the address, or null for this node's settings or DNS
   * @param peer the member that announces the address as its own, if any. Only a dial can confirm the announcement.
   */
  add(
    text: string,
    origin: AddressOrigin,
    now: number,
    source: Source = null,
    peer: NodeId | null = null,
  ): 'new' | 'known' | 'own' | 'full' | 'malformed' {
    const parsed = parseAddress(text);
    if (parsed === null) return 'malformed';
    if (parsed.peer === this.#ownId || this.#ownEndpoints.has(parsed.endpoint)) return 'own';

    const claimedPeer = parsed.peer ?? peer;
    const existing = this.#entries.get(parsed.endpoint);
    if (existing !== undefined) {
      const claim = this.#recordClaim(existing, source, claimedPeer, now);
      if (existing.origin === 'told') existing.origin = origin;

      // A claim changes nothing if it names the entry's member, or if it names nobody and the member is confirmed.
      const isConsistent =
        claimedPeer === null ? existing.confirmedPeer !== null : claimedPeer === existing.peer;
      if (isConsistent) return 'known';

      // The claim raises doubt about who is there. The peer id is removed from the stored address, because a dial with
      // an id fails if a different member responds.
      if (existing.origin !== 'configured') existing.text = parsed.endpoint;

      if (claimedPeer === null) {
        existing.remainingVerifications = Math.max(existing.remainingVerifications, MAX_UNCONFIRMED_DIALS);
        return 'known';
      }

      // The claim names a different member, so the endpoint may have a new owner. No ordinary dial would reveal that,
      // because the endpoint is not dialled while its previous owner is unwanted or connected.
      existing.firstClaimedAt ??= now;
      if (existing.peer === null || !this.#isWanted(existing.peer)) {
        existing.peer = claimedPeer;
      } else if (existing.text === parsed.endpoint) {
        // The stored address has no peer id, so any member can respond to it. The entry keeps its wanted owner, and a
        // few dials test the claim.
        claim.remainingDials = MAX_UNCONFIRMED_DIALS;
      }
      return 'known';
    }

    const isFull = this.#entries.size >= this.#options.maxAddresses;
    if (isFull) {
      const hasMadeRoom = this.#tryEvictEntry(origin, source);
      if (!hasMadeRoom) return 'full';
    }

    const entry = this.#createEntry(text, origin, claimedPeer, now);
    this.#entries.set(parsed.endpoint, entry);
    this.#recordClaim(entry, source, claimedPeer, now);
    return 'new';
  }

  /**
   * Records the endpoints on which a peer announces that it listens.
   *
   * The announcement replaces the peer's previous announcement, so a peer cannot fill the address book by reconnecting.
   * A withdrawn endpoint is kept if other sources have reported it too. If a different member is claimed to be there,
   * the endpoint is assigned to that member.
   */
  recordAnnouncement(peer: NodeId, endpoints: readonly string[], now: number): void {
    if (endpoints.length === 0) return;

    for (const [endpoint, entry] of this.#entries) {
      const isWithdrawn = entry.claims.get(peer)?.isAnnounced === true && !endpoints.includes(endpoint);
      if (isWithdrawn && !entry.isDialing) withdrawClaim(entry, peer);
    }
    this.#dropUnclaimedEntries();

    for (const endpoint of endpoints) {
      const hadClaim = this.#entries.get(endpoint)?.claims.has(peer) ?? false;
      // The peer is both the source of the claim and the member that is claimed to be at the endpoint.
      this.add(endpoint, 'found', now, peer, peer);
      const claim = this.#entries.get(endpoint)?.claims.get(peer);
      // Only a claim that this announcement has created may be withdrawn by a later announcement.
      if (!hadClaim && claim !== undefined) claim.isAnnounced = true;
    }
  }

  /**
   * Returns the addresses that should be dialled now, and marks them as being dialled. A peer never has two dials at
   * the same time, and connected peers are not dialled.
   *
   * @param maxCount the maximum number of addresses to return
   * @param healthMultiplier the factor by which this node lengthens its delays while it is overloaded
   * @param maxUntriedDials the limit on concurrent dials to endpoints that have never responded
   */
  takeDueAddresses(
    now: number,
    maxCount: number,
    isConnected: ConnectionPredicate,
    healthMultiplier = 1,
    maxUntriedDials = Infinity,
  ): readonly DueAddress[] {
    const peersBeingDialled = new Set<NodeId>();
    let untriedDialCount = 0;
    for (const entry of this.#entries.values()) {
      if (!entry.isDialing) continue;
      const owner = getPresumedOwner(entry);
      if (owner !== null) peersBeingDialled.add(owner);
      if (hasNeverResponded(entry)) untriedDialCount += 1;
    }

    const dueAddresses: DueAddress[] = [];
    for (const entry of this.#listDueEntries(now, isConnected, healthMultiplier)) {
      if (dueAddresses.length >= maxCount) break;

      const owner = getPresumedOwner(entry);
      if (owner !== null && peersBeingDialled.has(owner)) continue;
      if (hasNeverResponded(entry)) {
        if (untriedDialCount >= maxUntriedDials) continue;
        untriedDialCount += 1;
      }

      if (owner !== null) peersBeingDialled.add(owner);
      dueAddresses.push(this.#beginDial(entry, now, isConnected, healthMultiplier));
    }
    return dueAddresses;
  }

  /** Returns the earliest time at which an address will be due, or null if there is nothing to dial. */
  findNextDueTime(isConnected: ConnectionPredicate, healthMultiplier = 1): number | null {
    let earliest: number | null = null;
    for (const entry of this.#entries.values()) {
      const dueAt = this.#findNextDialTime(entry, isConnected, healthMultiplier);
      if (dueAt === null) continue;
      if (earliest === null || dueAt < earliest) earliest = dueAt;
    }
    return earliest;
  }

  /**
   * Records that a member has responded at an address. This refutes all claims that another member is there.
   *
   * @param responseTimeMs how long the response took, or null if that was not measured
   */
  recordDialSuccess(text: string, peer: NodeId, now: number, responseTimeMs: number | null): void {
    const entry = this.#findEntry(text);
    if (entry === undefined) return;

    if (responseTimeMs !== null) {
      entry.sufficientTimeoutMs = this.#roundUpToDialTimeout(responseTimeMs * RESPONSE_TIME_MARGIN);
    }

    entry.confirmedPeer = peer;
    entry.peer = peer;
    for (const claim of entry.claims.values()) {
      claim.remainingDials = 0;
      if (claim.peer !== peer) claim.peer = null;
    }

    entry.isDialing = false;
    entry.timeoutCount = 0;
    entry.backoffMs = 0;
    entry.failureCount = 0;
    if (entry.origin === 'told') entry.origin = 'found';
    // The response counts as the member's own claim that it is at this address.
    this.#recordClaim(entry, peer, peer, now);

    entry.redialDelayMs = this.#options.minRedialDelayMs;
    entry.dueAt = now + this.#addJitter(entry.redialDelayMs);
  }

  /**
   * Records that a dial has failed, and lengthens the pause between the following dials.
   *
   * @param timeout null if the dial failed for a reason other than a timeout. After a timeout, the next dial may wait
   *   longer, because the endpoint may be distant or its process may be slow.
   */
  recordDialFailure(text: string, now: number, timeout: DialTimeout | null): void {
    const entry = this.#findEntry(text);
    if (entry === undefined) return;

    entry.isDialing = false;
    entry.failureCount += 1;
    if (entry.origin === 'told' && entry.failureCount >= MAX_UNCONFIRMED_DIALS) {
      const endpoint = parseAddress(text)?.endpoint;
      if (endpoint !== undefined) this.#entries.delete(endpoint);
      return;
    }

    if (timeout !== null) entry.timeoutCount += 1;
    entry.backoffMs = computeBackoffMs(timeout?.waitAfterAcceptMs ?? 0);
    entry.redialDelayMs = Math.min(
      entry.redialDelayMs * REDIAL_BACKOFF_FACTOR,
      this.#options.maxRedialDelayMs,
    );
    entry.dueAt = Math.max(entry.dueAt, now);
  }

  /** Records that a dial was abandoned early. Such a dial proves nothing, so the next dial is due immediately. */
  recordAbandonedDial(text: string, now: number): void {
    const entry = this.#findEntry(text);
    if (entry === undefined) return;

    entry.isDialing = false;
    entry.nextVerificationAt = now;
    entry.dueAt = now;
  }

  /** Records that a dial has reached this node itself. The address is removed, and is refused if it is added again. */
  recordOwnAddress(text: string): void {
    const parsed = parseAddress(text);
    if (parsed === null) return;

    this.#entries.delete(parsed.endpoint);
    if (this.#ownEndpoints.size < MAX_OWN_ENDPOINTS) this.#ownEndpoints.add(parsed.endpoint);
  }

  /**
   * Brings the next dials forward, because the network may have recovered. The addresses become due within the shortest
   * redial pause, or later if this node is overloaded.
   *
   * @param peer the member whose addresses to dial soon, or null for all addresses
   */
  expediteDials(peer: NodeId | null, now: number, healthMultiplier = 1): void {
    for (const entry of this.#entries.values()) {
      if (peer !== null) {
        if (entry.peer !== peer) continue;

        // `expireClaims` renews the claims of a connected member, but it may not have run for a long time. Renew the
        // claim here, so that it does not expire as soon as the member has disconnected.
        const claimByPeer = entry.claims.get(peer);
        if (claimByPeer !== undefined) claimByPeer.renewedAt = now;
        if (getPresumedOwner(entry) === peer) entry.wantedSince = now;
      }

      entry.nextVerificationAt = now;
      entry.redialDelayMs = this.#options.minRedialDelayMs;
      const shortDelayMs = this.#addJitter(scaleDurationMs(entry.redialDelayMs, healthMultiplier)) / 2;
      entry.dueAt = Math.min(entry.dueAt, now + shortDelayMs);
    }
  }

  /**
   * Delays the dials to a member for a moment, if that member is the one of the pair that should dial first.
   *
   * Call this method when both nodes have noticed that they can reach each other again. If both dialled now, they would
   * pay for two handshakes and keep only one connection.
   */
  yieldTo(peer: NodeId, now: number): void {
    for (const [endpoint, entry] of this.#entries) {
      if (getPresumedOwner(entry) === peer && this.#shouldDialSecond(endpoint))
        entry.yieldUntil = now + YIELD_MS;
    }
  }

  /**
   * Moves the next dials to some members to random times within `DIAL_SPREAD_MS`, or to its end if the member is the
   * one of the pair that should dial first. A dial that is already postponed keeps its time.
   *
   * Call this method when an outage has ended. If all members reconnected at once, the handshakes would take the
   * processor away from clients.
   *
   * @param canWait returns whether the dials to a member are not urgent
   */
  spreadDials(now: number, canWait: (peer: NodeId) => boolean): void {
    for (const [endpoint, entry] of this.#entries) {
      const owner = getPresumedOwner(entry);
      if (owner === null || entry.yieldUntil > now || !canWait(owner)) continue;

      const fraction = this.#shouldDialSecond(endpoint) ? 1 : this.#random();
      entry.yieldUntil = now + fraction * DIAL_SPREAD_MS;
    }
  }

  /**
   * Removes old claims, and the addresses that are left without a claim. The claims that a connected member has made
   * about itself are renewed instead. Claims that other members have made about that member expire as usual.
   */
  expireClaims(now: number, isConnected: ConnectionPredicate): void {
    for (const entry of this.#entries.values()) {
      for (const [source, claim] of entry.claims) {
        const isAboutItself = source === entry.peer || source === claim.peer;
        if (source !== null && isAboutItself && isConnected(source)) claim.renewedAt = now;

        const isExpired = claim.renewedAt < now - this.#options.addressForgetMs;
        if (isExpired) entry.claims.delete(source);
      }
    }
    this.#dropUnclaimedEntries();
  }

  /**
   * Allows one dial to an address at which no wanted member is known to be, in order to discover who is there. The
   * candidates are the addresses whose member is unknown, and the configured addresses of disconnected members. The
   * candidate with the fewest failures is chosen.
   */
  allowExploratoryDial(isConnected: ConnectionPredicate): void {
    const candidates = [...this.#entries.values()].filter((entry) => {
      if (entry.isDialing) return false;

      const owner = getPresumedOwner(entry);
      if (owner === null) return true;
      return entry.origin === 'configured' && !isConnected(owner);
    });

    const [bestCandidate] = candidates.toSorted(compareByFailureCount);
    if (bestCandidate !== undefined) bestCandidate.isExplorationAllowed = true;
  }

  /** Returns all addresses, oldest first. */
  list(): readonly Address[] {
    return [...this.#entries.values()].map(({ text, origin, peer }) => ({ text, origin, peer }));
  }

  /**
   * Returns the addresses that are assigned to a member. The newest address comes first, because a member rarely
   * returns to an earlier address.
   */
  listPeerAddresses(peer: NodeId): readonly string[] {
    const peerEntries = [...this.#entries.values()].filter((entry) => entry.peer === peer);
    return peerEntries.map((entry) => entry.text).toReversed();
  }

  /**
   * Returns the endpoints that a member has vouched for itself. The endpoints at which it has responded come first,
   * followed by those that it has only announced. Within each group, the newest endpoint comes first.
   */
  listSelfReportedEndpoints(peer: NodeId): readonly string[] {
    const confirmedEndpoints: string[] = [];
    const announcedEndpoints: string[] = [];
    for (const [endpoint, entry] of this.#entries) {
      const isClaimedByPeer = entry.claims.get(peer)?.peer === peer;
      if (!isClaimedByPeer) continue;

      if (entry.confirmedPeer === peer) confirmedEndpoints.push(endpoint);
      else announcedEndpoints.push(endpoint);
    }
    return [...confirmedEndpoints.toReversed(), ...announcedEndpoints.toReversed()];
  }

  /** Returns the members that have a confirmed address, because they responded there or their id is configured. */
  listLocatedPeers(): ReadonlySet<NodeId> {
    const peers = new Set<NodeId>();
    for (const { confirmedPeer } of this.#entries.values()) {
      if (confirmedPeer !== null) peers.add(confirmedPeer);
    }
    return peers;
  }

  #createEntry(text: string, origin: AddressOrigin, claimedPeer: NodeId | null, now: number): Entry {
    const isConfigured = origin === 'configured';
    const hasUnconfirmedPeer = !isConfigured && claimedPeer !== null;

    let remainingVerifications = 0;
    if (isConfigured) remainingVerifications = Infinity;
    else if (claimedPeer === null) remainingVerifications = MAX_UNCONFIRMED_DIALS;

    return {
      text,
      origin,
      peer: claimedPeer,
      confirmedPeer: isConfigured ? claimedPeer : null,
      claims: new Map(),
      firstClaimedAt: hasUnconfirmedPeer ? now : null,
      remainingVerifications,
      nextVerificationAt: now,
      verificationDelayMs: this.#options.maxRedialDelayMs,
      dueAt: now,
      redialDelayMs: this.#options.minRedialDelayMs,
      wantedSince: now,
      yieldUntil: -Infinity,
      tieBreaker: this.#random(),
      isDialing: false,
      isExplorationAllowed: false,
      failureCount: 0,
      timeoutCount: 0,
      backoffMs: 0,
      sufficientTimeoutMs: null,
    };
  }

  /** Records or renews the claim of a source that `peer` is at the entry's endpoint. */
  #recordClaim(entry: Entry, source: Source, peer: NodeId | null, now: number): Claim {
    const claim = entry.claims.get(source) ?? { renewedAt: now, peer, remainingDials: 0, isAnnounced: false };
    claim.renewedAt = now;
    claim.peer = peer ?? claim.peer;
    entry.claims.set(source, claim);

    if (source !== null) this.#dropExcessClaims(source);
    return claim;
  }

  /** Drops the oldest claims of a member that has made more claims than one source may have. */
  #dropExcessClaims(source: NodeId): void {
    const getRenewalTime = (entry: Entry): number => entry.claims.get(source)?.renewedAt ?? 0;
    const claimedEntries = [...this.#entries.values()].filter((entry) => entry.claims.has(source));
    claimedEntries.sort((a, b) => getRenewalTime(a) - getRenewalTime(b));

    // The negative index keeps the newest `maxAddressesPerSource` entries out of this list.
    const excessEntries = claimedEntries.slice(0, -this.#options.maxAddressesPerSource);
    for (const entry of excessEntries) entry.claims.delete(source);
    this.#dropUnclaimedEntries();
  }

  #dropUnclaimedEntries(): void {
    for (const [endpoint, entry] of this.#entries) {
      if (entry.claims.size === 0 && isRemovable(entry)) this.#entries.delete(endpoint);
    }
  }

  /** Returns the entries that are due now, with the most overdue entry first. */
  #listDueEntries(now: number, isConnected: ConnectionPredicate, healthMultiplier: number): Entry[] {
    const dueEntries = [...this.#entries.values()].filter((entry) => {
      const dialTime = this.#findNextDialTime(entry, isConnected, healthMultiplier);
      return dialTime !== null && dialTime <= now;
    });
    return dueEntries.sort(compareByDueTime);
  }

  /** Marks an entry as being dialled, schedules the dial after this one, and returns what the dialer needs. */
  #beginDial(
    entry: Entry,
    now: number,
    isConnected: ConnectionPredicate,
    healthMultiplier: number,
  ): DueAddress {
    // If the dial only verifies claims, the pause before the next such dial doubles each time.
    const isThrottledVerification =
      hasThrottledVerifications(entry) && !this.#mayHostMissingPeer(entry, isConnected);
    if (isThrottledVerification) {
      entry.nextVerificationAt = now + this.#addJitter(entry.verificationDelayMs);
      entry.verificationDelayMs = Math.min(2 * entry.verificationDelayMs, MAX_VERIFICATION_DELAY_MS);
    }

    entry.isDialing = true;
    entry.isExplorationAllowed = false;
    entry.remainingVerifications = Math.max(0, entry.remainingVerifications - 1);
    for (const claim of entry.claims.values()) claim.remainingDials = Math.max(0, claim.remainingDials - 1);
    entry.dueAt = now + this.#addJitter(scaleDurationMs(entry.redialDelayMs, healthMultiplier));

    // Throttled verification dials are too rare to try each timeout in turn, so they use the longest timeout.
    const timeoutMs = isThrottledVerification
      ? Math.max(...this.#options.dialTimeoutsMs)
      : this.#chooseTimeoutMs(entry);
    return {
      text: entry.text,
      origin: entry.origin,
      peer: entry.peer,
      timeoutMs,
      backoffMs: entry.backoffMs,
    };
  }

  /** Returns when the entry should be dialled next, or null if it needs no dial. */
  #findNextDialTime(entry: Entry, isConnected: ConnectionPredicate, healthMultiplier: number): number | null {
    if (entry.isDialing) return null;
    if (this.#mayHostMissingPeer(entry, isConnected)) return this.#computeDueTime(entry, healthMultiplier);

    // According to the claims, no dial is needed. The only remaining reason for a dial is to verify those claims.
    if (entry.remainingVerifications === 0 || entry.firstClaimedAt === null) return null;
    // Verification ignores the claims, so only the confirmed member can make the dial unnecessary.
    if (!this.#isPeerMissing(entry, entry.confirmedPeer, isConnected)) return null;

    const gracePeriodEndsAt = entry.firstClaimedAt + CLAIM_GRACE_PERIOD_MS;
    const dueAt = Math.max(this.#computeDueTime(entry, healthMultiplier), gracePeriodEndsAt);
    return hasThrottledVerifications(entry) ? Math.max(dueAt, entry.nextVerificationAt) : dueAt;
  }

  /** Returns whether a member that is wanted but not connected is assigned to the entry, or claimed to be there. */
  #mayHostMissingPeer(entry: Entry, isConnected: ConnectionPredicate): boolean {
    if (this.#isPeerMissing(entry, entry.peer, isConnected)) return true;

    for (const { peer, remainingDials } of entry.claims.values()) {
      const isTestableClaim = remainingDials > 0 && peer !== null;
      if (isTestableClaim && this.#isWanted(peer) && !isConnected(peer)) return true;
    }
    return false;
  }

  /**
   * Returns whether a peer is wanted but not connected. Null stands for an unknown peer. While an exploratory dial to
   * the entry is allowed, every peer counts as wanted.
   */
  #isPeerMissing(entry: Entry, peer: NodeId | null, isConnected: ConnectionPredicate): boolean {
    if (peer !== null && isConnected(peer)) return false;
    return entry.isExplorationAllowed || this.#isWanted(peer);
  }

  /**
   * Chooses the timeout of the next dial. An endpoint that has responded before keeps the timeout that was sufficient
   * then, because a network outage is more likely than a move to a more distant place. Other endpoints cycle through
   * all configured timeouts.
   */
  #chooseTimeoutMs({ sufficientTimeoutMs, timeoutCount }: Entry): number {
    if (sufficientTimeoutMs !== null && timeoutCount < MAX_TIMEOUTS_BEFORE_ESCALATION)
      return sufficientTimeoutMs;

    const { dialTimeoutsMs } = this.#options;
    return dialTimeoutsMs[timeoutCount % dialTimeoutsMs.length] ?? dialTimeoutsMs[0];
  }

  /**
   * Returns the planned time of the entry's next dial. If this node is overloaded and is the one of the pair that
   * should dial second, the time is postponed to give the other node a head start.
   */
  #computeDueTime(entry: Entry, healthMultiplier: number): number {
    const dueAt = Math.max(entry.dueAt, entry.yieldUntil);
    const peerHeadStartMs = computeHeadStartMs(healthMultiplier);
    const headStartEndsAt = entry.wantedSince + peerHeadStartMs;
    if (peerHeadStartMs === 0 || headStartEndsAt <= dueAt) return dueAt;

    const endpoint = parseAddress(entry.text)?.endpoint ?? entry.text;
    return this.#shouldDialSecond(endpoint) ? headStartEndsAt : dueAt;
  }

  /** Returns the shortest configured dial timeout that covers the duration, or the longest timeout if none does. */
  #roundUpToDialTimeout(durationMs: number): number {
    const sortedTimeoutsMs = this.#options.dialTimeoutsMs.toSorted((a, b) => a - b);
    return sortedTimeoutsMs.find((timeoutMs) => timeoutMs >= durationMs) ?? Math.max(...sortedTimeoutsMs);
  }

  #findEntry(text: string): Entry | undefined {
    const parsed = parseAddress(text);
    return parsed === null ? undefined : this.#entries.get(parsed.endpoint);
  }

  /**
   * Returns a random time between half of the delay and the whole delay, so that two nodes do not keep dialling each
   * other at the same moment.
   */
  #addJitter(delayMs: number): number {
    return delayMs * (0.5 + 0.5 * this.#random());
  }

  /**
   * Makes room for a new address by removing the stalest entry of the source that has the most entries. An address that
   * a third peer has reported gets room only if that spreads the entries more evenly over the sources.
   *
   * @returns whether an entry was removed
   */
  #tryEvictEntry(newOrigin: AddressOrigin, newSource: Source): boolean {
    const removableEntries = [...this.#entries.values()].filter(isRemovable);
    // Only a `told` address has to compete for room. Any other address always replaces an entry.
    const competingSource = newOrigin === 'told' ? newSource : undefined;
    const entryToEvict = findEntryToEvict(removableEntries, competingSource);
    if (entryToEvict === undefined) return false;

    const endpoint = parseAddress(entryToEvict.text)?.endpoint;
    if (endpoint === undefined) return false;
    return this.#entries.delete(endpoint);
  }
}

/**
 * Removes a peer's claim from an entry. If the entry was assigned to that peer, it is reassigned to another member that
 * is claimed to be there, preferably to a member that has made the claim about itself.
 */
function withdrawClaim(entry: Entry, peer: NodeId): void {
  entry.claims.delete(peer);
  if (entry.peer !== peer || entry.origin === 'configured') return;
  if (entry.confirmedPeer === peer) entry.confirmedPeer = null;

  let lastClaimedPeer: NodeId | null = null;
  for (const [source, claim] of entry.claims) {
    if (claim.peer === null || claim.peer === peer) continue;

    lastClaimedPeer = claim.peer;
    const isAboutItself = source === claim.peer;
    if (isAboutItself) break;
  }
  entry.peer = lastClaimedPeer ?? peer;
}

/**
 * Groups the entries by source, and returns the least recently claimed entry of the largest groups.
 *
 * @param competingSource the source of the new address, if it has to compete for room. In that case, an entry is
 *   returned only if replacing it with the new address makes the groups more equal in size.
 */
function findEntryToEvict(entries: readonly Entry[], competingSource: Source | undefined): Entry | undefined {
  const entriesBySource = groupBySource(entries);
  const groups = [...entriesBySource.values()];
  const largestGroupSize = Math.max(...groups.map((group) => group.length));

  if (competingSource !== undefined) {
    const currentSize = entriesBySource.get(competingSource)?.length ?? 0;
    // The groups become more equal only if the largest group has at least two entries more than the competing source.
    if (largestGroupSize <= currentSize + 1) return undefined;
  }

  const candidates = groups.filter((group) => group.length === largestGroupSize).flat();
  return findMinBy(candidates, getLatestClaimTime);
}

/**
 * Assigns each entry to one of its sources. An entry with several claims is assigned to the source that has made the
 * fewest claims. A malicious member with many claims therefore cannot get an entry evicted by repeating its address.
 */
function groupBySource(entries: readonly Entry[]): Map<Source, Entry[]> {
  const claimCounts = new Map<Source, number>();
  const getClaimCount = (source: Source): number => claimCounts.get(source) ?? 0;
  for (const entry of entries) {
    for (const source of entry.claims.keys()) claimCounts.set(source, getClaimCount(source) + 1);
  }

  return Map.groupBy(entries, (entry) => findMinBy(entry.claims.keys(), getClaimCount) ?? null);
}

function getLatestClaimTime(entry: Entry): number {
  const renewalTimes = [...entry.claims.values()].map((claim) => claim.renewedAt);
  return Math.max(...renewalTimes);
}

/** Returns the first item with the lowest rank, or undefined if there are no items. */
function findMinBy<T>(items: Iterable<T>, getRank: (item: T) => number): T | undefined {
  let bestItem: T | undefined;
  let lowestRank = Infinity;
  for (const item of items) {
    const rank = getRank(item);
    if (rank >= lowestRank) continue;
    bestItem = item;
    lowestRank = rank;
  }
  return bestItem;
}

function compareByDueTime(a: Entry, b: Entry): number {
  if (a.dueAt !== b.dueAt) return a.dueAt - b.dueAt;
  return a.tieBreaker - b.tieBreaker;
}

function compareByFailureCount(a: Entry, b: Entry): number {
  if (a.failureCount !== b.failureCount) return a.failureCount - b.failureCount;
  return a.tieBreaker - b.tieBreaker;
}

/**
 * Returns the member that the entry is assumed to belong to when dials are scheduled. While verification dials remain,
 * claims are ignored, so only a confirmed member counts.
 */
function getPresumedOwner(entry: Entry): NodeId | null {
  return entry.remainingVerifications > 0 ? entry.confirmedPeer : entry.peer;
}

function hasNeverResponded(entry: Entry): boolean {
  return entry.sufficientTimeoutMs === null;
}

function isRemovable(entry: Entry): boolean {
  return entry.origin !== 'configured' && !entry.isDialing;
}

/**
 * Returns whether the pauses between the entry's verification dials keep growing. They do not grow if a member has
 * responded there, because that member must be found again quickly. Exploratory dials are exempt too, because they are
 * already rare.
 */
function hasThrottledVerifications(entry: Entry): boolean {
  return entry.confirmedPeer === null && !entry.isExplorationAllowed;
}
