/**
 * Collects tombstones once every member has them, the silent ones included: a member that lacks one may still have the
 * old value.
 *
 * All members collect at the same moments by the wall clock, and only what they knew to be safe half a round before.
 * Otherwise the first member to know would collect alone: its root differs, and it fetches the tombstone again from
 * those that still have it.
 *
 * A node of a large cluster sees the roots of its neighbours only. It collects by age, so that all do it at once
 * (ADR 67).
 */
import type { NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import type { UpkeepOptions } from './options.ts';

export interface TombstonesModules {
  readonly step: Step;
  readonly replica: Replica;
  /** members that hold back a collection: all that were heard within the grace time */
  readonly members: { graced(): Iterable<NodeId> };
  /** the member has what was stored here at or before this serial */
  readonly stableSerialOf: (id: NodeId) => number;
  /** tombstones that a member has collected already; `resume` says whether more are waiting */
  readonly pruner: { resume(): boolean };
  /** `active` null: the cluster is small. `wholeMs`: for how long no member has been down */
  readonly view: { readonly active: object | null; readonly wholeMs: number };
}

type TombstonesOptions = UpkeepOptions & { readonly graceMs: number };

/** Advice names at most this many members. */
const NAMED_MAX = 5;

/** The garbage collector of tombstones. It works in rounds that all members share. */
export class TombstoneCollector {
  readonly #modules: TombstonesModules;
  readonly #options: TombstonesOptions;
  /** the number of the half round by the wall clock, as of the last call */
  #halves = 0;
  /** every member had what was stored at or before this serial in the middle of the round */
  #knownSerial = 0;

  constructor(modules: TombstonesModules, options: TombstonesOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Called in every tick, and by its own timer while there is a backlog. */
  collect(): void {
    const { step, replica, members, stableSerialOf, view, pruner } = this.#modules;
    // A collected tombstone takes about 4 KiB of memory until its step is durable.
    if (step.isStoreFailing) return;
    if (pruner.resume()) step.setTimer('collect', this.#options.collectPauseMs);
    if (replica.tombstoneCount === 0) return;
    let stableSerial = replica.lastSerial;
    const awaited = view.active === null ? members.graced() : [];
    // mutation point: tombstones-wait-for-members
    for (const member of awaited) stableSerial = Math.min(stableSerial, stableSerialOf(member));
    const { collectEveryMs, collectMax, collectPauseMs } = this.#options;
    const halves = Math.floor((2 * step.wallMs) / collectEveryMs);
    const isFirstHalf = halves % 2 === 0;
    if (!isFirstHalf && halves !== this.#halves) this.#knownSerial = stableSerial;
    this.#halves = halves;
    if (!isFirstHalf) return;
    const tombstones = replica.collect(
      Math.min(stableSerial, this.#knownSerial),
      this.#beforeMs(halves),
      collectMax,
    );
    if (tombstones > 0) step.emit({ type: 'collected', tombstones });
    if (tombstones >= collectMax) step.setTimer('collect', collectPauseMs);
  }

  /** The absent members that tombstones wait for. */
  awaited(absent: readonly { readonly id: NodeId }[]): readonly NodeId[] {
    const graced = new Set(this.#modules.members.graced());
    return absent.map(({ id }) => id).filter((id) => graced.has(id));
  }

  /** Deletes alone may not help, so the advice names the members that tombstones wait for. */
  howToFreeSpace(absent: readonly { readonly id: NodeId }[]): string {
    const { replica, members, stableSerialOf, view } = this.#modules;
    const away = this.awaited(absent);
    const named = (ids: readonly NodeId[]): string => ids.slice(0, NAMED_MAX).join(' ');
    const advice = `Delete keys to make room. Their tombstones (now ${replica.tombstoneCount}) take room`;
    if (away.length > 0)
      return (
        `${advice} while a member is away. Start ${named(away)}, ` +
        `or run \`aethel member forget ${named(away)}\` if it is gone for good.`
      );
    if (replica.tombstoneCount === 0) return 'Delete keys to make room.';
    if (view.active !== null) return `${advice} for ${this.#options.collectUnseenAfterMs / 60_000} minutes.`;
    const behind = [...members.graced()]
      .filter((id) => stableSerialOf(id) < replica.lastSerial)
      .sort((a, b) => stableSerialOf(a) - stableSerialOf(b));
    return behind.length === 0
      ? `${advice} for some seconds.`
      : `${advice} until this node is in sync with ${named(behind)}. If that lasts, run \`aethel doctor\` there.`;
  }

  /**
   * Tombstones with older stamps may go; ms since the epoch. Their age counts at the start of the round. Members tick
   * at different moments, so with the current time each would end the round with other tombstones.
   */
  #beforeMs(halves: number): number {
    const { view } = this.#modules;
    const { collectAfterMs, collectEveryMs, collectUnseenAfterMs, wholeMs, graceMs } = this.#options;
    const roundMs = (halves * collectEveryMs) / 2;
    if (view.active === null) return roundMs - collectAfterMs;
    return roundMs - (view.wholeMs >= wholeMs ? Math.min(collectUnseenAfterMs, graceMs) : graceMs);
  }
}
