/**
 * Lets members that cannot reach each other learn that both are still running. Two sites that only dial out are such a
 * pair. Without these notices, each would stop counting the other after the absence time, although data flows between
 * them through other members. Their majorities would then be too small to overlap.
 *
 * A member that lacks contact with at least one member rewrites this reserved key at a long interval:
 *
 *     key      \0aethel/<member>/alive
 *     value    {"version":1}
 *
 * Each new record of that key ends the member's silence at every node that receives the record. A large cluster needs
 * no notices, because it presumes members to be up until they are reported as down (suspicions.ts).
 */
import type { NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import { getReservedPrefix, parseReservedKeyOwner } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';
import type { Step } from '../step.ts';

export interface AliveNoticesDependencies {
  readonly step: Step;
  readonly self: NodeId;
  readonly replica: Pick<Replica, 'getLiveRecords'>;
  readonly members: {
    listKnownMembers(): Iterable<{ readonly id: NodeId }>;
    /** Notes that the member is running, because a new record that it signed has arrived. */
    markSeenIndirectly(id: NodeId): void;
  };
  /** `activeMembers` is null in a small cluster. */
  readonly view: { readonly activeMembers: object | null };
  /** Returns whether this node has recently received a message from the member. */
  readonly wasSeenRecently: (id: NodeId) => boolean;
}

/** The interval is at most an hour, so that a node that is restarted every day still writes notices. */
const MAX_INTERVAL_MS = 3_600_000;
/** Several notices fit into the absence time, because the first notice that a node reads does not count. */
const MIN_NOTICES_PER_ABSENCE_PERIOD = 4;

/** Writes this node's notices, and reads those of the other members. */
export class AliveNotices {
  readonly #dependencies: AliveNoticesDependencies;
  readonly #intervalMs: number;
  /** The sequence number of each member's newest notice. */
  readonly #sequencesByMember = new Map<NodeId, number>();
  /** When this node next checks whether it needs a notice, on the monotonic clock. It is null before the first tick. */
  #nextCheckAt: number | null = null;

  /** @param options `absenceMs` is the silence after which a member no longer counts towards quorums. */
  constructor(dependencies: AliveNoticesDependencies, options: { readonly absenceMs: number }) {
    this.#dependencies = dependencies;
    this.#intervalMs = Math.min(MAX_INTERVAL_MS, options.absenceMs / MIN_NOTICES_PER_ABSENCE_PERIOD);
  }

  /** Returns the entry with this node's notice if one is due, and otherwise no entry. This runs in every tick. */
  takeDueEntries(): readonly WriteEntry[] {
    const { step, self, members, view, wasSeenRecently } = this.#dependencies;
    this.#nextCheckAt ??= step.now + this.#intervalMs;
    if (step.now < this.#nextCheckAt) return [];
    this.#nextCheckAt = step.now + this.#intervalMs;

    const isLargeCluster = view.activeMembers !== null;
    const isInContactWithAll = [...members.listKnownMembers()].every(({ id }) => wasSeenRecently(id));
    if (isLargeCluster || isInContactWithAll) return [];
    return [{ key: `${getReservedPrefix(self)}alive`, value: '{"version":1}' }];
  }

  /**
   * Reads a reserved key whose records have changed.
   *
   * @returns Whether the key is that of a notice.
   */
  indexKey(key: string): boolean {
    const { replica, members } = this.#dependencies;
    const author = parseReservedKeyOwner(key, 'alive');
    if (author === null) return false;

    const sequence = replica.getLiveRecords(key)[0]?.dot.sequence ?? 0;
    const previousSequence = this.#sequencesByMember.get(author);
    this.#sequencesByMember.set(author, Math.max(sequence, previousSequence ?? 0));

    // The first notice may have any age, because it may come from this node's disk or from its first sync.
    if (previousSequence !== undefined && sequence > previousSequence) members.markSeenIndirectly(author);
    return true;
  }
}
