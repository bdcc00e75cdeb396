/**
 * May this node stamp writes? Its clock must agree with its peers' (`judgeClock`), and its stamps must not be far ahead
 * of its clock.
 *
 * Stamps are ahead if clocks once ran ahead and were then corrected. The node does not refuse writes until the clock
 * catches up: new stamps follow the clock again. It rewrites its own records with such stamps, so that newcomers accept
 * them. It does so only after peers have confirmed the clock, and after a delay in which sessions can bring records
 * that replace them.
 *
 * In a tie, half of the known clocks are far ahead of ours. `judgeClock` then lets this node write, but our clock may
 * be the wrong one. So a tie confirms nothing: stamps that are ahead count as right, and no time-to-live is dated.
 *
 * A jump of the wall clock may be a mistake, a correction or the end of a sleep, and the node cannot tell which. So
 * reports from before a jump may confirm the clock, but never condemn it.
 */
import type { NodeId } from '../ids.ts';
import type { ClockReport } from '../read-view.ts';
import { isTooFarAhead } from '../state/clock.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { CLOCK_JUMP_MS, JUMP_BACKLOG_MS, type UpkeepOptions } from './options.ts';

export interface OwnClockModules {
  readonly step: Step;
  readonly replica: Replica;
  /** other members were met, though they may be silent */
  readonly hasMembers: () => boolean;
  /** its clock counts in the verdict on ours */
  readonly mayJudge: (id: NodeId) => boolean;
  /** this node takes no more writes */
  readonly isRetired: () => boolean;
}

/** Compares this node's clock with those of its peers, and repairs stamps from the future. */
export class OwnClock {
  readonly #modules: OwnClockModules;
  readonly #options: UpkeepOptions;
  readonly #aheadMaxMs: number;
  /** Each peer's wall clock minus our monotonic one, and when it was reported, ms monotonic. */
  readonly #peers = new Map<NodeId, { readonly leadMs: number; readonly at: number }>();
  #verdict: ClockVerdict = { isSane: true, offsetMs: 0 };
  /** our wall clock minus our monotonic one since the last jump, and when that was last seen; null: never */
  #own: { readonly leadMs: number; readonly at: number } | null = null;
  /** reports that arrived earlier may have been sent before the last jump, ms monotonic */
  #currentFrom = -Infinity;
  /** the last median of the clocks minus our monotonic one; null: there was none since the start */
  #agreedLeadMs: number | null = null;
  /** since when stamps have been ahead of a clock that no peer confirms, ms monotonic */
  #leadSince: number | null = null;
  /** when own records with stamps from the future are rewritten, ms monotonic; null: there are none */
  #restampAt: number | null = null;
  #isTied = false;

  /** @param aheadMaxMs a stamp further ahead of a clock is refused */
  constructor(modules: OwnClockModules, options: UpkeepOptions, aheadMaxMs: number) {
    this.#modules = modules;
    this.#options = options;
    this.#aheadMaxMs = aheadMaxMs;
  }

  forget(id: NodeId): void {
    this.#peers.delete(id);
  }

  /** A peer reported its clock. */
  onReport(id: NodeId, wallMs: number): void {
    const { now } = this.#modules.step;
    this.#detectJump();
    this.#peers.set(id, { leadMs: wallMs - now, at: now });
  }

  /** Whether this peer would take the record, going by its clock; true if it never reported its clock. */
  isTakenBy(id: NodeId, { stamp }: SignedRecord): boolean {
    const clock = this.#peers.get(id);
    const peerMs = clock === undefined ? Infinity : clock.leadMs + this.#modules.step.now;
    return !isTooFarAhead(stamp, peerMs, this.#aheadMaxMs);
  }

  /** Whether this peer's clock agrees with ours; null: it never reported its clock. */
  isSharedBy(id: NodeId): boolean | null {
    const clock = this.#peers.get(id);
    const { now, wallMs } = this.#modules.step;
    return clock === undefined ? null : Math.abs(clock.leadMs + now - wallMs) <= this.#aheadMaxMs;
  }

  report(): ClockReport {
    const leadMs = this.#stampLeadMs();
    if (!this.#verdict.isSane || leadMs <= this.#aheadMaxMs) return { ...this.#verdict, against: 'peers' };
    return { isSane: false, offsetMs: -leadMs, against: 'stamps' };
  }

  /** @returns own records that were rewritten, to be spread as writes */
  judge(): readonly SignedRecord[] {
    const { step, hasMembers, mayJudge } = this.#modules;
    this.#detectJump();
    const [offsets, current]: [number[], number[]] = [[], []];
    for (const [id, { leadMs, at }] of this.#peers) {
      if (step.now - at >= this.#options.clockFreshMs) continue;
      // mutation point: clock-votes
      if (!mayJudge(id)) continue;
      offsets.push(leadMs + step.now - step.wallMs);
      if (at >= this.#currentFrom) current.push(leadMs + step.now - step.wallMs);
    }
    const isConfirmed = judgeClock(offsets, this.#aheadMaxMs).isSane;
    const votes = isConfirmed ? offsets : current;
    const clocksAhead = votes.filter((offsetMs) => offsetMs > this.#aheadMaxMs).length;
    this.#isTied = 2 * clocksAhead === votes.length + 1;

    // While no peer reports its clock, the last verdict stands.
    if (votes.length === 0 && hasMembers()) return this.#follow(false);
    this.#setVerdict(judgeClock(votes, this.#aheadMaxMs));
    this.#agreedLeadMs = step.wallMs - this.#verdict.offsetMs - step.now;
    return this.#follow(isConfirmed);
  }

  /** Whether exactly half of the known clocks, ours included, are far ahead of ours. */
  get isTied(): boolean {
    return this.#isTied;
  }

  /**
   * The median of all clocks, ms since the epoch. While no peer reports its clock, the last median advances with the
   * monotonic clock, so a jump of our wall clock has no effect.
   *
   * @returns null: there are members, but none has reported its clock since the start
   */
  agreedMs(): number | null {
    return this.#agreedLeadMs === null ? null : this.#agreedLeadMs + this.#modules.step.now;
  }

  /** Judges again before a write if our clock may have been set since the last tick. */
  judgeIfSet(): readonly SignedRecord[] {
    return this.#isTied || this.#stampLeadMs() > this.#aheadMaxMs ? this.judge() : [];
  }

  /** A long pause counts as a jump too: the monotonic clock goes on while a process is frozen. */
  #detectJump(): void {
    const { now, wallMs } = this.#modules.step;
    const { leadMs, at } = this.#own ?? { leadMs: wallMs - now, at: now };
    const hasJumped =
      Math.abs(wallMs - now - leadMs) > CLOCK_JUMP_MS || now - at > this.#options.clockFreshMs;
    this.#own = { leadMs: hasJumped ? wallMs - now : leadMs, at: now };
    if (!hasJumped) return;
    this.#currentFrom = now + JUMP_BACKLOG_MS;
    this.#setVerdict({ isSane: true, offsetMs: 0 });
  }

  #setVerdict(verdict: ClockVerdict): void {
    if (verdict.isSane !== this.#verdict.isSane) this.#modules.step.emit({ type: 'clock', ...verdict });
    this.#verdict = verdict;
  }

  /** Brings stamps back in line with the clock, see above. @param isProven peers confirm the clock */
  #follow(isProven: boolean): readonly SignedRecord[] {
    const { step, replica, isRetired } = this.#modules;
    const { unprovenMs, restampAfterMs, restampMax } = this.#options;
    if (!this.#verdict.isSane || this.#isTied || isRetired()) return [];
    const leadMs = this.#stampLeadMs();
    if (leadMs <= this.#aheadMaxMs) this.#leadSince = null;
    else if (isProven || step.now - (this.#leadSince ??= step.now) >= unprovenMs) {
      const own = replica.resetClock(step.wallMs);
      step.emit({ type: 'stamps', leadMs, own });
      this.#leadSince = null;
      if (own > 0) this.#restampAt = step.now + restampAfterMs;
    }
    if (this.#restampAt === null || !isProven || step.now < this.#restampAt) return [];
    const anew = replica.restamp(step.wallMs, restampMax);
    if (anew.length === 0) this.#restampAt = null;
    return anew;
  }

  /** How far our stamps are ahead of our clock. */
  #stampLeadMs(): number {
    return this.#modules.replica.clockMs - this.#modules.step.wallMs;
  }
}

/** For a client: why a node refuses a time-to-live in a tie. */
export const TIED_CLOCKS =
  "half of the members' clocks are ahead of this node's, so a time-to-live could end too early";

/** For an operator: what is wrong with the clock. */
export function describeClock({ offsetMs, against }: ClockReport): string {
  const seconds = Math.round(Math.abs(offsetMs) / 1_000);
  const direction = offsetMs < 0 ? 'behind' : 'ahead of';
  return against === 'peers'
    ? `this node's clock is ${seconds} s ${direction} its peers'`
    : `this node's clock is ${seconds} s behind the stamps of its records, and the members have not confirmed it`;
}

/**
 * Judges our clock against the peers that reported theirs lately. The median of all clocks, ours included, counts as
 * the true time. Of two middle values the lower one counts, so that the node that is ahead is at fault: a fast clock
 * can win every write of a key, a slow one cannot.
 *
 * @see Lamport, Melliar-Smith 1985: with fewer than half of the clocks bad the median is between good ones
 */
export interface ClockVerdict {
  readonly isSane: boolean;
  /** ours minus the median, ms */
  readonly offsetMs: number;
}

/**
 * @param peerOffsetsMs each peer's clock minus ours
 * @param limitMs a clock further from the median than this is bad
 */
export function judgeClock(peerOffsetsMs: readonly number[], limitMs: number): ClockVerdict {
  const clocks = [0, ...peerOffsetsMs].toSorted((a, b) => a - b);
  const median = clocks[Math.floor((clocks.length - 1) / 2)] ?? 0;
  return { isSane: Math.abs(median) <= limitMs, offsetMs: median === 0 ? 0 : -median };
}
