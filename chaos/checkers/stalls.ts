/**
 * Distinguishes slow nodes from an overloaded machine. The machine is overloaded if the lab's own timers fire late, if
 * some task waits for a processor nearly all the time, or if the disk delays the lab's writes as much as the nodes were
 * late. A limit missed in such a time leaves the verdict open.
 */
import type { HistoryLine, LineOf } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import type { Localized } from '../kernel/messages/message.ts';
import { judged, unknown } from './checker.ts';
import type { Finding, Violation } from './checker.ts';

/** When the lab's own timers are late by more than this share of a limit, a miss is blamed on the machine. */
const LAG_SHARE_MAX = 0.1;
const LAG_MS_MIN = 20;
/**
 * Share of the time in which some task waits for a processor; a lab and five nodes on two quiet cores stay far below.
 */
const STALLED_SHARE_MAX = 0.9;
/**
 * A flush this slow means that something else loads the disk. The reference machine mostly takes 0.4 ms, and 590 ms at
 * times.
 */
const HELD_MS_MIN = 100;
/** A lag line covers the second before it. */
const LINE_MS = 1_000;

/** Something that took longer than its limit. */
export interface Late {
  readonly violation: Violation;
  readonly from: number;
  readonly to: number;
  readonly limitMs: number;
}

export class Stalls {
  readonly #lags: LineOf<'lag'>[] = [];

  take(line: HistoryLine): void {
    if (line.type === 'lag') this.#lags.push(line);
  }

  /** Missed limits fail unless the machine was overloaded. @param firm violations that fail regardless of load */
  judge(
    firm: readonly Violation[],
    lates: readonly Late[],
    detail: Localized,
    numbers: Readonly<Record<string, number>> = {},
  ): Finding {
    const excused = lates.filter((late) => this.#excuses(late));
    const own = lates.filter((late) => !excused.includes(late)).map(({ violation }) => violation);
    if (firm.length + own.length > 0 || excused.length === 0)
      return judged([...firm, ...own], detail, numbers);
    const reason = say('checked.too-busy', {
      detail,
      count: excused.length,
      lagMs: this.lagMsMax,
      heldMs: this.#heldMsMax,
    });
    const finding = judged(
      excused.map(({ violation }) => violation),
      detail,
      numbers,
    );
    return { ...finding, ...unknown(reason), violations: finding.violations };
  }

  get lagMsMax(): number {
    return Math.max(0, ...this.#lags.map(({ loopMs }) => loopMs));
  }

  get #heldMsMax(): number {
    return Math.max(0, ...this.#lags.map(({ flushMs }) => flushMs ?? 0));
  }

  #excuses({ from, to, limitMs }: Late): boolean {
    const lags = this.#lags.filter((lag) => lag.at >= from && lag.at <= to + LINE_MS);
    if (lags.some(({ loopMs }) => loopMs > Math.max(LAG_MS_MIN, LAG_SHARE_MAX * limitMs))) return true;
    const heldMs = Math.max(0, ...lags.map(({ flushMs }) => flushMs ?? 0));
    if (heldMs >= Math.max(HELD_MS_MIN, to - from - limitMs)) return true;
    const stalledMs = lags.reduce((sum, lag) => sum + (lag.stalledMs ?? 0), 0);
    return lags.length > 0 && stalledMs > STALLED_SHARE_MAX * LINE_MS * lags.length;
  }
}
