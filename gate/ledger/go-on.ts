/** The ledger's promise of liveness. When a site must pay follows from the faults in force. */
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, Finding, Violation } from 'aethel-chaos/plugin';
import { Reachability } from '../reachability.ts';
import { UnstarvedClock } from '../unstarved-clock.ts';
import { isRefillingStore } from '../fault-windows.ts';
import { areApart, type Placed } from './layout.ts';
import { partsOf } from './ops.ts';
import { type Pause, Pauses } from './pauses.ts';
import { about, Payments } from './payments.ts';

export const paymentsGoOn: Checker = {
  name: 'payments-go-on',
  claim: 'a site settles payments while one of its processes reaches a quorum, and none stays pending',
  begin: (_nodes, share) => {
    const seen = { payments: share(Payments), pauses: share(Pauses), reachability: share(Reachability) };
    const clock = share(UnstarvedClock);
    return { add: () => undefined, evaluate: () => clock.annotateFinding(judge(seen, clock)) };
  },
};

interface Seen {
  readonly payments: Payments;
  readonly pauses: Pauses;
  readonly reachability: Reachability;
}

/** How long a site may keep a payer waiting: three times the aim of 1 s, as for the nodes' budgets. */
const DELAY_LIMIT_MS = 3_000;
/** A pause includes the interval of the payers. A shorter interval counts as this long. */
const PAY_INTERVAL_MS_MIN = 1_000;
/** A site that had no quorum gets this long: its nodes catch up, and its old connections time out. */
const AFTERMATH_MS = 5_000;

function judge(seen: Seen, clock: UnstarvedClock): Finding {
  const { payments, pauses, reachability } = seen;
  const { layout, finalReports, stops, counts } = payments;
  const violations: Violation[] = [...payments.unserved, ...wrongRejections(payments)];
  for (const { process: node, status, at } of finalReports)
    if (status !== 'serving') violations.push({ what: `the process ends as ${status}`, at, node });
  const failedAt = [
    ...reachability.faults.all.map(({ completeAt }) => completeAt),
    ...stops.flatMap((op) => (op.value.state === 'started' ? [] : op.time)),
  ];
  const borne = new Set<number>();
  const pauseLimitMs = DELAY_LIMIT_MS + Math.max(PAY_INTERVAL_MS_MIN, payments.payEveryMs);
  let pauseMs = 0;
  for (const site of Object.keys(layout?.witnesses ?? {}))
    for (const span of ableSpans(site, seen)) {
      for (const at of failedAt) if (span.from <= at && at < span.to) borne.add(at);
      for (const { from, to } of pauses.within(site, span.from, span.to)) {
        const ms = Math.round(to - from);
        pauseMs = Math.max(pauseMs, ms);
        if (clock.exceedsLimit(from, to, pauseLimitMs))
          violations.push({
            what: `${site} had a quorum, and settled nothing for ${ms} ms`,
            at: from,
            node: `ledger-${site}`,
          });
      }
    }
  return requireCoverage(
    createFinding(violations, `${borne.size} failures left a site its quorum; longest pause: ${pauseMs} ms`, {
      failures: borne.size,
      pauseMs,
    }),
    [borne.size > 0, 'no failure left a site its quorum'],
    [counts.wholeBalances > 0, 'no whole balance was spent in the end'],
  );
}

/** The times in which the site must pay. */
function ableSpans(site: string, { payments, reachability }: Seen): readonly Pause[] {
  const { layout, startedAt, sentUntil } = payments;
  const witnesses = layout?.witnesses[site] ?? [];
  const processes = (layout?.processes ?? [])
    .filter((one) => one.site === site)
    .map((one) => ({ ...one, away: absences(one, payments) }));
  const changes = [
    ...reachability.listPeriods(startedAt, sentUntil).map(({ from }) => from),
    ...reachability.faults.all.map(({ recoveredAt }) => recoveredAt).filter((at) => at > startedAt),
    ...processes.flatMap(({ away }) => away.flatMap(({ from, to }) => [from, to])),
  ];
  const starts = changes.filter((at) => at < sentUntil).sort((a, b) => a - b);
  const unable = starts.flatMap((from, i) => {
    const to = starts[i + 1] ?? sentUntil;
    const at = (from + to) / 2;
    const situation = reachability.computeSnapshot(at);
    // A witness that has lost records has no vote until it has been restored or replaced.
    const voters = witnesses.filter((witness) => !isRefillingStore(reachability.faults.all, witness, at));
    const isAble = processes.some(({ home, away }) => {
      const near = voters.filter((one) => !areApart(reachability.faults.all, home, one, at));
      const isQuorum = (one: string): boolean =>
        1 + situation.listExpectedReaders(one).filter((other) => near.includes(other)).length >
        witnesses.length / 2;
      return !away.some((one) => one.from <= at && at < one.to) && near.some(isQuorum);
    });
    return isAble ? [] : { from, to: to + AFTERMATH_MS };
  });
  const spans = [...unable, { from: sentUntil, to: 0 }].map(({ from: to }, i) => ({
    from: unable[i - 1]?.to ?? startedAt,
    to,
  }));
  return spans.filter(({ from, to }) => from < to);
}

/** From each stop of a process until it next reports that it serves. */
function absences({ name }: Placed, { stops, reports }: Payments): readonly Pause[] {
  const own = stops.filter(({ value }) => value.name === name);
  return own.flatMap(({ value, time: from }, i) => {
    const startedAt = own[i + 1]?.time ?? Infinity;
    const back = reports.find(
      ({ process, status, at }) => process === name && status === 'serving' && at > startedAt,
    );
    return value.state === 'started' ? [] : { from, to: back?.at ?? Infinity };
  });
}

/** Rejections of a payer whose first share at any site covers all that it ever tried to pay. */
function wrongRejections({ issued, layout, decided }: Payments): readonly Violation[] {
  const sites = Object.keys(layout?.witnesses ?? {}).length;
  const left = new Map(Array.from(issued, ([account, amount]) => [account, amount / sites]));
  // Whole balances are spent after all other payments have their outcome.
  const earlier = decided.filter(({ purpose }) => purpose !== 'whole-balance');
  for (const { from, amount } of earlier) left.set(from, (left.get(from) ?? 0) - amount);
  return earlier
    .filter(({ outcome, from }) => outcome.includes('funds') && (left.get(from) ?? 0) >= 0)
    .map((one) => about(one, `was rejected, although ${partsOf(one.id).site} had the money`));
}
