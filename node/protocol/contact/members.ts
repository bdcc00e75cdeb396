/**
 * Every member ever met, and how long each has been silent. The store keeps it over restarts. `w=majority` and `w=all`
 * count members that were heard within the absence time; tombstones wait for those heard within the grace time.
 *
 * Silence counts only while this node runs, in steps of at most `AWAKE_STEP_MAX_MS`. So neither a wrong clock, nor a
 * night with everything switched off, nor a frozen process makes a member absent. Forgetting a member too late is safe;
 * forgetting it too early would let a minority answer as a majority (ADR 28).
 */
import { always, sometimes } from '../assertions.ts';
import type { Counting, CountingReason } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { AbsentMember } from '../read-view.ts';
import { AWAKE_STEP_MAX_MS, MEMBERS_MAX, PERSIST_EVERY_MS, SWEEP_EVERY_MS } from './options.ts';

/** A member in its stored form. */
export interface KnownMember {
  readonly id: NodeId;
  /** how long it has been silent, ms of this node's waking time */
  readonly silentMs: number;
  /** when it was heard last, ms since the epoch by this node's clock, for display only; 0: not known */
  readonly heardAtMs: number;
}

export interface MembersOptions {
  /** A member silent for longer does not count for `w=`, ms. */
  readonly absenceMs: number;
  /** The same for a member that announced its shutdown, ms. */
  readonly stoppedMs: number;
  /** A member silent for longer does not delay the collection of tombstones, ms. */
  readonly graceMs: number;
  /** `open`: every node met becomes a member; `key`: only admitted nodes do */
  readonly admission: 'key' | 'open';
}

interface Entry {
  /** when it was heard last, in waking time; below 0: before the start */
  heardAt: number;
  heardAtMs: number;
  counts: boolean;
  /** its silence as last stored */
  notedMs: number;
}

/** The durable list of members, with the silence that decides whether each still counts. */
export class Members {
  readonly #options: MembersOptions;
  readonly #entries = new Map<NodeId, Entry>();
  #awakeMs = 0;
  #advancedAt: number | null = null;
  #counting = 0;
  #sweptAt = 0;
  #notedAt = 0;
  #isDue = false;
  #changes: Counting[] = [];
  #stopped: ReadonlyMap<NodeId, unknown> = new Map();
  #hasSeenMajority = false;
  #version = 0;
  /** how often stored silences had to be updated */
  #notes = 0;

  constructor(options: MembersOptions) {
    this.#options = options;
  }

  /** Once, before the first `advance`. */
  load(known: Iterable<KnownMember>): void {
    for (const { id, silentMs, heardAtMs } of known) {
      if (this.#entries.has(id)) continue;
      const counts = silentMs <= this.#options.absenceMs;
      this.#entries.set(id, { heardAt: -silentMs, heardAtMs, counts, notedMs: silentMs });
      this.#counting += Number(counts);
    }
  }

  advance(monotonicMs: number): void {
    const passedMs = monotonicMs - (this.#advancedAt ?? monotonicMs);
    this.#awakeMs += Math.min(Math.max(0, passedMs), AWAKE_STEP_MAX_MS);
    this.#advancedAt = monotonicMs;
  }

  heard(id: NodeId, wallMs: number): void {
    const known = this.#entries.get(id);
    if (known === undefined) return this.#options.admission === 'open' ? this.#meet(id, wallMs) : undefined;
    // Another member admitted it. Store that this node has now heard it too.
    if (known.heardAtMs === 0 && wallMs > 0) this.#markChanged();
    this.#endSilence(known);
    known.heardAtMs = wallMs;
    sometimes(!known.counts, 'an absent member returns');
    if (!known.counts) this.#setCounts(id, known, 'met');
  }

  /** A new record signed by this member has arrived through others. */
  revive(id: NodeId): void {
    const known = this.#entries.get(id);
    if (known !== undefined) this.heard(id, known.heardAtMs);
  }

  /** Adds a node to the member list. It counts from now on, heard or not. */
  admit(id: NodeId): void {
    if (!this.#entries.has(id)) this.#meet(id, 0);
  }

  /** Removes a member. @param hasLeft the member itself signed that it left */
  dismiss(id: NodeId, hasLeft = false): void {
    const entry = this.#entries.get(id);
    if (entry?.counts === true) this.#setCounts(id, entry, hasLeft ? 'left' : 'dismissed');
    if (this.#entries.delete(id)) this.#version += 1;
  }

  /** Whether it counts now. */
  counts(id: NodeId): boolean {
    return this.#entries.get(id)?.counts ?? false;
  }

  /** Whether the member has been silent for longer than the absence time. */
  isAbsent(id: NodeId): boolean {
    const entry = this.#entries.get(id);
    return entry !== undefined && this.#silentMs(entry) > this.#options.absenceMs;
  }

  /** Sets the members that have announced their shutdown. */
  setStopped(stopped: ReadonlyMap<NodeId, unknown>): void {
    this.#stopped = stopped;
    this.#version += 1;
  }

  hasStopped(id: NodeId): boolean {
    return this.#stopped.has(id);
  }

  /** Increases whenever the counting or stopped members change, or a member is heard for the first time. */
  get version(): number {
    return this.#version;
  }

  /**
   * Members that were silent for too long stop counting.
   *
   * @param hasSeenMajority this node has reached a majority since it started. Until then it cannot know which stopped
   *   members are running again, perhaps across a partition
   * @param isPresumed whether a member that this node does not watch is up, by the rumours. Such a member is not silent
   */
  sweep(hasSeenMajority = false, isPresumed: (id: NodeId) => boolean = () => false): void {
    this.#hasSeenMajority = hasSeenMajority;
    const everyMs = Math.min(SWEEP_EVERY_MS, this.#options.absenceMs / 16);
    if (this.#awakeMs - this.#sweptAt < everyMs) return;
    this.#sweptAt = this.#awakeMs;
    for (const [id, entry] of this.#entries) {
      // mutation point: is-absent
      const isAbsent = this.#silentMs(entry) > this.#options.absenceMs;
      // Nobody watches an absent member, so the lack of rumours about it says nothing.
      if (!isAbsent && isPresumed(id)) {
        this.#endSilence(entry);
        if (!entry.counts) this.#setCounts(id, entry, 'met');
      }
      if (!entry.counts) continue;
      if (isAbsent) this.#setCounts(id, entry, 'silent');
      else if (this.#stoppedForMs(id, entry) > this.#options.stoppedMs) this.#setCounts(id, entry, 'resting');
    }
    always(
      [...this.#entries.values()].filter(({ counts }) => counts).length === this.#counting,
      'the size of the cluster is the number of members that count',
    );
    this.#recordSilence();
  }

  /** Whether a change must be stored before anyone else learns of it. Resets the flag. */
  drainDue(): boolean {
    const isDue = this.#isDue;
    this.#isDue = false;
    return isDue;
  }

  drainChanges(): readonly Counting[] {
    const changes = this.#changes;
    if (changes.length > 0) this.#changes = [];
    return changes;
  }

  /** Members met, whether they count or not; this node is not included. */
  get size(): number {
    return this.#entries.size;
  }

  /** How many of them count. */
  get counting(): number {
    return this.#counting;
  }

  getCountingIds(): readonly NodeId[] {
    return [...this.#entries].flatMap(([id, { counts }]) => (counts ? id : []));
  }

  every(holds: (id: NodeId) => boolean): boolean {
    for (const id of this.#entries.keys()) if (!holds(id)) return false;
    return true;
  }

  /** In the order in which they were first met. */
  *known(): Iterable<KnownMember & { readonly counts: boolean }> {
    for (const [id, entry] of this.#entries) {
      const { heardAtMs, counts } = entry;
      yield { id, silentMs: Math.round(this.#silentMs(entry)), heardAtMs, counts };
    }
  }

  /** What the store keeps. It need not be written again while the edition is the same. */
  kept(): { readonly members: readonly KnownMember[]; readonly membersEdition: number } {
    return { members: [...this.known()], membersEdition: this.#version + this.#notes };
  }

  /**
   * The members that are silent now, longest silent first.
   *
   * @param isHeard whether anything was heard of a member lately
   */
  absent(isHeard: (id: NodeId) => boolean, wallMs: number): readonly AbsentMember[] {
    const absent: AbsentMember[] = [];
    for (const { id, silentMs, heardAtMs, counts } of this.known()) {
      if (isHeard(id)) continue;
      const limitMs =
        this.#hasSeenMajority && this.#stopped.has(id) ? this.#options.stoppedMs : this.#options.absenceMs;
      const countsUntilMs = counts ? wallMs + Math.max(0, limitMs - silentMs) : null;
      absent.push({ id, silentMs, heardAtMs: heardAtMs === 0 ? null : heardAtMs, countsUntilMs });
    }
    return absent.sort((a, b) => b.silentMs - a.silentMs);
  }

  /** Members that tombstones wait for. */
  *graced(): Iterable<NodeId> {
    for (const [id, entry] of this.#entries) if (this.#silentMs(entry) <= this.#options.graceMs) yield id;
  }

  #meet(id: NodeId, wallMs: number): void {
    if (this.#entries.size >= MEMBERS_MAX && !this.#evictLongestSilent()) return;
    const entry: Entry = { heardAt: this.#awakeMs, heardAtMs: wallMs, counts: false, notedMs: 0 };
    this.#entries.set(id, entry);
    this.#setCounts(id, entry, 'met');
  }

  /** Forgets the member that has been silent longest, among those that do not count. */
  #evictLongestSilent(): boolean {
    let longest: { readonly id: NodeId; readonly silentMs: number } | null = null;
    for (const { id, silentMs, counts } of this.known())
      if (!counts && silentMs > (longest?.silentMs ?? -1)) longest = { id, silentMs };
    return longest !== null && this.#entries.delete(longest.id);
  }

  #setCounts(id: NodeId, entry: Entry, reason: CountingReason): void {
    const counts = reason === 'met';
    always(entry.counts !== counts, 'a member is counted once');
    always(
      reason !== 'silent' || this.#silentMs(entry) > this.#options.absenceMs,
      'a silent member counts until the absence time is over',
    );
    sometimes(reason === 'silent', 'an absent member stops counting');
    sometimes(reason === 'resting', 'a member that announced its shutdown stops counting');
    sometimes(reason === 'left', 'a member leaves');
    sometimes(reason === 'dismissed', 'a member is revoked or forgotten');
    entry.counts = counts;
    this.#counting += counts ? 1 : -1;
    this.#markChanged();
    this.#changes.push({ id, counts, reason });
  }

  #markChanged(): void {
    this.#isDue = true;
    this.#version += 1;
  }

  /**
   * The next flush stores that a long silence has ended. Otherwise a restarted node would consider the member absent
   * too soon.
   */
  #endSilence(entry: Entry): void {
    if (this.#silentMs(entry) >= this.#persistEveryMs) this.#notes += 1;
    entry.heardAt = this.#awakeMs;
  }

  get #persistEveryMs(): number {
    return Math.min(PERSIST_EVERY_MS, this.#options.absenceMs / 8);
  }

  /** Tells the store now and then how long members have been silent, so that a restart does not count from zero. */
  #recordSilence(): void {
    const { absenceMs, graceMs } = this.#options;
    const everyMs = this.#persistEveryMs;
    if (this.#awakeMs - this.#notedAt < everyMs) return;
    this.#notedAt = this.#awakeMs;
    const endMs = Math.max(absenceMs, graceMs) + everyMs;
    for (const entry of this.#entries.values()) {
      const silentMs = Math.min(this.#silentMs(entry), endMs);
      if (Math.abs(silentMs - entry.notedMs) >= everyMs) this.#isDue = true;
    }
    if (!this.#isDue) return;
    this.#notes += 1;
    for (const entry of this.#entries.values()) entry.notedMs = Math.min(this.#silentMs(entry), endMs);
  }

  /** How long this node has known that the member has stopped. Time before the start counts too. */
  #stoppedForMs(id: NodeId, { heardAt }: Entry): number {
    if (!this.#stopped.has(id)) return 0;
    return Math.max(-heardAt, this.#hasSeenMajority ? this.#awakeMs - Math.max(0, heardAt) : 0);
  }

  #silentMs({ heardAt }: Entry): number {
    return this.#awakeMs - heardAt;
  }
}
