/**
 * Audits the ledger in two ways. Its own `audit` command replays an export. And the room compares the export and the
 * reported balances with what the payers were told; for that, the payers wait until all sites report the same.
 */
import { z } from 'zod';
import { isViolated } from '../room/model.ts';
import type { TallyView } from '../room/model.ts';
import { errorMessage, poll } from '../../chaos/plugin.ts';
import type { Ledger, Report, Transfer } from '../../chaos/lattice/ledger/sites.ts';
import { ISSUED } from './payers.ts';
import type { Payers } from './payers.ts';
import type { Tally } from './tally.ts';

export interface Audit {
  readonly verdict: 'pass' | 'fail' | 'inconclusive';
  readonly tally: TallyView;
  /** the result of the ledger's `audit` command; exit code null: there was no export */
  readonly replay: { readonly exitCode: number | null; readonly output: string };
  /** null: payments stayed pending, or the sites reported different balances, as they do during a cut */
  readonly compared: {
    readonly settled: number;
    /** settled ids that the export lacks */
    readonly lost: readonly string[];
    /** accounts whose balance does not follow from the settled transfers */
    readonly wrongBalances: readonly string[];
  } | null;
}

interface Snapshot {
  readonly reports: readonly Report[];
  readonly settled: readonly Transfer[];
}

const Slot = z.object({
  site: z.string(),
  sequence: z.number(),
  values: z.array(z.object({ payload: z.string() })),
});
const Entry = z.object({ operations: z.array(z.unknown()) });
const Settled = z.object({
  outcome: z.literal('settled'),
  id: z.string(),
  from: z.string(),
  to: z.string(),
  amount: z.number(),
});

/** @param budgetMs how long the sites may take to agree */
export async function auditLedger(
  ledger: Ledger,
  payers: Pick<Payers, 'tally' | 'whileQuiet'>,
  budgetMs: number,
): Promise<Audit> {
  const snapshot = await payers.whileQuiet(() =>
    poll(() => agreed(ledger, payers.tally), { budgetMs, everyMs: 100 }),
  );
  let replay: Audit['replay'];
  let compared: Audit['compared'] = null;
  try {
    // An export gives up on a node that is down or slow. Any site has all chains.
    const exportAt = (index: number): Promise<string> =>
      ledger.export(ledger.processes.at(index)?.site ?? '');
    const exported = await exportAt(0).catch(() => exportAt(-1));
    replay = await ledger.run(['audit', '-'], exported);
    if (snapshot !== null && replay.exitCode === 0) compared = compare(snapshot, exported, payers.tally);
  } catch (error) {
    replay = { exitCode: null, output: errorMessage(error) };
  }
  // The payers have resumed, so their newest payments do not count as pending.
  const tally = { ...payers.tally.view, ...(snapshot && { pending: 0 }) };
  const differs = compared !== null && compared.lost.length + compared.wrongBalances.length > 0;
  const isWrong = differs || replay.exitCode === 1 || isViolated(tally);
  return { verdict: isWrong ? 'fail' : compared === null ? 'inconclusive' : 'pass', tally, replay, compared };
}

/** @returns null unless nothing is pending and all sites report the same balances */
async function agreed(ledger: Ledger, tally: Tally): Promise<Snapshot | null> {
  const before = tally.view;
  const answers = await Promise.all(ledger.processes.map((site) => site.report()));
  const reports = answers.filter((report) => report !== null);
  for (const { accounts } of reports) tally.reported(accounts);
  const balances = new Set(reports.map(({ accounts }) => accounts.map(({ balance }) => balance).join()));
  const isQuiet = tally.view.pending === 0 && tally.view.settled === before.settled;
  return isQuiet && reports.length === answers.length && balances.size === 1
    ? { reports, settled: tally.settled }
    : null;
}

function compare({ reports, settled }: Snapshot, exported: string, tally: Tally): Audit['compared'] {
  const [report] = reports;
  const recorded = exported
    .trim()
    .split('\n')
    .map((line) => Slot.parse(JSON.parse(line)))
    .filter(({ site, sequence }) =>
      report?.sites.some((one) => one.name === site && sequence <= one.sequence),
    )
    .flatMap(({ values }) => Entry.parse(JSON.parse(values[0]?.payload ?? '')).operations)
    .flatMap((operation) => Settled.safeParse(operation).data ?? []);
  const ids = new Set(recorded.map(({ id }) => id));
  // Visitors may pay with curl. Only the export knows their transfers.
  const transfers = [...settled, ...recorded.filter(({ id }) => !tally.has(id))];
  const balances = new Map<string, number>(Object.entries(ISSUED));
  for (const { from, to, amount } of transfers) {
    balances.set(from, (balances.get(from) ?? 0) - amount);
    balances.set(to, (balances.get(to) ?? 0) + amount);
  }
  return {
    settled: settled.length,
    lost: settled.flatMap(({ id }) => (ids.has(id) ? [] : id)),
    wrongBalances: [...balances].flatMap(([account, balance]) =>
      report?.accounts.find(({ name }) => name === account)?.balance === balance ? [] : account,
    ),
  };
}
