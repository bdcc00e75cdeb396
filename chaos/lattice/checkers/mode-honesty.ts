/**
 * P3: the mode is honest. The faults in force determine what a node should report: P2P while it reaches any other node
 * over P2P, else HTTP while it reaches one over HTTP, else NONE. A node with a forced lung reports that lung while it
 * reaches a node over it, else NONE. The checker splits the run into spans with one expected mode, and demands:
 *
 * - within a span that is long enough, the node comes to report the expected mode, and then keeps it;
 * - it does not report another mode for long, even if it corrects itself before the span ends;
 * - at no time does a node report a lung on which it counts no live peer itself.
 */
import type { SyncMode } from '../../../node/protocol/events.ts';
import type { HistoryLine, LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';
import { Stalls } from '../../checkers/stalls.ts';
import type { Late } from '../../checkers/stalls.ts';
import { FaultWindows, isAnythingUnproven, isBlurred, isReachable } from '../../checkers/windows.ts';
import type { FaultWindow } from '../../checkers/windows.ts';

export const modeHonesty: Checker = {
  name: 'mode-honesty',
  claim: say('claim.mode-honesty'),
  promises: ['P3'],
  begin: (nodes) => new ModeHonesty(nodes),
};

/**
 * Shorter spans are not judged: failover takes up to 1.5 s, and a lung that flickered may wait 5 s before it is used
 * again.
 */
const JUDGED_MS = 2_500;
const RETURN_JUDGED_MS = 10_000;
/** A cut does not begin or end on all nodes at once. */
const MARGIN_MS = 1_000;
/** How long a node may report a wrong mode without a break. Twice the times above, to leave room for slow machines. */
const WRONG_MS_MAX = 2 * JUDGED_MS;
const RETURN_WRONG_MS_MAX = 2 * RETURN_JUDGED_MS;

type Status = LineOf<'status'>;

class ModeHonesty implements Judge {
  readonly #nodes: readonly string[];
  readonly #windows = new FaultWindows();
  readonly #stalls = new Stalls();
  readonly #statuses: Status[] = [];
  readonly #silences: LineOf<'unreachable'>[] = [];
  readonly #forces: LineOf<'force'>[] = [];
  #steadyAt: number | null = null;
  #endedAt = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    this.#windows.take(line);
    this.#stalls.take(line);
    this.#endedAt = Math.max(this.#endedAt, line.at);
    if (line.type === 'status') this.#statuses.push(line);
    if (line.type === 'unreachable') this.#silences.push(line);
    if (line.type === 'force') this.#forces.push(line);
    if (line.type === 'mark' && line.mark === 'steady') this.#steadyAt ??= line.at;
  }

  verdict(): Finding {
    if (this.#steadyAt === null) return unknown(say('checked.never-steady'));
    const silent = this.#nodes.filter((node) => !this.#statuses.some((status) => status.node === node));
    if (silent.length > 0) return unknown(say('mode-honesty.silent', { nodes: silent.join(', ') }));
    const tellings = this.#nodes.flatMap((node) =>
      this.#spansOf(node).map((span) => ({ span, ...this.#judge(node, span) })),
    );
    const judgedSpans = tellings.filter(({ isJudged }) => isJudged);
    const changed = judgedSpans.filter(({ span }) => span.mode !== 'P2P').length;
    const firm = this.#statuses.flatMap(contradictions);
    const lates = tellings.flatMap((telling) => telling.lates);
    if (firm.length + lates.length === 0 && !judgedSpans.some(({ span }) => this.#isTried(span)))
      return unknown(say('mode-honesty.untried'));
    return this.#stalls.judge(
      firm,
      lates,
      say('mode-honesty.judged', {
        changes: this.#statuses.length,
        periods: judgedSpans.length,
        other: changed,
      }),
    );
  }

  /** A fault or a forced mode was active that a dishonest node might have misreported. */
  #isTried({ from, to }: Span): boolean {
    return (
      this.#forces.some(({ at }) => at >= from && at <= to) ||
      this.#windows.all.some(({ begunAt, liftedAt }) => begunAt < to && liftedAt > from)
    );
  }

  /** Spans in which the expected mode of this node does not change. */
  #spansOf(node: string): readonly Span[] {
    const windows = this.#windows.all;
    const steadyAt = this.#steadyAt ?? 0;
    const changes = [
      ...windows.flatMap(({ begunAt, completeAt, liftingAt, liftedAt, goneAt }) => [
        begunAt,
        completeAt,
        liftingAt,
        liftedAt,
        goneAt,
      ]),
      ...this.#forces.filter((force) => force.node === node).map(({ at }) => at),
    ];
    const times = [...new Set([steadyAt, ...changes, this.#endedAt])]
      .filter((at) => at >= steadyAt && at <= this.#endedAt)
      .toSorted((a, b) => a - b);
    const spans: Span[] = [];
    times.slice(0, -1).forEach((from, i) => {
      const to = times[i + 1] ?? from;
      const mode = this.#expected(windows, node, from, to);
      const last = spans.at(-1);
      if (last?.mode === mode) spans[spans.length - 1] = { ...last, to };
      else spans.push({ from, to, mode });
    });
    return spans;
  }

  #expected(windows: readonly FaultWindow[], node: string, from: number, to: number): SyncMode | null {
    const middle = (from + to) / 2;
    if (isAnythingUnproven(windows, middle) || isBlurred(windows, node, middle, middle)) return null;
    const others = this.#nodes.filter((other) => other !== node);
    const reaches = (lung: 'p2p' | 'http'): boolean | null => {
      const answers = others.map((other) => isReachable(windows, node, other, lung, middle));
      return answers.includes(true) ? true : answers.includes(null) ? null : false;
    };
    const forced = this.#forces.findLast((force) => force.node === node && force.at <= middle)?.mode ?? null;
    if (forced !== null) {
      const isReached = reaches(forced === 'P2P' ? 'p2p' : 'http');
      return isReached === null ? null : isReached ? forced : 'NONE';
    }
    const [p2p, http] = [reaches('p2p'), reaches('http')];
    if (p2p === true) return 'P2P';
    if (p2p === null || http === null) return null;
    return http ? 'HTTP' : 'NONE';
  }

  #judge(
    node: string,
    { from, to, mode }: Span,
  ): { readonly isJudged: boolean; readonly lates: readonly Late[] } {
    if (mode === null || to - from < JUDGED_MS) return { isJudged: false, lates: [] };
    const own = this.#statuses.filter((status) => status.node === node).toSorted((a, b) => a.at - b.at);
    const before = own.findLast((status) => status.at <= from);
    const during = own.filter((status) => status.at > from && status.at <= to);
    // P2P may flicker while it comes back, so a span that begins with its return gets more time to settle.
    const isReturning = mode === 'P2P' && before?.mode !== mode;
    const settledMs = isReturning ? RETURN_JUDGED_MS : MARGIN_MS;
    const lates: Late[] = [];
    let hasSaid = before?.mode === mode;
    for (const status of during) {
      if (status.mode === mode) hasSaid = true;
      else if (hasSaid && status.at > from + settledMs && status.at < to - MARGIN_MS)
        lates.push({
          violation: {
            what: say('mode-honesty.moment', { node, said: status.mode, at: Math.round(status.at), mode }),
            at: status.at,
            node,
          },
          from: status.at - JUDGED_MS,
          to: status.at,
          limitMs: JUDGED_MS,
        });
    }
    const last = during.at(-1) ?? before;
    const settled = during.findLast((status) => status.at < to - MARGIN_MS) ?? before;
    const isJudged = to - from >= (isReturning ? RETURN_JUDGED_MS : JUDGED_MS);
    if (isJudged && settled?.mode !== mode && last?.mode !== mode) {
      const said = last?.mode ?? say('mode-honesty.no-mode');
      const what = say('mode-honesty.period', { node, said, ms: Math.round(to - from), mode });
      lates.push({ violation: { what, at: from, node }, from, to, limitMs: JUDGED_MS });
    }
    return { isJudged, lates: lates.length > 0 ? lates : this.#longWrong(node, own, from, to, mode) };
  }

  /** The periods between `from` and `to` in which the node answered with another mode than `mode` for too long. */
  #longWrong(
    node: string,
    own: readonly Status[],
    from: number,
    to: number,
    mode: SyncMode,
  ): readonly Late[] {
    const lines = [...own, ...this.#silences.filter((line) => line.node === node)].toSorted(
      (a, b) => a.at - b.at,
    );
    const isWrong = (line: HistoryLine | undefined): line is Status =>
      line?.type === 'status' && line.mode !== mode;
    const turns = lines.filter((line, i) => isWrong(line) !== isWrong(lines[i - 1]));
    return turns.flatMap((line, i) => {
      const start = Math.max(from, line.at);
      const end = Math.min(to, turns[i + 1]?.at ?? to);
      if (!isWrong(line) || end - start <= (mode === 'P2P' ? RETURN_WRONG_MS_MAX : WRONG_MS_MAX)) return [];
      const said = own.findLast(({ at }) => at < end)?.mode ?? line.mode;
      const what = say('mode-honesty.period', { node, said, ms: Math.round(end - start), mode });
      return [{ violation: { what, at: start, node }, from: start, to: end, limitMs: JUDGED_MS }];
    });
  }
}

interface Span {
  readonly from: number;
  readonly to: number;
  /** null: unknown */
  readonly mode: SyncMode | null;
}

function contradictions({ at, node, mode, p2pUp, httpUp }: Status): readonly Violation[] {
  const isContradiction = (mode === 'P2P' && p2pUp === 0) || (mode === 'HTTP' && httpUp === 0);
  if (!isContradiction) return [];
  return [{ what: say('mode-honesty.no-peer', { node, mode, at: Math.round(at) }), at, node }];
}
