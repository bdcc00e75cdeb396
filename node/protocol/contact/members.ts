/**
 * Remembers every member of the cluster, and how long each has been silent. The table is saved in the store, so it
 * survives restarts.
 *
 * Every member in the table counts towards the quorum of writes, however long it has been silent. Otherwise a minority
 * could act as a majority (ADR 28). Silence matters only to the garbage collection of tombstones, which waits for a
 * member until it has been silent for `graceMs`.
 *
 * Silence is measured in "running time", which advances only while this node runs. Each step of the core adds at most
 * `MAX_RUNNING_TIME_PER_STEP_MS`, so a wrong clock or a frozen process cannot end a member's grace period.
 */
import { sometimes } from '../assertions.ts';
import type { MemberCountChange } from '../events.ts';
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
  /** A member that has been silent for longer than this does not delay the garbage collection of tombstones. */
  readonly graceMs: number;
  /** With `open`, every node that makes contact becomes a member. With `key`, only admitted nodes do. */
  readonly admission: 'key' | 'open';
}

interface MemberEntry {
  /** When the member was last seen, in running time. A negative value is a time before this process started. */
  lastSeenRunningMs: number;
  /** When the member was last seen, in ms since the epoch, or 0 if this node has never seen it. */
  lastSeenWallMs: number;
  /** The length of the member's silence when it was last stored. */
  storedSilentMs: number;
}

/** The durable list of members, which excludes this node itself. */
export class MemberTable {
  readonly #options: MemberTableOptions;
  readonly #entries = new Map<NodeId, MemberEntry>();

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
      this.#entries.set(id, {
        lastSeenRunningMs: -silentMs,
        lastSeenWallMs: lastSeenAtMs,
        storedSilentMs: silentMs,
      });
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
  }

  /**
   * Ends the member's silence, because a new record that the member signed has arrived through other nodes. The time at
   * which the member was last seen directly stays unchanged.
   */
  markSeenIndirectly(id: NodeId): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) this.#resetSilence(entry);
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
    if (!this.#entries.delete(id)) return;

    sometimes(hasLeft, 'a member leaves');
    sometimes(!hasLeft, 'a member is revoked or forgotten');
    this.#markChanged();
    this.#pendingCountChanges.push({ id, counts: false, reason: hasLeft ? 'left' : 'dismissed' });
  }

  has(id: NodeId): boolean {
    return this.#entries.has(id);
  }

  /** The number of members other than this node. */
  get size(): number {
    // mutation point: count-members
    return this.#entries.size;
  }

  listIds(): readonly NodeId[] {
    return [...this.#entries.keys()];
  }

  /** Increases whenever the members change, or a member is seen for the first time. */
  get version(): number {
    return this.#version;
  }

  /**
   * Brings the members' silence up to date, and requests that it is stored from time to time.
   *
   * @param isPresumedUp Returns true for a member that only other nodes monitor, and that none of them has reported as
   *   down. Such a member is not considered silent.
   */
  updateSilence(isPresumedUp: (id: NodeId) => boolean): void {
    if (this.#runningMs - this.#lastCheckRunningMs < SILENCE_CHECK_INTERVAL_MS) return;
    this.#lastCheckRunningMs = this.#runningMs;

    for (const [id, entry] of this.#entries) {
      if (isPresumedUp(id)) this.#resetSilence(entry);
    }
    this.#persistSilenceIfDue();
  }

  /** Returns whether the table must be written to the store before the node reveals its changes. Resets that flag. */
  drainNeedsPersisting(): boolean {
    const needsPersisting = this.#needsPersisting;
    this.#needsPersisting = false;
    return needsPersisting;
  }

  /** Returns the members that were added or removed since the previous call. */
  drainChanges(): readonly MemberCountChange[] {
    const changes = this.#pendingCountChanges;
    if (changes.length > 0) this.#pendingCountChanges = [];
    return changes;
  }

  /** Returns whether the predicate is true for all members. */
  every(predicate: (id: NodeId) => boolean): boolean {
    return this.#entries.keys().every(predicate);
  }

  /** Yields all members, in the order in which they were added. */
  *listKnownMembers(): Iterable<KnownMember> {
    for (const [id, entry] of this.#entries) {
      yield { id, silentMs: Math.round(this.#getSilentMs(entry)), lastSeenAtMs: entry.lastSeenWallMs };
    }
  }

  /** Returns the data for the store. It need not be written again as long as its version number stays the same. */
  getStorableState(): { readonly members: readonly KnownMember[]; readonly membersRevision: number } {
    return { members: [...this.listKnownMembers()], membersRevision: this.#version + this.#silenceVersion };
  }

  /** Lists the members that have not been seen recently, starting with the member that has been silent longest. */
  listAbsentMembers(wasSeenRecently: (id: NodeId) => boolean): readonly AbsentMember[] {
    const absentMembers: AbsentMember[] = [];
    for (const { id, silentMs, lastSeenAtMs } of this.listKnownMembers()) {
      if (wasSeenRecently(id)) continue;
      absentMembers.push({ id, silentMs, lastSeenAtMs: lastSeenAtMs === 0 ? null : lastSeenAtMs });
    }
    return absentMembers.sort((a, b) => b.silentMs - a.silentMs);
  }

  /** Yields the members that have been silent for at most `graceMs`. The collection of tombstones waits for them. */
  *listMembersInGracePeriod(): Iterable<NodeId> {
    for (const [id, entry] of this.#entries) {
      if (this.#getSilentMs(entry) <= this.#options.graceMs) yield id;
    }
  }

  #addMember(id: NodeId, lastSeenWallMs: number): void {
    if (this.#entries.size >= MAX_KNOWN_MEMBERS) return;

    this.#entries.set(id, { lastSeenRunningMs: this.#runningMs, lastSeenWallMs, storedSilentMs: 0 });
    this.#markChanged();
    this.#pendingCountChanges.push({ id, counts: true, reason: 'met' });
  }

  #markChanged(): void {
    this.#needsPersisting = true;
    this.#version += 1;
  }

  #resetSilence(entry: MemberEntry): void {
    // A long silence may already be in the store, so the next flush must record its end. Otherwise the member's grace
    // period would end too early after a restart.
    if (this.#getSilentMs(entry) >= SILENCE_PERSIST_INTERVAL_MS) this.#silenceVersion += 1;

    entry.lastSeenRunningMs = this.#runningMs;
  }

  /**
   * Periodically requests that the members' silence is written to the store, so that a restart does not reset it to
   * zero.
   */
  #persistSilenceIfDue(): void {
    if (this.#runningMs - this.#lastPersistCheckRunningMs < SILENCE_PERSIST_INTERVAL_MS) return;
    this.#lastPersistCheckRunningMs = this.#runningMs;

    // Once a silence has exceeded the grace period, its exact length no longer matters, and causes no further writes.
    const maxRelevantSilentMs = this.#options.graceMs + SILENCE_PERSIST_INTERVAL_MS;
    const getRelevantSilentMs = (entry: MemberEntry): number =>
      Math.min(this.#getSilentMs(entry), maxRelevantSilentMs);

    for (const entry of this.#entries.values()) {
      const differenceMs = Math.abs(getRelevantSilentMs(entry) - entry.storedSilentMs);
      if (differenceMs >= SILENCE_PERSIST_INTERVAL_MS) this.#needsPersisting = true;
    }
    if (!this.#needsPersisting) return;

    this.#silenceVersion += 1;
    for (const entry of this.#entries.values()) entry.storedSilentMs = getRelevantSilentMs(entry);
  }

  #getSilentMs(entry: MemberEntry): number {
    return this.#runningMs - entry.lastSeenRunningMs;
  }
}
