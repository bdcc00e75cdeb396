/**
 * The commands that check a ledger offline, from files: `receipt`, `audit`, `find` and `lost`. ../main.ts defines their
 * flags.
 */
import { auditLedger, type AuditResult } from '../audit.ts';
import { ConfigDirectory } from '../config-directory.ts';
import { parseDeadlineMs, parseDecidingSite, parseTransferName, type Entry } from '../core/schema.ts';
import { checkReceipts, describeCheckedReceipts, type CheckedReceipt } from '../lost-payments.ts';
import type { LedgerSigner, ProvenDecision } from '../signer.ts';
import {
  listReceiptFiles,
  readChainLines,
  readReceiptsOrExit,
  readSources,
  readValidReceipts,
} from './input-files.ts';
import { EXIT_CODES, type CommonOptions } from './shared.ts';

const AUDIT_PROGRESS_INTERVAL_MS = 5_000;

export function printReceipts(file: string, { dir }: CommonOptions): void {
  const signer = new ConfigDirectory(dir).loadSigner();
  for (const { decision, site, sequence, time, isSiteOnly } of readReceiptsOrExit(file, signer)) {
    const { id, from, to, amount, outcome } = decision;
    const payment = `${amount} centavos from ${from} to ${to}`;
    const result = outcome === 'settled' ? `paid ${payment}` : `was rejected (${outcome}): ${payment}`;
    console.log(`valid: ${id} ${result}`);
    console.log(`accepted at ${new Date(time).toISOString()}, and final in entry ${sequence} of ${site}`);
    if (isSiteOnly)
      console.log(
        `on ${site} only: no node outside that site was known to have this outcome, so it may be lost with the site`,
      );
  }
  console.log(
    `ledger ${signer.genesisHash}; compare this hash with the hash that the operator has published`,
  );
}

export function printAudit(
  sources: readonly string[],
  options: CommonOptions & { receipts: string[] },
): void {
  const signer = new ConfigDirectory(options.dir).loadSigner();
  const receipts = options.receipts.flatMap((file) => readReceiptsOrExit(file, signer));
  const { result, heads } = runAudit(signer, sources, receipts);
  const verdict = getVerdict(result);

  if (verdict === 'sound') {
    for (const { name, balance } of result.accounts) console.log(`${name} ${balance}`);
  }
  for (const site of result.outdated)
    console.log(
      `${site}'s export may be too old: it lacks money that another site has received from ${site}. ` +
        'Export the site again (GET /export), and repeat the audit.',
    );
  if (result.abandoned > 0) {
    console.log(`a recovery has abandoned ${result.abandoned} archived entries; their payments do not count`);
  }
  if (verdict === 'UNDECIDED') process.exitCode = EXIT_CODES.usage;

  for (const { site, sequence, time } of heads) {
    console.log(`${site} had ${sequence} entries at ${new Date(time).toISOString()}`);
  }
  console.log(
    `ledger ${signer.genesisHash}\n${verdict}: ${result.entries} entries with ${result.settled} settled and ` +
      `${result.rejected} rejected transfers`,
  );
}

/** Audits the ledger, and prints the outcome of each transfer whose id is given, or of all transfers. */
export function printOutcomes(
  sources: readonly string[],
  { dir, ids }: CommonOptions & { ids?: string[] },
): void {
  const unresolvedIds = new Set(ids);
  const lastEntryTimeBySite = new Map<string, number>();
  /** For the site and name of each given id, the ids under which that name has settled. */
  const settledIdsByName = new Map(ids?.map((id) => [toSiteAndName(id), [] as string[]]));

  const printTransfers = ({ site, operations, sequence, time }: Entry): void => {
    lastEntryTimeBySite.set(site, time);
    const acceptedAt = new Date(time).toISOString();

    for (const operation of operations) {
      if (operation.type !== 'transfer') continue;
      if (operation.outcome === 'settled')
        settledIdsByName.get(toSiteAndName(operation.id))?.push(operation.id);

      const isRequested = ids === undefined || unresolvedIds.has(operation.id);
      if (!isRequested) continue;

      unresolvedIds.delete(operation.id);
      const { type: _type, ...transfer } = operation;
      console.log(JSON.stringify({ ...transfer, sequence, accepted_at: acceptedAt }));
    }
  };

  const signer = new ConfigDirectory(dir).loadSigner();
  const { result } = runAudit(signer, sources, [], printTransfers);
  // `runAudit` has already printed any violations.
  if (result.violations.length > 0) return;

  // A transfer's id names its site and its deadline. Once that site's chain has passed the deadline, the transfer can
  // never settle.
  for (const id of unresolvedIds) {
    const lastEntryTime = lastEntryTimeBySite.get(parseDecidingSite(id)) ?? 0;
    const hasDeadlinePassed = lastEntryTime > parseDeadlineMs(id);
    const settledIds = settledIdsByName.get(toSiteAndName(id)) ?? [];
    const nameField = settledIds.length === 0 ? {} : { name_settled_as: settledIds };
    console.log(JSON.stringify({ id, outcome: hasDeadlinePassed ? 'none' : 'unknown', ...nameField }));
  }
}

export async function printLostPayments(
  sources: readonly string[],
  options: CommonOptions & { receipts: string[] },
): Promise<void> {
  const signer = new ConfigDirectory(options.dir).loadSigner();
  const { archiveDirectories, siteExports } = readSources(sources, signer);
  if (siteExports.length === 0)
    throw new Error(
      "No export was given. Save the output of GET /export at the site's new process, and pass that file.",
    );

  const receipts = await readValidReceipts(listReceiptFiles(options.receipts), signer);
  // If a site has several exports, the last in this order is the newest.
  const heads = siteExports.map(({ head }) => head).toSorted((a, b) => a.time - b.time);
  const newestHeads = new Map(heads.map((head) => [head.site, head]));
  const checkedBySite = new Map<string, readonly CheckedReceipt[]>();
  for (const [site, head] of newestHeads) {
    if (!receipts.some((receipt) => receipt.site === site)) continue;

    const readLines = () => readChainLines(site, archiveDirectories, siteExports);
    const siteReceipts = await checkReceipts(signer, { head, readLines }, receipts);
    if (siteReceipts !== null) checkedBySite.set(site, siteReceipts);
  }
  if (checkedBySite.size === 0)
    throw new Error(
      'No valid receipt is from a site whose takeover these sources contain. Pass the export and the archive ' +
        "directory of the site's new process.",
    );

  const skippedCount = receipts.filter(({ site }) => !checkedBySite.has(site)).length;
  if (skippedCount > 0)
    console.log(
      `skipped ${skippedCount} receipts of sites other than ${[...checkedBySite.keys()].join(', ')}`,
    );
  const checkedReceipts = [...checkedBySite.values()].flat();
  console.log(describeCheckedReceipts(checkedReceipts).join('\n'));

  const statuses = new Set(checkedReceipts.map(({ status }) => status));
  statuses.delete('kept');
  if (statuses.has('unknown')) process.exitCode = EXIT_CODES.usage;
  else if (statuses.size > 0) process.exitCode = EXIT_CODES.violation;
}

function toSiteAndName(id: string): string {
  return `${parseDecidingSite(id)}.${parseTransferName(id)}`;
}

function getVerdict({ violations, outdated: outdatedSites }: AuditResult) {
  if (violations.length > 0) return 'NOT SOUND';
  if (outdatedSites.length > 0) return 'UNDECIDED';
  return 'sound';
}

/**
 * Audits the ledger. If there are violations, this function prints them and sets the exit code. Returns the audit's
 * result, and the head of each export, which states where the site's chain ends.
 *
 * @param sources The paths of export files and of archive directories.
 * @param onEntry Called with each valid entry.
 */
function runAudit(
  signer: LedgerSigner,
  sources: readonly string[],
  receipts: readonly ProvenDecision[],
  onEntry?: (entry: Entry) => void,
) {
  const { archiveDirectories, siteExports } = readSources(sources, signer);
  const heads = siteExports.map(({ head }) => head);
  const readSiteLines = (site: string) => readChainLines(site, archiveDirectories, siteExports);

  let lastProgressAt = performance.now();
  const result = auditLedger(signer, { heads, readLines: readSiteLines, receipts }, (entry) => {
    onEntry?.(entry);
    if (performance.now() - lastProgressAt < AUDIT_PROGRESS_INTERVAL_MS) return;

    lastProgressAt = performance.now();
    console.error(`auditing entry ${entry.sequence} of ${entry.site}`);
  });

  for (const violation of result.violations) console.log(`violation: ${violation}`);
  if (result.violations.length > 0) process.exitCode = EXIT_CODES.violation;
  return { result, heads };
}
