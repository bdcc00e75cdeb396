/**
 * Decides which peer sends which records when several peers have the records that this node lacks, for example after a
 * network partition. reconciler.ts consults this module when it starts a session, in which two nodes compare their
 * states and exchange the missing records in pages.
 *
 * A record is identified by its dot, which is its author and sequence number. A version vector is a set of dots. The
 * vector of a node contains all dots that the node has seen. A vector with a `rangeCount` of 0 is empty.
 *
 * This node fetches each missing record from one peer at a time, called the donor. Its requests to the other peers list
 * the dots that the donor is delivering, so the other peers send only the rest. If a donor is too slow and another peer
 * has the same records, this node requests them from that other peer too.
 */
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import type { CatchUpMonitor } from './catch-up-monitor.ts';
import type { ExchangedDots, SessionShare } from './delta.ts';
import { FIRST_PAGE_BYTES, PAGE_GROWTH_FACTOR, type SyncOptions } from './options.ts';
import type { Session } from './session.ts';

export interface DonorSelectorDependencies {
  readonly step: Step;
  readonly replica: Replica;
  /** Returns the running sessions that this node has started. */
  readonly listSessions: () => Iterable<RunningSession>;
  /** Returns the usual round-trip time to the peer over a lung (transport), or 0 if none has been measured. */
  readonly getRttMs: (id: NodeId, lung: LungName) => number;
}

/** The parts of a running session that the selector reads. */
export type RunningSession = Pick<Session, 'lastResponseAt' | 'peerRoot' | 'incomingDots' | 'throughput'> & {
  readonly start: Pick<Session['start'], 'peer' | 'lung' | 'startedAt' | 'roots'> & {
    readonly share: Pick<SessionShare, 'initialVector'>;
  };
};

/** A peer with which a session may be started. */
export interface DonorCandidate {
  readonly id: NodeId;
  /** The Merkle root that the peer last reported, or null if it has reported none. */
  readonly root: Digest | null;
  /** What this node knows about the peer's version vector, and about the records that the two have exchanged. */
  readonly exchangedDots: ExchangedDots;
  /** Watches whether a peer that lacks many records is receiving them. */
  readonly catchUpMonitor?: CatchUpMonitor | null;
}

/**
 * What this node should do about its difference with one peer:
 *
 * - `fetch`: The peer has many records that no other peer is delivering, so this node starts a session at once.
 * - `leave`: The peer lacks many of this node's records, so this node leaves it to the peer to start a session.
 * - `wait`: Other peers are already delivering all the records that this node lacks.
 * - `either`: The difference is small or unknown, so either node may start the session.
 */
export type SyncTask = 'fetch' | 'leave' | 'wait' | 'either';

/** Every time limit for a donor is extended by this many round-trip times. */
const ALLOWED_ROUND_TRIPS = 2;

/** Decides which peer sends which of the missing records. */
export class DonorSelector {
  readonly #dependencies: DonorSelectorDependencies;
  readonly #options: SyncOptions;

  constructor(dependencies: DonorSelectorDependencies, options: SyncOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  chooseTask(peer: DonorCandidate): SyncTask {
    const { exchangedDots } = peer;
    const localVector = this.#dependencies.replica.vector;
    if (this.#isFetchingSameState(peer)) return 'wait';

    const missingDots = exchangedDots.computeMissingLocally(localVector);
    if (missingDots === null) return 'either';

    const { largeDifferenceThreshold } = this.#options;
    const dotsWithoutDonor = missingDots.subtract(this.getDotsFromOtherPeers(peer));
    if (dotsWithoutDonor.dotCount > largeDifferenceThreshold) return 'fetch';

    const missingOnPeerCount = exchangedDots.computeMissingOnPeer(localVector).dotCount;
    if (missingOnPeerCount > largeDifferenceThreshold) return 'leave';

    // If records are missing here but all of them have a donor, a session with this peer would have nothing to do.
    const hasNothingToExchange = dotsWithoutDonor.dotCount === 0 && missingOnPeerCount === 0;
    return hasNothingToExchange && missingDots.dotCount > 0 ? 'wait' : 'either';
  }

  /**
   * Returns the settings for a session that starts now. They limit which records, and how many, the session transfers.
   *
   * @param isOnlyPeer True if there is no other peer that could send the records.
   */
  createShare(peer: DonorCandidate, task: SyncTask, isOnlyPeer: boolean): SessionShare {
    const isVectorCurrent = peer.exchangedDots.isPeerVectorCurrent(peer.root);
    const shouldProbeFirst = this.#mayOverlapRunningFetch(isVectorCurrent);

    const getMaxPageBytes = (requestedPageCount: number): number => {
      if (isOnlyPeer) return Number.POSITIVE_INFINITY;
      // With a limit of 0, the peer sends only one record and its version vector. The vector shows which records this
      // peer still needs to send.
      if (shouldProbeFirst && requestedPageCount === 0) return 0;
      return FIRST_PAGE_BYTES * PAGE_GROWTH_FACTOR ** requestedPageCount;
    };

    // A session with the task `leave` starts only after the peer has had time to fetch the records itself. It then
    // pushes all remaining records, unless the peer is receiving them from another node.
    //
    // This is decided at the first call of `getMaxPushCount`, not now. Over HTTP, the peer's progress is unknown until
    // its first response.
    let shouldPushAll: boolean | undefined;
    const getMaxPushCount = (): number => {
      const isPeerCatchingUp = (): boolean => peer.catchUpMonitor?.checkProgress(peer.exchangedDots) === true;
      shouldPushAll ??= task === 'leave' && !isPeerCatchingUp();
      return shouldPushAll ? Number.POSITIVE_INFINITY : this.#options.largeDifferenceThreshold;
    };

    return {
      // A peer that was expected to fetch the records may have done so by now. Its vector is therefore treated as
      // outdated, so that the session requests a new vector before it sends many records.
      isPeerVectorCurrent: isVectorCurrent && task !== 'leave',
      initialVector: this.#dependencies.replica.vector.clone(),
      getDotsFromOtherPeers: () => this.getDotsFromOtherPeers(peer),
      isLargeFetchRunning: () =>
        this.getDotsFromOtherPeers(peer).dotCount > this.#options.largeDifferenceThreshold,
      getMaxPageBytes,
      getMaxPushCount,
    };
  }

  /**
   * Whether a new session could unknowingly request records that a running session is already fetching. That is
   * possible if the version vector of either session's peer is unknown.
   *
   * @param isVectorCurrent Whether the vector of the new session's peer is known and up to date.
   */
  #mayOverlapRunningFetch(isVectorCurrent: boolean): boolean {
    for (const session of this.#dependencies.listSessions()) {
      // `incomingDots` are the dots that the session's peer is expected to deliver, or null if its vector is unknown.
      const mayOverlap =
        session.incomingDots === null || (!isVectorCurrent && session.incomingDots.rangeCount > 0);
      if (mayOverlap && !this.#isDonorTooSlow(session, null)) return true;
    }
    return false;
  }

  /**
   * Whether another peer with the same Merkle root, and therefore the same records, is already sending them. This test
   * is needed only if this peer's version vector is unknown or outdated, and returns false otherwise.
   */
  #isFetchingSameState({ id, root, exchangedDots }: DonorCandidate): boolean {
    if (exchangedDots.isPeerVectorCurrent(root)) return false;

    for (const session of this.#dependencies.listSessions()) {
      // The root in the donor's last response or, before the first response, the root that it had reported earlier.
      const donorRoot = session.peerRoot ?? session.start.roots.remote;
      if (session.start.peer === id || donorRoot !== root) continue;
      if (this.#isDonorTooSlow(session, null)) continue;

      const { incomingDots } = session;
      const mayDeliverMore = incomingDots === null || incomingDots.rangeCount > 0;
      if (mayDeliverMore) return true;
    }
    return false;
  }

  /** Returns the dots that this peer need not send, because other peers are delivering them fast enough. */
  getDotsFromOtherPeers(peer: DonorCandidate): VersionVector {
    const peerVector = peer.exchangedDots.peerVector;
    const dots = new VersionVector();
    for (const session of this.#dependencies.listSessions()) {
      if (session.start.peer === peer.id || session.incomingDots === null) continue;
      if (!this.#isDonorTooSlow(session, peerVector)) dots.join(session.incomingDots);
    }
    return dots;
  }

  /**
   * Whether a session's donor has been silent for too long, or has exceeded its time limit.
   *
   * @param alternativeDots The version vector of another peer that could send records instead. The donor earns extra
   *   time by delivering records that this other peer has. With null, the donor earns no extra time.
   */
  #isDonorTooSlow(session: RunningSession, alternativeDots: VersionVector | null): boolean {
    const { step, getRttMs, replica } = this.#dependencies;
    const {
      fetchBaseTimeoutMs,
      donorFirstResponseTimeoutMs,
      donorSilenceTimeoutMs,
      fetchTimePerRecordMs,
      minFetchBytesPerMs,
    } = this.#options;
    const { start, lastResponseAt, throughput } = session;
    const { now } = step;
    // An overloaded node lengthens its time limits by this factor, because the delay may be its own fault.
    const loadFactor = step.health.multiplier;
    const networkDelayMs = ALLOWED_ROUND_TRIPS * getRttMs(start.peer, start.lung);

    const silenceTimeoutMs = lastResponseAt === null ? donorFirstResponseTimeoutMs : donorSilenceTimeoutMs;
    const silentForMs = now - (lastResponseAt ?? start.startedAt);
    if (silentForMs > loadFactor * silenceTimeoutMs + networkDelayMs) return true;

    const deadline = start.startedAt + loadFactor * fetchBaseTimeoutMs + networkDelayMs;
    const overdueMs = now - deadline;
    if (overdueMs <= 0) return false;
    if (alternativeDots === null) return true;

    // The deadline has passed. Only the records in `alternativeDots` count from here on. The donor is still acceptable
    // if it delivers them at a high byte rate, or if it has earned enough extra time. Each delivered record earns a
    // fixed amount.
    const hasEnoughThroughput =
      loadFactor * throughput.computeBytesPerMs(alternativeDots, now) >= minFetchBytesPerMs;
    if (hasEnoughThroughput) return false;

    const missingAtStartCount = alternativeDots.subtract(start.share.initialVector).dotCount;
    const missingNowCount = alternativeDots.subtract(replica.vector).dotCount;
    const receivedCount = missingAtStartCount - missingNowCount;
    const extraTimeMs = loadFactor * receivedCount * fetchTimePerRecordMs;
    return overdueMs > extraTimeMs;
  }
}
