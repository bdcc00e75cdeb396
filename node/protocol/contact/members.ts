/**
 * Remembers every known member of the cluster, and how long each member has been silent. The table is saved in the
 * store, so it survives restarts.
 *
 * The table has two uses:
 *
 * - A member "counts" towards the quorum of writes until it has been silent for `absenceMs`. It is then "absent".
 * - The garbage collection of tombstones (the records of deletes) waits for a member until it has been silent for
 *   `graceMs`.
 *
 * If members became absent too early, a minority could act as a majority (ADR 28). Silence is therefore measured in
 * "running time", which advances only while this node runs. The protocol core handles one input per step, and each step
 * adds at most `MAX_RUNNING_TIME_PER_STEP_MS`. So a wrong clock or a frozen process cannot make a member absent.
 */
import { always, sometimes } from '../assertions.ts';
import type { MemberCountChange, MemberCountReason } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { AbsentMember } from '../read-view.ts';
import {
  MAX_RUNNING_TIME_PER_STEP_MS,
  MAX_KNOWN_MEMBERS,
  SILENCE_PERSIST_INTERVAL_MS,
  SILENCE_CHECK_INTERVAL_MS,
} from './options.ts';

/** A member in the form in which it is stored. */
export interface KnownMember {
  readonly id: NodeId;
  /** How long the member has been silent, in running time. */
  readonly silentMs: number;
  /**
   * When the member was last seen, in ms since the epoch by this node's clock. No timeout depends on this time. It is 0
   * if this node has never seen the member.
   */
  readonly lastSeenAtMs: number;
}

export interface MemberTableOptions {
  /** A member that has been silent for longer than this does not count towards quorums. */
  readonly absenceMs: number;
  /** Replaces `absenceMs` for a member that has announced its shutdown. */
  readonly stoppedMs: number;
  /** A member that has been silent for longer than this does not delay the garbage collection of tombstones. */
  readonly graceMs: number;
  /** With `open`, every node that makes contact becomes a member. With `key`, only admitted nodes do. */
  readonly admission: 'key' | 'open';
}

/** If `absenceMs` is short, silence is still checked and stored at least this many times within that period. */
const MIN_CHECKS_PER_ABSENCE_PERIOD = 16;
const MIN_PERSISTS_PER_ABSENCE_PERIOD = 8;

interface MemberEntry {
  /** When the member was last seen, in running time. A negative value is a time before this process started. */
  lastSeenRunningMs: number;
  /** When the member was last seen, in ms since the epoch, or 0 if this node has never seen it. */
  lastSeenWallMs: number;
  isCounted: boolean;
  /** The length of the member's silence when it was last stored. */
  storedSilentMs: number;
}

/** The durable list of members, which excludes this node itself. */
export class MemberTable {
  readonly #options: MemberTableOptions;
  readonly #entries = new Map<NodeId, MemberEntry>();
  #countedMemberCount = 0;
  /** The members that have announced their shutdown. Only the keys of the map are used. */
  #stoppedMembers: ReadonlyMap<NodeId, unknown> = new Map();
  /** Whether this node has reached a majority of the members since it started. */
  #hasSeenMajority = false;

  /** The running time since this process started. */
  #runningMs = 0;
  /** The monotonic time at which the running time was last advanced, or null before the first step. */
  #lastAdvancedAt: number | null = null;
  #lastCheckRunningMs = 0;
  #lastPersistCheckRunningMs = 0;

  #needsPersisting = false;
  #pendingCountChanges: MemberCountChange[] = [];
  #version = 0;
  /** Increases whenever the stored lengths of silence need to be updated. */
  #silenceVersion = 0;

  constructor(options: MemberTableOptions) {
    this.#options = options;
  }

  /** Restores the stored members. This must be called once, before the first step. */
  load(storedMembers: Iterable<KnownMember>): void {
    for (const { id, silentMs, lastSeenAtMs } of storedMembers) {
      if (this.#entries.has(id)) continue;

      const isCounted = silentMs <= this.#options.absenceMs;
      this.#entries.set(id, {
        lastSeenRunningMs: -silentMs,
        lastSeenWallMs: lastSeenAtMs,
        isCounted,
        storedSilentMs: silentMs,
      });
      if (isCounted) this.#countedMemberCount += 1;
    }
  }

  /** Advances the running time. This must be called at the start of every step of the core. */
  advanceRunningTime(monotonicMs: number): void {
    const elapsedMs = monotonicMs - (this.#lastAdvancedAt ?? monotonicMs);
    this.#runningMs += Math.min(Math.max(0, elapsedMs), MAX_RUNNING_TIME_PER_STEP_MS);
    this.#lastAdvancedAt = monotonicMs;
  }

  /**
   * Records that a message from the given node has arrived. An unknown node becomes a member only if admission is open.
   */
  markSeen(id: NodeId, wallMs: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) {
      if (this.#options.admission === 'open') this.#addMember(id, wallMs);
      return;
    }

    // The wall time is 0 if this node has known the member only from its admission. The first contact must be stored.
    const isFirstContact = entry.lastSeenWallMs === 0 && wallMs > 0;
    if (isFirstContact) this.#markChanged();

    this.#resetSilence(entry);
    entry.lastSeenWallMs = wallMs;

    // `sometimes` only marks a rare case for the coverage report.
    sometimes(!entry.isCounted, 'an absent member returns');
    // With the reason `met`, the member counts again.
    if (!entry.isCounted) this.#changeCounting(id, entry, 'met');
  }

  /**
   * Ends the member's silence, because a new record that the member signed has arrived through other nodes. The time at
   * which the member was last seen directly stays unchanged.
   */
  markSeenIndirectly(id: NodeId): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) this.markSeen(id, entry.lastSeenWallMs);
  }

  /** Adds a node to the member list. The node counts from now on, even if this node has never seen it. */
  admit(id: NodeId): void {
    if (!this.#entries.has(id)) this.#addMember(id, 0);
  }

  /**
   * Removes a member from the list.
   *
   * @param hasLeft Whether the member itself has announced that it leaves the cluster.
   */
  dismiss(id: NodeId, hasLeft = false): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;

    if (entry.isCounted) this.#changeCounting(id, entry, hasLeft ? 'left' : 'dismissed');
    this.#entries.delete(id);
    this.#version += 1;
  }

  /** Returns whether the member currently counts towards quorums. */
  isCounted(id: NodeId): boolean {
    return this.#entries.get(id)?.isCounted ?? false;
  }

  /** Returns whether the member has been silent for longer than `absenceMs`. */
  isAbsent(id: NodeId): boolean {
    const entry = this.#entries.get(id);
    return entry !== undefined && this.#getSilentMs(entry) > this.#options.absenceMs;
  }

  /** Sets the members that have announced their shutdown. */
  setStopped(stoppedMembers: ReadonlyMap<NodeId, unknown>): void {
    this.#stoppedMembers = stoppedMembers;
    this.#version += 1;
  }

  hasStopped(id: NodeId): boolean {
    return this.#stoppedMembers.has(id);
  }

  /** Increases whenever the counted or stopped members change, or a member is seen for the first time. */
  get version(): number {
    return this.#version;
  }

  /**
   * Stops counting the members that have been silent for too long.
   *
   * @param hasSeenMajority Whether this node has reached a majority since it started. Without a majority, it cannot
   *   know whether a stopped member has restarted on the other side of a network partition.
   * @param isPresumedUp Returns true for a member that only other nodes monitor, and that none of them has reported as
   *   down. Such a member is not considered silent.
   */
  checkSilentMembers(hasSeenMajority = false, isPresumedUp: (id: NodeId) => boolean = () => false): void {
    this.#hasSeenMajority = hasSeenMajority;

    const checkIntervalMs = Math.min(
      SILENCE_CHECK_INTERVAL_MS,
      this.#options.absenceMs / MIN_CHECKS_PER_ABSENCE_PERIOD,
    );
    if (this.#runningMs - this.#lastCheckRunningMs < checkIntervalMs) return;
    this.#lastCheckRunningMs = this.#runningMs;

    for (const [id, entry] of this.#entries) this.#checkSilence(id, entry, isPresumedUp);

    // `always` asserts an invariant.
    const countedEntries = [...this.#entries.values()].filter((entry) => entry.isCounted);
    always(
      countedEntries.length === this.#countedMemberCount,
      'the size of the cluster is the number of members that count',
    );

    this.#persistSilenceIfDue();
  }

  /** Returns whether the table must be written to the store before the node reveals its changes. Resets that flag. */
  drainNeedsPersisting(): boolean {
    const needsPersisting = this.#needsPersisting;
    this.#needsPersisting = false;
    return needsPersisting;
  }

  /** Returns the members that have started or stopped counting since the previous call. */
  drainChanges(): readonly MemberCountChange[] {
    const changes = this.#pendingCountChanges;
    if (changes.length > 0) this.#pendingCountChanges = [];
    return changes;
  }

  /** The number of known members, whether or not they count. */
  get size(): number {
    return this.#entries.size;
  }

  /** The number of members that count towards quorums. */
  get countedMemberCount(): number {
    return this.#countedMemberCount;
  }

  listCountedIds(): readonly NodeId[] {
    return [...this.#entries.keys()].filter((id) => this.isCounted(id));
  }

  /** Returns whether the predicate is true for all known members. */
  every(predicate: (id: NodeId) => boolean): boolean {
    for (const id of this.#entries.keys()) {
      if (!predicate(id)) return false;
    }
    return true;
  }

  /** Yields all known members, in the order in which they were added. */
  *listKnownMembers(): Iterable<KnownMember & { readonly counts: boolean }> {
    for (const [id, entry] of this.#entries) {
      const silentMs = Math.round(this.#getSilentMs(entry));
      yield { id, silentMs, lastSeenAtMs: entry.lastSeenWallMs, counts: entry.isCounted };
    }
  }

  /** Returns the data for the store. It need not be written again as long as its version number stays the same. */
  getStorableState(): { readonly members: readonly KnownMember[]; readonly membersRevision: number } {
    return { members: [...this.listKnownMembers()], membersRevision: this.#version + this.#silenceVersion };
  }

  /**
   * Lists the members that have not been seen recently, starting with the member that has been silent longest. Despite
   * the method's name, the list includes members that have been silent for less than `absenceMs`.
   */
  listAbsentMembers(wasSeenRecently: (id: NodeId) => boolean, wallMs: number): readonly AbsentMember[] {
    const absentMembers: AbsentMember[] = [];
    for (const { id, silentMs, lastSeenAtMs, counts } of this.listKnownMembers()) {
      if (wasSeenRecently(id)) continue;

      const isKnownToBeStopped = this.#hasSeenMajority && this.#stoppedMembers.has(id);
      const maxSilentMs = isKnownToBeStopped ? this.#options.stoppedMs : this.#options.absenceMs;
      const countsUntilMs = counts ? wallMs + Math.max(0, maxSilentMs - silentMs) : null;
      absentMembers.push({
        id,
        silentMs,
        lastSeenAtMs: lastSeenAtMs === 0 ? null : lastSeenAtMs,
        countsUntilMs,
      });
    }
    return absentMembers.sort((a, b) => b.silentMs - a.silentMs);
  }

  /** Yields the members that have been silent for at most `graceMs`. The collection of tombstones waits for them. */
  *listMembersInGracePeriod(): Iterable<NodeId> {
    for (const [id, entry] of this.#entries) {
      if (this.#getSilentMs(entry) <= this.#options.graceMs) yield id;
    }
  }

  #checkSilence(id: NodeId, entry: MemberEntry, isPresumedUp: (id: NodeId) => boolean): void {
    // mutation point: is-absent
    const isAbsent = this.#getSilentMs(entry) > this.#options.absenceMs;

    // No node monitors an absent member, so nobody reports it as down. `isPresumedUp` must be ignored for it.
    if (!isAbsent && isPresumedUp(id)) {
      this.#resetSilence(entry);
      if (!entry.isCounted) this.#changeCounting(id, entry, 'met');
    }

    // A member that has withdrawn its shutdown notice is running again, even if only other nodes can reach it.
    const hasReturned = !entry.isCounted && !isAbsent && !this.#stoppedMembers.has(id);
    if (hasReturned) this.#changeCounting(id, entry, 'met');

    if (!entry.isCounted) return;
    if (isAbsent) {
      this.#changeCounting(id, entry, 'silent');
    } else if (this.#getStoppedForMs(id, entry) > this.#options.stoppedMs) {
      // The reason `resting` means that the member announced its shutdown and has not returned.
      this.#changeCounting(id, entry, 'resting');
    }
  }

  #addMember(id: NodeId, lastSeenWallMs: number): void {
    if (this.#entries.size >= MAX_KNOWN_MEMBERS) {
      const hasMadeRoom = this.#evictLongestSilent();
      if (!hasMadeRoom) return;
    }

    const entry: MemberEntry = {
      lastSeenRunningMs: this.#runningMs,
      lastSeenWallMs,
      isCounted: false,
      storedSilentMs: 0,
    };
    this.#entries.set(id, entry);
    this.#changeCounting(id, entry, 'met');
  }

  /** Removes the uncounted member that has been silent longest. Returns false if all members count. */
  #evictLongestSilent(): boolean {
    let idToEvict: NodeId | null = null;
    let longestSilentMs = -1;
    for (const { id, silentMs, counts } of this.listKnownMembers()) {
      if (!counts && silentMs > longestSilentMs) {
        idToEvict = id;
        longestSilentMs = silentMs;
      }
    }

    if (idToEvict === null) return false;
    return this.#entries.delete(idToEvict);
  }

  /** Starts counting the member if the reason is `met`, and stops counting it for any other reason (see events.ts). */
  #changeCounting(id: NodeId, entry: MemberEntry, reason: MemberCountReason): void {
    const isNowCounted = reason === 'met';
    always(entry.isCounted !== isNowCounted, 'a member is counted once');
    always(
      reason !== 'silent' || this.#getSilentMs(entry) > this.#options.absenceMs,
      'a silent member counts until the absence time is over',
    );
    sometimes(reason === 'silent', 'an absent member stops counting');
    sometimes(reason === 'resting', 'a member that announced its shutdown stops counting');
    sometimes(reason === 'left', 'a member leaves');
    sometimes(reason === 'dismissed', 'a member is revoked or forgotten');

    entry.isCounted = isNowCounted;
    this.#countedMemberCount += isNowCounted ? 1 : -1;
    this.#markChanged();
    this.#pendingCountChanges.push({ id, counts: isNowCounted, reason });
  }

  #markChanged(): void {
    this.#needsPersisting = true;
    this.#version += 1;
  }

  #resetSilence(entry: MemberEntry): void {
    // A long silence may already be in the store, so the next flush must record its end. Otherwise this node would
    // consider the member absent too early after a restart.
    if (this.#getSilentMs(entry) >= this.#persistIntervalMs) this.#silenceVersion += 1;

    entry.lastSeenRunningMs = this.#runningMs;
  }

  get #persistIntervalMs(): number {
    return Math.min(SILENCE_PERSIST_INTERVAL_MS, this.#options.absenceMs / MIN_PERSISTS_PER_ABSENCE_PERIOD);
  }

  /**
   * Periodically requests that the members' silence is written to the store, so that a restart does not reset it to
   * zero.
   */
  #persistSilenceIfDue(): void {
    const intervalMs = this.#persistIntervalMs;
    if (this.#runningMs - this.#lastPersistCheckRunningMs < intervalMs) return;
    this.#lastPersistCheckRunningMs = this.#runningMs;

    // Once a silence has exceeded both limits, its exact length no longer matters, and causes no further writes.
    const { absenceMs, graceMs } = this.#options;
    const maxRelevantSilentMs = Math.max(absenceMs, graceMs) + intervalMs;
    const getRelevantSilentMs = (entry: MemberEntry): number =>
      Math.min(this.#getSilentMs(entry), maxRelevantSilentMs);

    for (const entry of this.#entries.values()) {
      const differenceMs = Math.abs(getRelevantSilentMs(entry) - entry.storedSilentMs);
      if (differenceMs >= intervalMs) this.#needsPersisting = true;
    }
    if (!this.#needsPersisting) return;

    this.#silenceVersion += 1;
    for (const entry of this.#entries.values()) entry.storedSilentMs = getRelevantSilentMs(entry);
  }

  /**
   * Returns how long a member that announced its shutdown is known to have been stopped, or 0 for any other member. The
   * result is the longer of its silence before this process started and its silence since then.
   */
  #getStoppedForMs(id: NodeId, entry: MemberEntry): number {
    if (!this.#stoppedMembers.has(id)) return 0;

    // `lastSeenRunningMs` is negative if the member was last seen before this process started.
    const silentBeforeStartMs = Math.max(0, -entry.lastSeenRunningMs);
    // Without a majority, this node cannot know whether the member has restarted on the other side of a partition.
    if (!this.#hasSeenMajority) return silentBeforeStartMs;

    const silentSinceStartMs = this.#runningMs - Math.max(0, entry.lastSeenRunningMs);
    return Math.max(silentBeforeStartMs, silentSinceStartMs);
  }

  #getSilentMs(entry: MemberEntry): number {
    return this.#runningMs - entry.lastSeenRunningMs;
  }
}
