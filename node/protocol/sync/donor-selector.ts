/**
 * Decides which peer sends which records when several peers have the records that this node lacks, for example after a
 * network partition. The reconciler (reconciler.ts) consults this module when it starts an anti-entropy session.
 *
 * The node that lacks the records fetches each of them from one peer at a time, called the donor. Its requests to the
 * other peers list the dots (the author and sequence number of each record) that the donor is delivering, so the other
 * peers send only the rest.
 *
 * No donor is trusted to deliver. If another peer has the same records, and the number of those records that this node
 * lacks does not shrink fast enough, this node requests them from that other peer too.
 */
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import type { CatchUp } from './catch-up.ts';
import type { Exchanged, Share } from './delta.ts';
import { FIRST_PAGE_BYTES, PAGE_GROWTH, type SyncOptions } from './options.ts';
import type { Session } from './session.ts';

export interface DonorSelectorModules {
  readonly step: Step;
  readonly replica: Replica;
  /** Returns the running sessions that this node has started. */
  readonly sessions: () => Iterable<Fetching>;
  /** Returns the usual round-trip time to the peer over a lung (transport), or 0 if none has been measured. */
  readonly rttMs: (id: NodeId, lung: LungName) => number;
}

/** The parts of a running session that the selector reads. */
export type Fetching = Pick<Session, 'heardAt' | 'peerRoot' | 'coming' | 'throughput'> & {
  readonly start: Pick<Session['start'], 'peer' | 'lung' | 'at' | 'roots'> & {
    readonly share: Pick<Share, 'vector'>;
  };
};

/** A peer with which a session may be started. */
export interface Partner {
  readonly id: NodeId;
  /** The Merkle root that the peer last reported, or null if it has reported none. */
  readonly root: Digest | null;
  readonly exchanged: Exchanged;
  readonly catchUp?: CatchUp | null;
}

/**
 * What this node should do about its difference with one peer:
 *
 * - `fetch`: The peer has many records that no other peer is delivering, so this node starts a session at once.
 * - `leave`: The peer lacks many of this node's records, so this node leaves it to the peer to start a session.
 * - `wait`: Other peers are already delivering all the records that this node lacks.
 * - `either`: The difference is small or unknown, so either node may start the session.
 */
export type Task = 'fetch' | 'leave' | 'wait' | 'either';

/** Every time limit for a donor is extended by this many round-trip times. */
const ALLOWED_ROUND_TRIPS = 2;

/** Decides which peer sends which of the missing records. */
export class DonorSelector {
  readonly #dependencies: DonorSelectorModules;
  readonly #options: SyncOptions;

  constructor(dependencies: DonorSelectorModules, options: SyncOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  taskWith(peer: Partner): Task {
    const { exchanged } = peer;
    const localVector = this.#dependencies.replica.vector;
    if (this.#isFetchingSameState(peer)) return 'wait';

    const missingDots = exchanged.lackingHere(localVector);
    if (missingDots === null) return 'either';

    const { fetchMin } = this.#options;
    const dotsWithoutDonor = missingDots.without(this.elsewhere(peer));
    if (dotsWithoutDonor.count > fetchMin) return 'fetch';

    const missingOnPeerCount = exchanged.lackingThere(localVector).count;
    if (missingOnPeerCount > fetchMin) return 'leave';

    const hasNothingToExchange = dotsWithoutDonor.count === 0 && missingOnPeerCount === 0;
    return hasNothingToExchange && missingDots.count > 0 ? 'wait' : 'either';
  }

  /**
   * Determines the share of the work for a session that starts now.
   *
   * @param isOnlyPeer True if there is no other peer that could send the records.
   */
  shareOf(peer: Partner, task: Task, isOnlyPeer: boolean): Share {
    const isVectorCurrent = peer.exchanged.isCurrent(peer.root);
    const shouldProbeFirst = this.#mayOverlapRunningFetch(isVectorCurrent);

    const getMaxPageBytes = (requestedPageCount: number): number => {
      if (isOnlyPeer) return Number.POSITIVE_INFINITY;
      // A limit of 0 yields a single record and the peer's version vector, which shows what remains for this peer to
      // send.
      if (shouldProbeFirst && requestedPageCount === 0) return 0;
      return FIRST_PAGE_BYTES * PAGE_GROWTH ** requestedPageCount;
    };

    // With the task `leave`, the peer has already had its time to fetch the records. The session then pushes all of
    // them, unless the peer is receiving them from another node. That decision is made on first use, because over HTTP
    // only the peer's first response shows its progress.
    let shouldPushAll: boolean | undefined;
    const getMaxPushCount = (): number => {
      shouldPushAll ??= task === 'leave' && peer.catchUp?.hasAdvanced(peer.exchanged) !== true;
      return shouldPushAll ? Number.POSITIVE_INFINITY : this.#options.fetchMin;
    };

    return {
      // A peer that was expected to fetch the records may have done so by now. Its vector is therefore treated as
      // outdated, so that the session requests a new vector before it sends many records.
      isCurrent: isVectorCurrent && task !== 'leave',
      vector: this.#dependencies.replica.vector.clone(),
      elsewhere: () => this.elsewhere(peer),
      isBesideFetch: () => this.elsewhere(peer).count > this.#options.fetchMin,
      pageBytes: getMaxPageBytes,
      pushMax: getMaxPushCount,
    };
  }

  /**
   * Whether a new session could unknowingly request records that a running session is already fetching. That is
   * possible if the version vector of either session's peer is unknown.
   *
   * @param isVectorCurrent Whether the vector of the new session's peer is known and up to date.
   */
  #mayOverlapRunningFetch(isVectorCurrent: boolean): boolean {
    for (const session of this.#dependencies.sessions()) {
      const mayOverlap = session.coming === null || (!isVectorCurrent && session.coming.size > 0);
      if (mayOverlap && !this.#isDonorTooSlow(session, null)) return true;
    }
    return false;
  }

  /**
   * Whether this peer's version vector is unknown, while another peer with the same Merkle root, and therefore the same
   * records, is already sending its records.
   */
  #isFetchingSameState({ id, root, exchanged }: Partner): boolean {
    if (exchanged.isCurrent(root)) return false;

    for (const session of this.#dependencies.sessions()) {
      const donorRoot = session.peerRoot ?? session.start.roots.remote;
      if (session.start.peer === id || donorRoot !== root) continue;
      if (this.#isDonorTooSlow(session, null)) continue;

      const mayDeliverMore = session.coming?.size !== 0;
      if (mayDeliverMore) return true;
    }
    return false;
  }

  /** Returns the dots that this peer need not send, because other peers are delivering them fast enough. */
  elsewhere(peer: Partner): VersionVector {
    const peerVector = peer.exchanged.seen;
    const dots = new VersionVector();
    for (const session of this.#dependencies.sessions()) {
      if (session.start.peer === peer.id || session.coming === null) continue;
      if (!this.#isDonorTooSlow(session, peerVector)) dots.join(session.coming);
    }
    return dots;
  }

  /**
   * Whether a session's donor has been silent for too long, or has exceeded its time limit.
   *
   * @param alternativeDots The version vector of another peer that could send records instead. The donor earns extra
   *   time by delivering records that this other peer has. With null, the donor earns no extra time.
   */
  #isDonorTooSlow(session: Fetching, alternativeDots: VersionVector | null): boolean {
    const { step, rttMs, replica } = this.#dependencies;
    const { fetchPatienceMs, fetchSignMs, fetchSilenceMs, fetchRecordMs, fetchBytesPerMs } = this.#options;
    const { start, heardAt, throughput } = session;
    const { now } = step;
    // An overloaded node lengthens its time limits by this factor, because the delay may be its own fault.
    const loadFactor = step.health.multiplier;
    const networkDelayMs = ALLOWED_ROUND_TRIPS * rttMs(start.peer, start.lung);

    const silenceTimeoutMs = heardAt === null ? fetchSignMs : fetchSilenceMs;
    const silentForMs = now - (heardAt ?? start.at);
    if (silentForMs > loadFactor * silenceTimeoutMs + networkDelayMs) return true;

    const deadline = start.at + loadFactor * fetchPatienceMs + networkDelayMs;
    const overdueMs = now - deadline;
    if (overdueMs <= 0) return false;
    if (alternativeDots === null) return true;

    const hasEnoughThroughput = loadFactor * throughput.bytesPerMs(alternativeDots, now) >= fetchBytesPerMs;
    if (hasEnoughThroughput) return false;

    const missingAtStartCount = alternativeDots.without(start.share.vector).count;
    const missingNowCount = alternativeDots.without(replica.vector).count;
    const receivedCount = missingAtStartCount - missingNowCount;
    const extraTimeMs = loadFactor * receivedCount * fetchRecordMs;
    return overdueMs > extraTimeMs;
  }
}
