/**
 * P3: the mode is honest. The faults in force determine what a node should report (../../reachability.ts). The checker
 * splits the run into spans with one expected mode, and demands:
 *
 * - a node never reports other modes for longer than the limit of a change;
 * - it keeps the expected mode once it has it, unless the machine has just stalled. A real node may lose it once in a
 *   span without that, because the lab does not see the stalls of a disk or a hypervisor;
 * - at no time does a node report a lung on which it counts no live peer itself;
 * - it gives up no peer on HTTP that no fault has touched, apart from stalls and once in a run. The other direction or
 *   a third node would hide a broken link from every other checker.
 */
import { createFinding, LAB_EVENTS, requireCoverage, createUnknownFinding } from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op, InferOp, Violation } from 'aethel-chaos/plugin';
import type { SyncMode } from '../../../node/protocol/events.ts';
import { BUDGETS_MS } from '../../budgets.ts';
import { Reachability } from '../../reachability.ts';
import type { ConnectivityPeriod } from '../../reachability.ts';
import { UnstarvedClock } from '../../unstarved-clock.ts';
import { LATTICE_EVENTS } from '../../observations.ts';

export const modeHonesty: Checker = {
  name: 'mode-honesty',
  category: 'timing',
  claim: 'sync_mode names the lung that carries data',
  promises: ['P3'],
  begin: (nodes) => new ModeHonesty(nodes),
};

/** So much starved time within so long before a wrong mode explains it: heartbeats were late. A guess. */
const STALL = { starvedMs: 250, withinMs: 3_000 };

/** For so long a fault may still make a node give up a peer. On sound nodes, the longest seen was below 10 s. */
const AFTERMATH_MS = 10_000;
/** While gossip works, two nodes take turns to poll, every 9 to 11 s. A fault may have cost them one turn. */
const REGAIN_MS = 22_000;

interface Span {
  readonly node: string;
  readonly from: number;
  readonly to: number;
  readonly mode: SyncMode;
}

/** A time in which a node gave one answer. */
type Report = Span;

class ModeHonesty implements CheckerState {
  readonly #nodes: readonly string[];
  readonly #reachability: Reachability;
  readonly #clock = new UnstarvedClock();
  readonly #answers: Op[] = [];
  #steadyAt: number | null = null;
  #endedAt = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.#reachability = new Reachability(nodes);
  }

  add(op: Op): void {
    this.#reachability.add(op);
    this.#clock.add(op);
    this.#endedAt = Math.max(this.#endedAt, op.time);
    if (LATTICE_EVENTS.status.is(op) || LATTICE_EVENTS.unreachable.is(op)) this.#answers.push(op);
    if (LAB_EVENTS.mark.is(op) && op.value === 'steady') this.#steadyAt ??= op.time;
  }

  evaluate(): Finding {
    if (this.#steadyAt === null) return createUnknownFinding('the cluster never reached a steady state');
    const periods = this.#reachability.listPeriods(this.#steadyAt, this.#endedAt);
    const reports = new Map(this.#nodes.map((node) => [node, this.#reportsOf(node)]));
    const spans = this.#nodes
      .flatMap((node) => spansOf(node, periods))
      .map((span) => ({ span, during: within(span, reports.get(span.node) ?? []) }));
    const statuses = this.#answers.filter(LATTICE_EVENTS.status.is);
    const violations = [
      ...statuses.flatMap(contradictions),
      ...spans.flatMap(({ span, during }) => this.#judge(span, during)),
      ...this.#falseAlarms(statuses, periods).slice(this.#reachability.isSimulated ? 0 : 1),
    ];
    const confirmed = spans.filter(({ span, during }) => during.some(({ mode }) => mode === span.mode));
    const other = confirmed.filter(({ span }) => span.mode !== 'P2P').length;
    const hadToChange = spans.some(
      ({ span }) => span.mode !== 'P2P' && span.to - span.from >= BUDGETS_MS.failover,
    );
    const silent = this.#nodes.filter((node) => reports.get(node)?.length === 0);
    const finding = requireCoverage(
      createFinding(
        violations,
        `${statuses.length} status changes, ${confirmed.length} periods judged, ${other} of them outside P2P`,
      ),
      [silent.length === 0, `${silent.join(', ')} never reported a mode`],
      [!hadToChange || other > 0, 'no node was seen to leave P2P when it had to'],
    );
    return this.#clock.annotateFinding(finding);
  }

  #falseAlarms(
    statuses: readonly InferOp<typeof LATTICE_EVENTS.status>[],
    periods: readonly ConnectivityPeriod[],
  ): readonly Violation[] {
    // The nodes' own timeouts do not grow with a scenario's limits, so a starved peer really responds too late.
    const delayed = this.#clock.hasLongerLimits ? 'work' : 'timer';
    const before = new Map<string, { readonly httpUp: number; readonly hadAllAt: number }>();
    return statuses.flatMap(({ node, time: at, value: { httpUp } }) => {
      const last = before.get(node) ?? { httpUp: 0, hadAllAt: -Infinity };
      const hadAllAt = last.httpUp >= this.#nodes.length - 1 ? at : last.hadAllAt;
      before.set(node, { httpUp, hadAllAt });
      const isStalled = (): boolean =>
        this.#clock.computeStarvedMs(at - STALL.withinMs, at, delayed) >= STALL.starvedMs;
      if (httpUp >= last.httpUp || isStalled()) return [];
      // A node cannot give up a peer that it has not regained since an earlier fault.
      const since = Math.max(at - REGAIN_MS, hadAllAt - AFTERMATH_MS);
      const recent = periods.filter(({ from, to }) => to > since && from <= at);
      const untouched = this.#nodes.filter(
        (peer) =>
          peer !== node &&
          recent.every((one) => one.findExpectedMode(node) && one.isReachable(node, peer, 'http')),
      ).length;
      if (recent.length === 0 || httpUp >= untouched) return [];
      return {
        what: `${node} counted ${httpUp} peers on HTTP, although it could reach ${untouched}`,
        at,
        node,
      };
    });
  }

  #reportsOf(node: string): readonly Report[] {
    const own = this.#answers.filter((op) => op.node === node).toSorted((a, b) => a.time - b.time);
    return own.flatMap((op, i) =>
      LATTICE_EVENTS.status.is(op)
        ? { node, from: op.time, to: own[i + 1]?.time ?? this.#endedAt, mode: op.value.mode }
        : [],
    );
  }

  #judge({ node, from, mode }: Span, reports: readonly Report[]): readonly Violation[] {
    const wrong = wrongTimes(reports, mode);
    const isLate = (one: Report, what: 'work' | 'timer'): boolean =>
      this.#clock.exceedsLimit(
        one.from,
        one.to,
        this.#reachability.computeModeLimitMs(node, mode, one.from),
        what,
      );
    // A node needs no work to leave P2P, only the timeout of its failure detector.
    const stale = reports.filter((one) => one.mode === 'P2P' && mode !== 'P2P');
    const late = stale.find((one) => isLate(one, 'timer')) ?? wrong.find((one) => isLate(one, 'work'));
    if (late !== undefined) {
      const what = `${node} reported ${late.mode} for ${Math.round(late.to - late.from)} ms`;
      return [{ what: `${what}, while ${mode} carried the data`, at: late.from, node }];
    }
    // The fault before this span may still change the mode.
    const settledAt = Math.max(
      from + this.#reachability.computeLimitMs(BUDGETS_MS.failover),
      reports.find((one) => one.mode === mode)?.from ?? Infinity,
    );
    const relapse = wrong
      .filter((one) => one.from > settledAt)
      .filter((one) => this.#clock.computeStarvedMs(one.from - STALL.withinMs, one.from) < STALL.starvedMs)
      .at(this.#reachability.isSimulated ? 0 : 1);
    if (relapse === undefined) return [];
    const at = Math.round(relapse.from);
    return [
      { what: `${node} reported ${relapse.mode} at ${at} ms, while ${mode} carried the data`, at, node },
    ];
  }
}

/** Joins the reports of other modes that follow each other. */
function wrongTimes(reports: readonly Report[], mode: SyncMode): readonly Report[] {
  const times: Report[] = [];
  for (const report of reports.filter((one) => one.mode !== mode)) {
    const last = times.at(-1);
    if (last?.to === report.from) times[times.length - 1] = { ...report, from: last.from };
    else times.push(report);
  }
  return times;
}

function spansOf(node: string, periods: readonly ConnectivityPeriod[]): readonly Span[] {
  const spans: Span[] = [];
  for (const period of periods) {
    const [mode, last] = [period.findExpectedMode(node), spans.at(-1)];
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

function contradictions({
  time: at,
  node,
  value,
}: InferOp<typeof LATTICE_EVENTS.status>): readonly Violation[] {
  const { mode, p2pUp, httpUp } = value;
  const isContradiction = (mode === 'P2P' && p2pUp === 0) || (mode === 'HTTP' && httpUp === 0);
  if (!isContradiction) return [];
  return [{ what: `${node} reported ${mode} at ${Math.round(at)} ms, but had no ${mode} peer`, at, node }];
}
