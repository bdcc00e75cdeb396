/**
 * P3: the mode is honest. The faults in force determine what a node should report (../../reachability.ts). The checker
 * splits the run into spans with one expected mode, and demands:
 *
 * - within a span, the node reports other modes for no longer than the limit of a change, all in all;
 * - a simulated node keeps the expected mode once it has it. A real one may lose its peers on a busy machine;
 * - at no time does a node report a lung on which it counts no live peer itself.
 */
import type { SyncMode } from '../../../../node/protocol/events.ts';
import { judged, LAB, sometimes, unknown } from '../../../plugin.ts';
import type { Checker, Checking, Finding, Op, OpOf, Violation } from '../../../plugin.ts';
import { BUDGETS_MS } from '../../budgets.ts';
import { Reachability } from '../../reachability.ts';
import type { Period } from '../../reachability.ts';
import { OBSERVED } from '../../observations.ts';

export const modeHonesty: Checker = {
  name: 'mode-honesty',
  claim: 'sync_mode names the lung that carries data',
  promises: ['P3'],
  begin: (nodes) => new ModeHonesty(nodes),
};

interface Span {
  readonly node: string;
  readonly from: number;
  readonly to: number;
  readonly mode: SyncMode;
}

/** A time in which a node gave one answer. */
type Report = Span;

class ModeHonesty implements Checking {
  readonly #nodes: readonly string[];
  readonly #reachability: Reachability;
  readonly #answers: Op[] = [];
  #steadyAt: number | null = null;
  #endedAt = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.#reachability = new Reachability(nodes);
  }

  add(op: Op): void {
    this.#reachability.add(op);
    this.#endedAt = Math.max(this.#endedAt, op.time);
    if (OBSERVED.status.is(op) || OBSERVED.unreachable.is(op)) this.#answers.push(op);
    if (LAB.mark.is(op) && op.value === 'steady') this.#steadyAt ??= op.time;
  }

  verdict(): Finding {
    if (this.#steadyAt === null) return unknown('the cluster never reached a steady state');
    const periods = this.#reachability.periods(this.#steadyAt, this.#endedAt);
    const reports = new Map(this.#nodes.map((node) => [node, this.#reportsOf(node)]));
    const spans = this.#nodes
      .flatMap((node) => spansOf(node, periods))
      .map((span) => ({ span, during: within(span, reports.get(span.node) ?? []) }));
    const statuses = this.#answers.filter(OBSERVED.status.is);
    const violations = [
      ...statuses.flatMap(contradictions),
      ...spans.flatMap(({ span, during }) => this.#judge(span, during)),
    ];
    const confirmed = spans.filter(({ span, during }) => during.some(({ mode }) => mode === span.mode));
    const other = confirmed.filter(({ span }) => span.mode !== 'P2P').length;
    const hadToChange = spans.some(
      ({ span }) => span.mode !== 'P2P' && span.to - span.from >= BUDGETS_MS.failover,
    );
    const silent = this.#nodes.filter((node) => reports.get(node)?.length === 0);
    return sometimes(
      judged(
        violations,
        `${statuses.length} status changes, ${confirmed.length} periods judged, ${other} of them outside P2P`,
      ),
      [silent.length === 0, `${silent.join(', ')} never reported a mode`],
      [!hadToChange || other > 0, 'no node was seen to leave P2P when it had to'],
    );
  }

  #reportsOf(node: string): readonly Report[] {
    const own = this.#answers.filter((op) => op.node === node).toSorted((a, b) => a.time - b.time);
    return own.flatMap((op, i) =>
      OBSERVED.status.is(op)
        ? { node, from: op.time, to: own[i + 1]?.time ?? this.#endedAt, mode: op.value.mode }
        : [],
    );
  }

  #judge({ node, from, mode }: Span, reports: readonly Report[]): readonly Violation[] {
    const wrong = reports.filter((report) => report.mode !== mode);
    const ms = Math.round(wrong.reduce((sum, report) => sum + report.to - report.from, 0));
    const last = wrong.at(-1);
    if (last === undefined) return [];
    if (ms > this.#reachability.modeLimitMs(mode))
      return [
        {
          what: `${node} reported ${last.mode} for ${ms} ms, while ${mode} carried the data`,
          at: from,
          node,
        },
      ];
    // The fault before this span may still change the mode.
    const settledAt = Math.max(
      from + BUDGETS_MS.failover,
      reports.find((one) => one.mode === mode)?.from ?? Infinity,
    );
    if (!this.#reachability.isSimulated || last.from <= settledAt) return [];
    const at = Math.round(last.from);
    return [{ what: `${node} reported ${last.mode} at ${at} ms, while ${mode} carried the data`, at, node }];
  }
}

function spansOf(node: string, periods: readonly Period[]): readonly Span[] {
  const spans: Span[] = [];
  for (const period of periods) {
    const [mode, last] = [period.modeOf(node), spans.at(-1)];
    if (last?.mode === mode && last.to === period.from) spans[spans.length - 1] = { ...last, to: period.to };
    else if (mode !== null) spans.push({ node, from: period.from, to: period.to, mode });
  }
  return spans;
}

function within({ from, to }: Span, reports: readonly Report[]): readonly Report[] {
  return reports
    .filter((report) => report.from < to && report.to > from)
    .map((report) => ({ ...report, from: Math.max(from, report.from), to: Math.min(to, report.to) }));
}

function contradictions({ time: at, node, value }: OpOf<typeof OBSERVED.status>): readonly Violation[] {
  const { mode, p2pUp, httpUp } = value;
  const isContradiction = (mode === 'P2P' && p2pUp === 0) || (mode === 'HTTP' && httpUp === 0);
  if (!isContradiction) return [];
  return [{ what: `${node} reported ${mode} at ${Math.round(at)} ms, but had no ${mode} peer`, at, node }];
}
