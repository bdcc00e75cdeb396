/**
 * Garbage-collects tombstones, which are the records of deletes. A tombstone is collected only once every member has
 * it, including the offline members, because a member that lacks the tombstone may still have the deleted value.
 *
 * All members should collect a tombstone at the same moment. A member that collected it alone would have a different
 * state, and would fetch the tombstone again from the others. The collection therefore runs in rounds that follow the
 * wall clock. In the middle of a round, each member notes which tombstones every member has. It collects them in the
 * first half of the next round. By then, the other members also know that everyone has those tombstones.
 *
 * In a large cluster, a node knows only the states of its neighbours (the few members that it is linked with). It
 * therefore collects tombstones by their age, so that all members still collect them at the same time (ADR 67).
 */
import type { NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import type { UpkeepOptions } from './options.ts';

export interface TombstoneCollectorDependencies {
  /** The current step of the protocol core. It provides the time, sets timers and emits events. */
  readonly step: Step;
  readonly replica: Replica;
  /**
   * Lists the members that a collection has to wait for. These are the members that were seen within the grace period,
   * which is the time for which tombstones are kept for an offline member.
   */
  readonly members: { listMembersInGracePeriod(): Iterable<NodeId> };
  /**
   * Returns the member's *stable serial*. The local store numbers its records with increasing serial numbers, and the
   * member has all of those records up to its stable serial.
   */
  readonly getStableSerial: (id: NodeId) => number;
  /** Removes the tombstones that a peer has already collected. `pruneNextBatch` returns whether more are queued. */
  readonly pruner: { pruneNextBatch(): boolean };
  readonly view: {
    /** This node's neighbours in a large cluster, or null in a small cluster. */
    readonly activeMembers: object | null;
    /** For how long no member has been down. */
    readonly allMembersUpForMs: number;
  };
}

/** `graceMs` is the length of the grace period. */
type TombstoneCollectorOptions = UpkeepOptions & { readonly graceMs: number };

/** The advice on how to free space names at most this many members. */
const MAX_MEMBERS_IN_ADVICE = 5;
const MS_PER_MINUTE = 60_000;

/** Collects tombstones in rounds that are the same on all members. */
export class TombstoneCollector {
  readonly #dependencies: TombstoneCollectorDependencies;
  readonly #options: TombstoneCollectorOptions;
  /** The number of half rounds since the epoch, as of the last call of `collect`. */
  #lastHalfRoundIndex = 0;
  /** The serial number up to which every member had all records, as of the middle of the previous round. */
  #stableSerialAtMidRound = 0;

  constructor(dependencies: TombstoneCollectorDependencies, options: TombstoneCollectorOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Collects one batch. The core calls this periodically, and on the `collect` timer while there is a backlog. */
  collect(): void {
    const { step, replica, pruner } = this.#dependencies;
    const { collectEveryMs, collectBatchSize, collectPauseMs } = this.#options;

    // Each collected tombstone takes about 4 KiB of memory until the change is on disk, so a failing store would let
    // the memory fill up.
    if (step.isStoreFailing) return;

    const hasMoreToPrune = pruner.pruneNextBatch();
    if (hasMoreToPrune) step.setTimer('collect', collectPauseMs);
    if (replica.tombstoneCount === 0) return;

    // The stable serial is noted in the middle of a round. The first half of the next round collects up to that serial.
    const stableSerial = this.#computeStableSerial();
    const halfRoundIndex = Math.floor((2 * step.wallMs) / collectEveryMs);
    const isFirstHalf = halfRoundIndex % 2 === 0;
    const hasSecondHalfJustBegun = !isFirstHalf && halfRoundIndex !== this.#lastHalfRoundIndex;
    if (hasSecondHalfJustBegun) this.#stableSerialAtMidRound = stableSerial;
    this.#lastHalfRoundIndex = halfRoundIndex;
    if (!isFirstHalf) return;

    const maxSerial = Math.min(stableSerial, this.#stableSerialAtMidRound);
    const collectedCount = replica.collectTombstones(
      maxSerial,
      this.#computeCutoffMs(halfRoundIndex),
      collectBatchSize,
    );
    if (collectedCount > 0) step.emit({ type: 'collected', tombstones: collectedCount });
    if (collectedCount >= collectBatchSize) step.setTimer('collect', collectPauseMs);
  }

  /** Returns the offline members that a collection has to wait for. */
  listBlockingMembers(offlineMembers: readonly { readonly id: NodeId }[]): readonly NodeId[] {
    const membersInGracePeriod = new Set(this.#dependencies.members.listMembersInGracePeriod());
    return offlineMembers.map(({ id }) => id).filter((id) => membersInGracePeriod.has(id));
  }

  /**
   * Returns advice for an operator whose node is out of space. Deleting keys may not be enough, so the advice also
   * names the members that block the collection of the tombstones.
   */
  getFreeSpaceAdvice(offlineMembers: readonly { readonly id: NodeId }[]): string {
    const { replica, members, getStableSerial, view } = this.#dependencies;
    const advice =
      `Delete keys to free space. Deleted keys leave markers called tombstones (now ${replica.tombstoneCount}), ` +
      'which keep using space';

    const blockingMembers = this.listBlockingMembers(offlineMembers);
    if (blockingMembers.length > 0) {
      const memberList = formatMemberList(blockingMembers);
      return (
        `${advice} while a member is offline. Start ${memberList}, ` +
        `or run \`aethel member forget ${memberList}\` if the member is permanently gone.`
      );
    }

    if (replica.tombstoneCount === 0) return 'Delete keys to free space.';

    const isLargeCluster = view.activeMembers !== null;
    if (isLargeCluster)
      return `${advice} for ${this.#options.largeClusterCollectAfterMs / MS_PER_MINUTE} minutes.`;

    const laggingMembers = [...members.listMembersInGracePeriod()].filter(
      (id) => getStableSerial(id) < replica.lastSerial,
    );
    if (laggingMembers.length === 0) return `${advice} for a few seconds.`;

    laggingMembers.sort((a, b) => getStableSerial(a) - getStableSerial(b));
    const memberList = formatMemberList(laggingMembers);
    return (
      `${advice} until this node is in sync with ${memberList}. If that takes long, run \`aethel doctor\` on those ` +
      'members.'
    );
  }

  /** Returns the serial number up to which every member has all records. A large cluster waits for no member. */
  #computeStableSerial(): number {
    const { replica, members, getStableSerial, view } = this.#dependencies;
    const isLargeCluster = view.activeMembers !== null;
    const awaitedMembers = isLargeCluster ? [] : members.listMembersInGracePeriod();

    let stableSerial = replica.lastSerial;
    // mutation point: tombstones-wait-for-members
    for (const id of awaitedMembers) stableSerial = Math.min(stableSerial, getStableSerial(id));
    return stableSerial;
  }

  /**
   * Returns the timestamp, in milliseconds since the epoch, before which tombstones are old enough to be collected.
   *
   * The age is measured at the start of the round. Members tick at different moments, so with the current time each
   * member would end the round with different tombstones.
   */
  #computeCutoffMs(halfRoundIndex: number): number {
    const { view } = this.#dependencies;
    const { collectAfterMs, collectEveryMs, largeClusterCollectAfterMs, minAllOnlineMs, graceMs } =
      this.#options;
    const roundStartMs = (halfRoundIndex * collectEveryMs) / 2;

    const isLargeCluster = view.activeMembers !== null;
    if (!isLargeCluster) return roundStartMs - collectAfterMs;

    // A large cluster keeps tombstones for the whole grace period, unless all members have been online for long enough
    // to have received them.
    const haveAllMembersCaughtUp = view.allMembersUpForMs >= minAllOnlineMs;
    const minAgeMs = haveAllMembersCaughtUp ? Math.min(largeClusterCollectAfterMs, graceMs) : graceMs;
    return roundStartMs - minAgeMs;
  }
}

function formatMemberList(ids: readonly NodeId[]): string {
  return ids.slice(0, MAX_MEMBERS_IN_ADVICE).join(' ');
}
