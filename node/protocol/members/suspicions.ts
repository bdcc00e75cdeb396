/**
 * Lets a node of a large cluster know which members are down, although it monitors only a few of them, its neighbours
 * (ADR 67). The roster (roster.ts), which keeps the list of members, calls this module. The module uses the suspicion
 * and refutation mechanism of SWIM:
 *
 * 1. A node that cannot reach a neighbour publishes a suspicion, which names the neighbour's current incarnation (a
 *    number that only the neighbour can raise).
 * 2. If two members have suspected the same incarnation for some time, all nodes consider the suspect to be down.
 * 3. A running member refutes the suspicions by publishing a new incarnation, which invalidates all suspicions of the
 *    old incarnation.
 *
 * Each member publishes its suspicions in one signed record of the replicated store, its suspects record (suspects.ts).
 * The record's sequence number is the member's incarnation, so a member refutes suspicions by rewriting its record.
 *
 * A member that is *down* still counts towards the size of a write quorum. Its neighbours keep monitoring it.
 *
 * @see Das, Gupta, Motivala: SWIM, DSN 2002, section 4.2
 */
import type { NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { WriteEntry } from '../state/write.ts';
import type { Step } from '../step.ts';
import { REQUIRED_SUSPICIONS, MAX_BACKOFF_DOUBLINGS, type MembershipOptions } from './options.ts';
import {
  MAX_SUSPECTS,
  createSuspectsEntry,
  parseSuspects,
  parseSuspectsKey,
  type Suspects,
} from './suspects.ts';

export interface SuspicionsDependencies {
  readonly self: NodeId;
  /** The current step of the protocol core, which provides the time. */
  readonly step: Step;
  readonly replica: Pick<Replica, 'getLiveRecords'>;
  /** The module that chooses the neighbours. */
  readonly view: {
    /** The neighbours. Null in a small cluster, where every node monitors all members and needs no suspicions. */
    readonly activeMembers: ReadonlySet<NodeId> | null;
    hasAddress(id: NodeId): boolean;
    /** Makes the view choose its neighbours again, because a member went down or came back up. */
    invalidate(): void;
  };
  readonly members: {
    /** A counter that increases whenever the result of `listIds` changes. */
    readonly version: number;
    /** Lists the other members. */
    listIds(): readonly NodeId[];
    /** Notes that the member is running, because a new record that it signed has arrived. */
    markSeenIndirectly(id: NodeId): void;
  };
  /** Returns whether this node has recently received a message from the member. */
  readonly wasSeenRecently: (id: NodeId) => boolean;
}

/** The content of one member's suspects record. */
interface SuspectsRecord {
  /** The incarnation of the record's author, which is the record's sequence number. */
  readonly incarnation: number;
  readonly suspects: Suspects;
}

/** This node's own observation that it could not reach a neighbour. */
interface LocalSuspicion {
  readonly incarnation: number;
  /**
   * This node keeps the suspicion until this time on the monotonic clock, even if the neighbour refutes it earlier.
   * That delays the next attempt to reach the neighbour.
   */
  readonly retryAtMs: number;
  /** Whether this node could reach no neighbour at all, in which case the fault may have been its own. */
  readonly wasIsolated: boolean;
}

/** Notes that enough members suspect one incarnation of a member. */
interface ConfirmedSuspicion {
  readonly incarnation: number;
  /** When this node first saw enough suspicions, on the monotonic clock. */
  readonly confirmedAtMs: number;
}

/**
 * This node does not add its own suspicion if this many members already accuse the suspect. The number includes one
 * spare accuser, in case another accuser withdraws.
 */
const SUFFICIENT_SUSPICIONS = REQUIRED_SUSPICIONS + 1;

/** Decides which suspicions and refutations this node publishes, and which members it considers to be down. */
export class Suspicions {
  readonly #dependencies: SuspicionsDependencies;
  readonly #options: MembershipOptions;
  readonly #recordsByAuthor = new Map<NodeId, SuspectsRecord>();

  /** The value of `members.version` when the next two fields were computed. Null if a record has changed since. */
  #indexedMembersVersion: number | null = null;
  /** All members, including this node. */
  #memberIds: ReadonlySet<NodeId> = new Set();
  /** Maps each suspect to the members that have published a valid suspicion against it. */
  #accusersBySuspect = new Map<NodeId, NodeId[]>();

  #confirmedSuspicions = new Map<NodeId, ConfirmedSuspicion>();
  /** When each silent neighbour that is not yet suspected was first found silent, on the monotonic clock. */
  readonly #silentSinceMs = new Map<NodeId, number>();
  readonly #localSuspicions = new Map<NodeId, LocalSuspicion>();
  /** How often this node has suspected each member since it last saw the member. */
  readonly #suspicionCounts = new Map<NodeId, number>();
  #downMembers: ReadonlySet<NodeId> = new Set();
  /** When this node last published its suspects record, on the monotonic clock. */
  #lastPublishedMs = -Infinity;

  constructor(dependencies: SuspicionsDependencies, options: MembershipOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Returns whether the last call of `evaluate` found the member to be down. */
  isSuspected(id: NodeId): boolean {
    return this.#downMembers.has(id);
  }

  /**
   * Must be called when a key of the store has changed. If the key holds a suspects record, this method reads the
   * record.
   *
   * @returns Whether the key holds a suspects record.
   */
  indexKey(key: string): boolean {
    const { replica, view, members } = this.#dependencies;
    const author = parseSuspectsKey(key);
    if (author === null) return false;

    const [newestRecord] = replica.getLiveRecords(key);
    // The record's sequence number serves as the incarnation. Zero means that the member has written no such record.
    const incarnation = newestRecord?.dot.sequence ?? 0;
    // A new incarnation shows that the author is running. Records that are loaded from disk at startup show no such
    // thing, and are skipped because `activeMembers` is still null at that time.
    if (view.activeMembers !== null && incarnation > this.#getIncarnation(author))
      members.markSeenIndirectly(author);

    const suspects = parseSuspects(newestRecord?.value ?? null);
    this.#recordsByAuthor.set(author, { incarnation, suspects });
    this.#indexedMembersVersion = null;
    return true;
  }

  /**
   * Decides which members are down, from the silence of the neighbours and from the other members' suspicions. Must be
   * called on every tick of the core's periodic timer.
   *
   * @returns This node's suspects record if it must be written to add, withdraw or refute a suspicion. Otherwise the
   *   list is empty.
   */
  evaluate(): readonly WriteEntry[] {
    const { self, step, view, wasSeenRecently } = this.#dependencies;
    if (view.activeMembers === null) {
      this.#localSuspicions.clear();
      return [];
    }

    const isIsolated = ![...view.activeMembers].some(wasSeenRecently);
    this.#rebuildIndexIfStale();
    this.#dropOutdatedLocalSuspicions();
    this.#suspectSilentNeighbours(view.activeMembers, isIsolated);
    this.#updateDownMembers();

    // A node that reaches no neighbour publishes nothing, because the fault may be its own.
    if (isIsolated) return [];
    const msSincePublishing = step.now - this.#lastPublishedMs;
    if (msSincePublishing < this.#options.minSuspicionWriteIntervalMs) return [];

    const mustRefute = this.#isRefutationDue(msSincePublishing);
    const suspects = this.#computeSuspectsToPublish();
    if (!mustRefute && this.#isPublishedRecordCurrent(suspects)) return [];

    this.#lastPublishedMs = step.now;
    return [createSuspectsEntry(self, suspects)];
  }

  /** Returns whether this node must publish a new incarnation, because other members suspect it. */
  #isRefutationDue(msSincePublishing: number): boolean {
    const accuserCount = this.#countAccusers(this.#dependencies.self);
    if (accuserCount >= REQUIRED_SUSPICIONS) return true;
    return accuserCount > 0 && msSincePublishing >= this.#options.refuteSingleSuspicionAfterMs;
  }

  #getIncarnation(id: NodeId): number {
    return this.#recordsByAuthor.get(id)?.incarnation ?? 0;
  }

  #countAccusers(suspect: NodeId): number {
    return this.#accusersBySuspect.get(suspect)?.length ?? 0;
  }

  #rebuildIndexIfStale(): void {
    const { self, members } = this.#dependencies;
    if (this.#indexedMembersVersion === members.version) return;
    this.#indexedMembersVersion = members.version;

    this.#memberIds = new Set([self, ...members.listIds()]);
    this.#accusersBySuspect = this.#groupAccusersBySuspect();
  }

  /**
   * Collects the valid suspicions. A suspicion is valid if its author and its suspect are both members, and it names
   * the suspect's current incarnation. Future incarnations are invalid too, because the suspect could not refute them.
   */
  #groupAccusersBySuspect(): Map<NodeId, NodeId[]> {
    const accusersBySuspect = new Map<NodeId, NodeId[]>();
    for (const accuser of this.#memberIds) {
      const suspects = this.#recordsByAuthor.get(accuser)?.suspects ?? [];
      for (const [suspect, incarnation] of suspects) {
        const isValid = this.#memberIds.has(suspect) && incarnation === this.#getIncarnation(suspect);
        if (!isValid) continue;

        const accusers = accusersBySuspect.get(suspect);
        if (accusers === undefined) accusersBySuspect.set(suspect, [accuser]);
        else accusers.push(accuser);
      }
    }
    return accusersBySuspect;
  }

  /** Drops this node's suspicion of each member that was seen again, has refuted it, or was suspected without cause. */
  #dropOutdatedLocalSuspicions(): void {
    const { step, view, wasSeenRecently } = this.#dependencies;
    // This node may have suspected neighbours while it was itself isolated. Once it sees one of them again, the
    // isolation is over, and all suspicions from that time are dropped.
    const hasIsolationEnded = [...this.#localSuspicions].some(
      ([id, suspicion]) => suspicion.wasIsolated && wasSeenRecently(id),
    );

    for (const [id, suspicion] of this.#localSuspicions) {
      const hasNewIncarnation = this.#getIncarnation(id) !== suspicion.incarnation;
      const isRefuted = hasNewIncarnation && step.now >= suspicion.retryAtMs;
      const wasCausedByIsolation = hasIsolationEnded && suspicion.wasIsolated;
      const isUnknownNode = !this.#memberIds.has(id) && !view.hasAddress(id);
      const isUnfounded = wasCausedByIsolation || isUnknownNode;

      if (wasSeenRecently(id) || isRefuted || isUnfounded) this.#localSuspicions.delete(id);
      if (isUnfounded) this.#suspicionCounts.delete(id);
    }
  }

  /** Measures the silence of each neighbour, and suspects the neighbours whose timeout has passed. */
  #suspectSilentNeighbours(neighbours: ReadonlySet<NodeId>, isIsolated: boolean): void {
    const { step, view, wasSeenRecently } = this.#dependencies;
    const { suspectAfterMs, suspectWithoutAddressAfterMs } = this.#options;

    for (const id of this.#silentSinceMs.keys()) {
      if (!neighbours.has(id)) this.#silentSinceMs.delete(id);
    }

    for (const id of neighbours) {
      if (wasSeenRecently(id)) this.#suspicionCounts.delete(id);
      if (wasSeenRecently(id) || this.#localSuspicions.has(id)) {
        this.#silentSinceMs.delete(id);
        continue;
      }

      const silentSinceMs = this.#silentSinceMs.get(id) ?? step.now;
      this.#silentSinceMs.set(id, silentSinceMs);

      const baseTimeoutMs = view.hasAddress(id) ? suspectAfterMs : suspectWithoutAddressAfterMs;
      const timeoutMs = step.scaleByLoad(baseTimeoutMs);
      if (step.now - silentSinceMs < timeoutMs) continue;
      this.#addLocalSuspicion(id, isIsolated);
    }
  }

  /** Suspects a neighbour. Each repeated suspicion doubles the time for which the neighbour is not tried again. */
  #addLocalSuspicion(id: NodeId, wasIsolated: boolean): void {
    const earlierSuspicionCount = this.#suspicionCounts.get(id) ?? 0;
    this.#suspicionCounts.set(id, Math.min(earlierSuspicionCount + 1, MAX_BACKOFF_DOUBLINGS));

    const backoffMs = this.#options.suspectAfterMs * 2 ** earlierSuspicionCount;
    const retryAtMs = this.#dependencies.step.now + backoffMs;
    this.#localSuspicions.set(id, { incarnation: this.#getIncarnation(id), retryAtMs, wasIsolated });
  }

  /**
   * Decides which members are down. A member is down if this node suspects it. It is also down if all of the following
   * is true:
   *
   * - Enough members suspect it.
   * - It has not refuted their suspicions in time.
   * - This node has not seen it recently.
   */
  #updateDownMembers(): void {
    const { self, step, view, wasSeenRecently } = this.#dependencies;
    const downMembers = new Set(this.#localSuspicions.keys());
    const refutationTimeoutMs = step.scaleByLoad(this.#options.refuteWithinMs);
    const previousConfirmations = this.#confirmedSuspicions;
    this.#confirmedSuspicions = new Map();

    for (const [suspect, accusers] of this.#accusersBySuspect) {
      if (suspect === self || accusers.length < REQUIRED_SUSPICIONS) continue;

      const incarnation = this.#getIncarnation(suspect);
      const previousConfirmation = previousConfirmations.get(suspect);
      const wasConfirmed = previousConfirmation?.incarnation === incarnation;
      const confirmation = wasConfirmed ? previousConfirmation : { incarnation, confirmedAtMs: step.now };
      this.#confirmedSuspicions.set(suspect, confirmation);

      const wasDown = wasConfirmed && this.#downMembers.has(suspect);
      const hasTimedOut = step.now - confirmation.confirmedAtMs >= refutationTimeoutMs;
      if ((wasDown || hasTimedOut) && !wasSeenRecently(suspect)) downMembers.add(suspect);
    }

    const hasChanged =
      downMembers.size !== this.#downMembers.size ||
      [...downMembers].some((id) => !this.#downMembers.has(id));
    if (hasChanged) view.invalidate();
    this.#downMembers = downMembers;
  }

  /**
   * Computes the suspects that this node's record should name: the published suspects whose suspicion is still valid,
   * followed by new suspects.
   */
  #computeSuspectsToPublish(): Suspects {
    const { self, wasSeenRecently } = this.#dependencies;
    const isAccusedBySelf = (id: NodeId): boolean => this.#accusersBySuspect.get(id)?.includes(self) ?? false;
    const needsMoreAccusers = (id: NodeId): boolean =>
      this.#memberIds.has(id) && this.#countAccusers(id) < SUFFICIENT_SUSPICIONS;

    const publishedIds = [...this.#getPublishedSuspects().keys()];
    const stillValidIds = publishedIds.filter(isAccusedBySelf);

    const locallySuspectedIds: NodeId[] = [];
    for (const [id, suspicion] of this.#localSuspicions) {
      if (suspicion.incarnation === this.#getIncarnation(id)) locallySuspectedIds.push(id);
    }
    const newIds = locallySuspectedIds.filter(needsMoreAccusers);

    const candidateIds = new Set([...stillValidIds, ...newIds]);
    const silentIds = [...candidateIds].filter((id) => !wasSeenRecently(id));
    const suspectIds = silentIds.slice(0, MAX_SUSPECTS);
    return new Map(suspectIds.map((id) => [id, this.#getIncarnation(id)]));
  }

  /**
   * Returns whether this node's published record already names all of these suspects, and accuses no member that was
   * seen recently. Suspicions of old incarnations do no harm, so they are no reason to write the record again.
   */
  #isPublishedRecordCurrent(suspects: Suspects): boolean {
    const { wasSeenRecently } = this.#dependencies;
    const publishedSuspects = this.#getPublishedSuspects();

    const accusesRunningMember = [...publishedSuspects].some(
      ([id, incarnation]) => this.#getIncarnation(id) === incarnation && wasSeenRecently(id),
    );
    if (accusesRunningMember) return false;
    return [...suspects].every(([id, incarnation]) => publishedSuspects.get(id) === incarnation);
  }

  #getPublishedSuspects(): Suspects {
    return this.#recordsByAuthor.get(this.#dependencies.self)?.suspects ?? new Map();
  }
}
