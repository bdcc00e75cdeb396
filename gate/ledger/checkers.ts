/**
 * Judges the ledger by what its clients were told, by the balances that its processes report, and by the outcomes that
 * it has on record in the end. It shares no code with the ledger. The checkers give a verdict at any time.
 */
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, Finding } from 'aethel-chaos/plugin';
import { paymentsGoOn } from './go-on.ts';
import { partsOf } from './ops.ts';
import { inTime } from './in-time.ts';
import { about, contentOf, Payments, summaryOf } from './payments.ts';

export const LEDGER_CHECKERS: readonly Checker[] = [
  checker('no-overdraft', 'no balance of the ledger is ever below zero', noOverdraft),
  checker('one-outcome', 'a transfer id has one outcome, at every process and time', oneOutcome),
  checker('money-kept', 'the ledger has each settled transfer exactly once, and no other money', moneyKept),
  checker('in-time', 'no payment is accepted after its deadline, and none expires before it', inTime),
  paymentsGoOn,
];

function checker(name: string, claim: string, judge: (payments: Payments) => Finding): Checker {
  return {
    name,
    claim,
    begin: (_nodes, share) => {
      const payments = share(Payments);
      return { add: () => undefined, evaluate: () => judge(payments) };
    },
  };
}

/** Also without the reports: a debit counts from its answer, and a credit already from its request. */
function noOverdraft({ issued, ids, decided, negative, reports }: Payments): Finding {
  const violations = [...negative];
  const balances = new Map(issued);
  const changes = [...ids.values()].flatMap(({ first, contents, decided: one }) => {
    // A payment whose outcome nobody has learnt may have been settled too.
    const credited = one === undefined ? [...contents.values()] : one.outcome === 'settled' ? [one] : [];
    const credits = credited.map((payment) => ({
      at: first.invokedAt,
      account: payment.to,
      by: payment.amount,
      payment,
    }));
    return one?.outcome === 'settled'
      ? [...credits, { at: one.endedAt, account: one.from, by: -one.amount, payment: one }]
      : credits;
  });
  for (const { account, by, payment } of changes.toSorted((a, b) => a.at - b.at || b.by - a.by)) {
    const amount = (balances.get(account) ?? 0) + by;
    balances.set(account, amount);
    if (amount < 0 && by < 0)
      violations.push(about(payment, `was settled, which leaves ${account} with ${amount} at most`));
  }
  const settled = decided.filter(({ outcome }) => outcome === 'settled').length;
  const rejected = decided.filter(({ outcome }) => outcome.includes('funds')).length;
  const detail = `${settled} settled and ${rejected} rejected transfers, ${reports.length} reports of balances`;
  return requireCoverage(
    createFinding(violations, detail, { settled, rejected, reports: reports.length }),
    [settled > 0 && reports.length > 0, 'no transfer was settled, or no balance was read'],
    [rejected > 0, 'no transfer was rejected for lack of funds'],
  );
}

function oneOutcome({ ids, contradictions, recorded, audit, counts }: Payments): Finding {
  const violations = [...contradictions];
  for (const { contents, decided, refused } of ids.values())
    for (const [content, answer] of refused)
      if (refused.size === contents.size || (decided !== undefined && contentOf(decided) === content))
        violations.push(about(answer, 'was refused as a reused id, although no other content had it'));
  for (const [id, all] of Map.groupBy(recorded, (one) => one.id))
    if (all.length > 1)
      violations.push({
        what: `${id} is on record ${all.length} times`,
        at: audit?.time ?? null,
        node: null,
      });
  const { repeated, reused, archived } = counts;
  const detail = `${ids.size} ids, ${repeated} repeats, ${archived} of forgotten ids, ${reused} with other content`;
  return requireCoverage(
    createFinding(violations, detail, { ids: ids.size, repeated, reused, archived }),
    [repeated > 0, 'no id was repeated'],
    [reused > 0, 'no id was sent with other content'],
  );
}

function moneyKept({
  issued,
  ids,
  decided,
  recorded,
  audit,
  finalReports,
  wrongSums,
  layout,
}: Payments): Finding {
  const violations = [...wrongSums];
  const inTheEnd = (what: string, node: string | null = null): unknown =>
    violations.push({ what, at: audit?.time ?? null, node });
  for (const [entry, all] of Map.groupBy(decided, (one) => `entry ${one.entry} of ${partsOf(one.id).site}`)) {
    const other = all.find(({ hash }) => hash !== all[0]?.hash);
    if (other !== undefined)
      violations.push(about(other, `and ${all[0]?.id} have receipts of two different ${entry}`));
  }
  if (typeof audit?.value.problem === 'string') inTheEnd(`the audit says: ${audit.value.problem}`);
  if (audit?.value.problem === null) {
    const onRecord = new Set(
      recorded.map((one) => `${one.id} ${summaryOf({ ...one, entry: one.sequence })}`),
    );
    for (const one of decided)
      if (!onRecord.has(`${one.id} ${summaryOf(one)}`))
        violations.push(about(one, `was ${summaryOf(one)}, which is not on record`));
    const expected = new Map(issued);
    for (const one of recorded) {
      const { id, from, to, amount, outcome } = one;
      if (partsOf(id).isOurs && ids.get(id)?.contents.has(contentOf(one)) !== true)
        inTheEnd(`nobody has sent ${id} as it is on record`);
      if (outcome === 'settled')
        expected.set(from, (expected.get(from) ?? 0) - amount).set(to, (expected.get(to) ?? 0) + amount);
    }
    for (const { process, accounts } of finalReports)
      for (const [account, wanted] of expected) {
        const balance = accounts.find(([name]) => name === account)?.[1];
        if (balance !== wanted)
          inTheEnd(`${account} ends with ${balance}, but the settled transfers give ${wanted}`, process);
      }
  }
  return requireCoverage(
    createFinding(
      violations,
      `${recorded.length} outcomes on record explain the last balances of ${finalReports.length} processes`,
    ),
    [recorded.length > 0, 'no outcome is on record'],
    [finalReports.length === layout?.processes.length, 'not every process was read in the end'],
  );
}
