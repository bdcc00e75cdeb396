/**
 * Judges the ledger by what its clients were told, and by the balances that its sites report. It shares no code with
 * the ledger, and reads none of its entries.
 */
import { Calls, judged, sometimes } from '../../plugin.ts';
import type { Checker, Finding, Op, OpOf, Violation } from '../../plugin.ts';
import { cutsLink, FaultWindows } from '../windows.ts';
import type { FaultWindow } from '../windows.ts';
import { Reachability } from '../reachability.ts';
import { UnstarvedClock } from '../unstarved-clock.ts';
import { LEDGER, homeOf, paymentOf } from './ops.ts';
import type { Payment } from './ops.ts';

/** A client pays five times a second, so this is generous. */
const GAP_LIMIT_MS = 4_000;
/** A fault may slow the sites down for this long after its end. */
const AFTERMATH_MS = 1_000;
const VIOLATIONS_KEPT = 1_000;

/** All that is known about one id. */
interface Told {
  /** when it was first sent, with any content */
  readonly sentAt: number;
  /** by its content: one request */
  readonly contents: Map<string, Payment>;
  /** the first answer with an outcome */
  decided?: Payment;
  /** the contents that were refused, because the id had another one */
  readonly refused: Map<string, Payment>;
  /** by site: whether its last answers had an outcome */
  readonly finals: Map<string, Payment[]>;
}

type Report = OpOf<typeof LEDGER.balances>['value'] & Pick<Payment, 'endedAt'>;

class Payments {
  readonly #calls = new Calls();
  genesis: OpOf<typeof LEDGER.genesis>['value'] | null = null;
  readonly ids = new Map<string, Told>();
  readonly faults = new FaultWindows();
  readonly ledgerFaults: OpOf<typeof LEDGER.fault>[] = [];
  readonly finalBalances = new Map<string, Report>();
  /** first answers that settled a transfer */
  readonly settled: Payment[] = [];
  /** by site: when it first reported a fork */
  readonly forkedAt = new Map<string, number>();
  readonly wholeBalances: Payment[] = [];
  readonly negative: Violation[] = [];
  readonly wrongSums: Violation[] = [];
  readonly contradictions: Violation[] = [];
  readonly counts = { reports: 0, rejected: 0, repeatedElsewhere: 0, reused: 0 };

  add(op: Op): void {
    this.faults.add(op);
    if (LEDGER.genesis.is(op)) this.genesis = op.value;
    if (LEDGER.fault.is(op)) this.ledgerFaults.push(op);
    if (LEDGER.balances.is(op)) this.#addReport({ ...op.value, endedAt: op.time });
    this.#addPayment(paymentOf(this.#calls.add(op)));
  }

  /** A payment without an answer may have been settled. */
  close(): this {
    for (const call of this.#calls.close()) this.#addPayment(paymentOf(call));
    return this;
  }

  /** A site may stop at a fork only if one of its nodes has lost its disk, and it has had a second process. */
  isExcused(site: string): boolean {
    const witnesses = new Map(this.genesis?.witnesses).get(site) ?? [];
    const hasLost = ({ spec, nodes }: FaultWindow): boolean =>
      ['restore', 'wipe'].includes(spec.kind) && nodes.some((node) => witnesses.includes(node));
    const hadOther = this.ledgerFaults.some((fault) => fault.value.site === site);
    return this.finalBalances.get(site)?.status === 'forked' && hadOther && this.faults.all.some(hasLost);
  }

  #addPayment(payment: Payment | null): void {
    if (payment === null) return;
    const { id, invokedAt: sentAt, site, outcome, purpose } = payment;
    const told: Told = this.ids.get(id) ?? {
      sentAt,
      contents: new Map(),
      refused: new Map(),
      finals: new Map(),
    };
    this.ids.set(id, { ...told, sentAt: Math.min(sentAt, told.sentAt) });
    told.contents.set(contentOf(payment), payment);
    if (purpose === 'whole-balance') this.wholeBalances.push(payment);
    if (purpose === 'final') told.finals.set(site, [...(told.finals.get(site) ?? []), payment]);
    if (outcome === 'id-reused') {
      this.counts.reused += 1;
      told.refused.set(contentOf(payment), payment);
    }
    if (!hasOutcome(payment)) return;
    const { decided } = told;
    if (decided === undefined) {
      this.ids.set(id, { ...told, sentAt: Math.min(sentAt, told.sentAt), decided: payment });
      if (outcome === 'settled') this.settled.push(payment);
      else this.counts.rejected += 1;
    } else if (summaryOf(decided) !== summaryOf(payment))
      keep(
        this.contradictions,
        `${id} was first ${summaryOf(decided)}, and later ${summaryOf(payment)}`,
        payment,
      );
    else if (site !== decided.site && purpose === undefined) this.counts.repeatedElsewhere += 1;
  }

  #addReport(report: Report): void {
    this.counts.reports += 1;
    if (report.status === 'forked' && !this.forkedAt.has(report.site))
      this.forkedAt.set(report.site, report.endedAt);
    if (report.isFinal === true) this.finalBalances.set(report.site, report);
    for (const [account, balance, share] of report.accounts)
      if (Math.min(balance, share) < 0)
        keep(this.negative, `${account} has a balance or share of ${Math.min(balance, share)}`, report);
    const [found = 0, issued = 0] = [report.accounts, this.genesis?.issued ?? []].map((accounts) =>
      accounts.reduce((sum, [, amount]) => sum + amount, 0),
    );
    if (found !== issued)
      keep(this.wrongSums, `the balances add up to ${found}, but ${issued} were issued`, report);
  }
}

export const LEDGER_CHECKERS: readonly Checker[] = [
  checker('no-overdraft', 'no balance of the ledger is ever below zero', noOverdraft),
  checker('one-outcome', 'a transfer id has one outcome, at every site and time', oneOutcome),
  checker('money-kept', 'every site has each settled transfer exactly once, and no other money', moneyKept),
  checker(
    'payments-go-on',
    'both sides of a cut settle payments, and nothing is pending after the heal',
    paymentsGoOn,
  ),
];

function checker(
  name: string,
  claim: string,
  judge: (payments: Payments, reachability: Reachability, clock: UnstarvedClock) => Finding,
): Checker {
  return {
    name,
    claim,
    begin: (_nodes, share) => {
      const [payments, reachability, clock] = [share(Payments), share(Reachability), share(UnstarvedClock)];
      return { add: () => undefined, verdict: () => judge(payments.close(), reachability, clock) };
    },
  };
}

/** Also without the reports: a debit counts from its answer, and a credit already from its request. */
function noOverdraft({ genesis, ids, settled, negative, counts }: Payments): Finding {
  const violations = [...negative];
  const balances = new Map(genesis?.issued);
  const changes = settled.flatMap((payment) => [
    { at: ids.get(payment.id)?.sentAt ?? 0, account: payment.to, by: payment.amount, payment },
    { at: payment.endedAt, account: payment.from, by: -payment.amount, payment },
  ]);
  // A run may end before a payer learns the outcome. That transfer may have been settled too.
  for (const { sentAt, contents, decided } of ids.values())
    for (const payment of decided === undefined ? contents.values() : [])
      changes.push({ at: sentAt, account: payment.to, by: payment.amount, payment });
  for (const { account, by, payment } of changes.toSorted((a, b) => a.at - b.at || b.by - a.by)) {
    const amount = (balances.get(account) ?? 0) + by;
    balances.set(account, amount);
    if (amount < 0 && by < 0)
      keep(violations, `${payment.id} was settled, which leaves ${account} with ${amount} at most`, payment);
  }
  const numbers = { settled: settled.length, rejected: counts.rejected, reports: counts.reports };
  return sometimes(
    judged(
      violations,
      `${numbers.settled} settled and ${numbers.rejected} rejected transfers, ${numbers.reports} reports of balances`,
      numbers,
    ),
    [settled.length > 0 && counts.reports > 0, 'no transfer was settled, or no balance was read'],
    [counts.rejected > 0, 'no transfer was rejected for lack of funds'],
  );
}

function oneOutcome({ ids, contradictions, counts }: Payments): Finding {
  const violations = [...contradictions];
  for (const [id, { contents, decided, refused }] of ids)
    for (const [content, answer] of refused)
      if (refused.size === contents.size || (decided !== undefined && contentOf(decided) === content))
        keep(violations, `${id} was refused as a reused id, although no other content had it`, answer);
  const numbers = { ids: ids.size, repeated: counts.repeatedElsewhere, reused: counts.reused };
  return sometimes(
    judged(
      violations,
      `${numbers.ids} ids, ${numbers.repeated} repeats at another site, ${numbers.reused} refusals of other content`,
      numbers,
    ),
    [counts.repeatedElsewhere > 0, 'no id was repeated at another site'],
    [counts.reused > 0, 'no id was sent with other content'],
  );
}

/** A site that stopped at a fork may leave the transfers of its last entry unconfirmed, but no earlier ones. */
function moneyKept(payments: Payments): Finding {
  const { genesis, ids, settled, finalBalances, wrongSums } = payments;
  const violations = [...wrongSums];
  const lastEntries = new Map<string, number>();
  for (const { id, entry = 0 } of settled)
    lastEntries.set(homeOf(id), Math.max(entry, lastEntries.get(homeOf(id)) ?? 0));
  for (const [site, report] of finalBalances) {
    const expected = new Map(genesis?.issued);
    for (const payment of settled) {
      const { id, from, to, amount, entry } = payment;
      if (
        ids
          .get(id)
          ?.finals.get(site)
          ?.some((last) => summaryOf(last) === summaryOf(payment)) === true
      )
        expected.set(from, (expected.get(from) ?? 0) - amount).set(to, (expected.get(to) ?? 0) + amount);
      else if (!payments.isExcused(homeOf(id)) || entry !== lastEntries.get(homeOf(id)))
        keep(violations, `${id} was settled, but this site does not confirm that in the end`, report);
    }
    const reported = new Map(report.accounts.map(([account, balance]) => [account, balance]));
    for (const [account, wanted] of expected)
      if (reported.get(account) !== wanted)
        keep(
          violations,
          `${account} ends with ${reported.get(account) ?? '–'}, but the settled transfers give ${wanted}`,
          report,
        );
  }
  const unread = (genesis?.witnesses ?? []).map(([site]) => site).filter((site) => !finalBalances.has(site));
  return sometimes(
    judged(
      violations,
      `${settled.length} settled transfers explain the last balances of ${finalBalances.size} sites`,
    ),
    [settled.length > 0, 'no transfer was settled, or no balance was read'],
    [unread.length === 0, `no final read of ${unread.join(', ')}`],
  );
}

function paymentsGoOn(payments: Payments, reachability: Reachability, clock: UnstarvedClock): Finding {
  const { genesis, ids, settled, wholeBalances, finalBalances } = payments;
  const violations: Violation[] = [];
  const sites = genesis?.witnesses ?? [];
  const hasFork = sites.some(([site]) => payments.isExcused(site));
  for (const [id, { finals }] of ids)
    for (const last of [...finals.values()].flat())
      if (!hasOutcome(last) && last.outcome !== 'id-reused' && !payments.isExcused(homeOf(id)))
        keep(violations, `${id} has no outcome in the end`, last);
  for (const payment of wholeBalances)
    if (payment.outcome !== 'settled')
      keep(
        violations,
        `${payment.id} spends a whole balance while all sites are connected, and is ${payment.outcome}`,
        payment,
      );
  violations.push(...wrongRejections(payments));
  for (const [site, last] of finalBalances)
    if (last.status !== 'serving' && !payments.isExcused(site))
      keep(violations, `the site ends as ${last.status}`, last);

  let [cuts, gapMs] = [0, 0];
  for (const cut of lonePartitions(payments)) {
    const situation = reachability.at((cut.completeAt + cut.liftingAt) / 2);
    const [first = '', other = ''] = sites.map(([, nodes]) => nodes[0]);
    let judgedSites = 0;
    for (const [site, witnesses] of sites) {
      const isSplit = witnesses.some((a) =>
        witnesses.some((b) => cutsLink(cut, a, b, 'p2p') || cutsLink(cut, a, b, 'http')),
      );
      const hasStopped = payments.isExcused(site) && (payments.forkedAt.get(site) ?? 0) < cut.liftingAt;
      if (isSplit || hasStopped) continue;
      judgedSites += 1;
      const own = settled.filter(
        (one) => one.site === site && one.invokedAt >= cut.completeAt && one.endedAt <= cut.liftingAt,
      );
      const times = [cut.completeAt, ...own.map(({ endedAt }) => endedAt), cut.liftingAt];
      const ms = Math.round(times.reduce((most, at, i) => Math.max(most, at - (times[i - 1] ?? at)), 0));
      gapMs = Math.max(gapMs, ms);
      if (times.some((at, i) => clock.isLate(times[i - 1] ?? at, at, GAP_LIMIT_MS)))
        keep(violations, `the site settled nothing for ${ms} ms of a cut`, { endedAt: cut.completeAt, site });
    }
    if (judgedSites === sites.length && !situation.readersOf(first).includes(other)) cuts += 1;
  }
  const finding = sometimes(
    judged(
      violations,
      hasFork
        ? `A SITE STOPPED AT A FORK; cuts: ${cuts}; longest time without a settlement: ${gapMs} ms`
        : `cuts between the sites: ${cuts}; longest time without a settlement: ${gapMs} ms`,
      {
        cuts,
        gapMs,
      },
    ),
    [cuts > 0, 'no cut separated the sites for long enough, without another fault'],
    [
      finalBalances.size === sites.length && (hasFork || wholeBalances.length > 0),
      'the last questions were not asked at every site',
    ],
  );
  return clock.qualify(finding);
}

/** Rejections of a payer whose first share at any site covers all that it ever tried to pay. */
function wrongRejections({ genesis, ids }: Payments): readonly Violation[] {
  const violations: Violation[] = [];
  const left = new Map(
    genesis?.issued.map(([account, amount]) => [account, amount / genesis.witnesses.length]),
  );
  // Whole balances are spent after all other payments have their outcome.
  const decided = [...ids.values()]
    .flatMap((told) => told.decided ?? [])
    .filter(({ purpose }) => purpose !== 'whole-balance');
  for (const { from, amount } of decided) left.set(from, (left.get(from) ?? 0) - amount);
  for (const payment of decided)
    if (payment.outcome !== 'settled' && (left.get(payment.from) ?? 0) >= 0)
      keep(violations, `${payment.id} was rejected, although its site had the money`, payment);
  return violations;
}

/** The proven partitions that are long enough to judge, and have no other fault near them. */
function lonePartitions({ faults: { all }, ledgerFaults }: Payments): readonly FaultWindow[] {
  const spans = [...all, ...ledgerFaults.map(({ value, time }) => ({ begunAt: value.from, liftedAt: time }))];
  return all.filter(
    (cut) =>
      cut.spec.grudges !== undefined &&
      cut.isProven &&
      Number.isFinite(cut.liftingAt) &&
      cut.liftingAt - cut.completeAt > GAP_LIMIT_MS &&
      spans.every(
        (span) =>
          span === cut || span.begunAt > cut.liftingAt || span.liftedAt + AFTERMATH_MS < cut.completeAt,
      ),
  );
}

function hasOutcome({ outcome }: Payment): boolean {
  return outcome === 'settled' || outcome === 'no-funds' || outcome === 'funds-unreachable';
}

function contentOf({ from, to, amount }: Payment): string {
  return `${from} → ${to} ${amount}`;
}

/** With the entry, so that a second settlement differs from the first. */
function summaryOf(payment: Payment): string {
  return `${contentOf(payment)} ${payment.outcome}${payment.entry === undefined ? '' : ` #${payment.entry}`}`;
}

function keep(
  violations: Violation[],
  what: string,
  { endedAt: at, site }: Pick<Payment, 'endedAt' | 'site'>,
): void {
  if (violations.length < VIOLATIONS_KEPT) violations.push({ what, at, node: `ledger-${site}` });
}
