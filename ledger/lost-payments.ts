/**
 * Finds the payments that the takeover of a lost site has lost, by comparing the payers' receipts with the chain that
 * has survived. A takeover continues a site's hash chain after the newest entry that can be found. The lost site may
 * have written later entries, which are *abandoned*.
 *
 * A receipt for an abandoned entry does not always prove a loss. The payer may have sent the same name again, and the
 * surviving chain may then have settled it.
 *
 * Unlike an audit, the comparison needs the chain only from the last entry that the takeover has kept. It therefore
 * works even if the lost site's archive was destroyed.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { BranchFilter } from './branches.ts';
import {
  hasSameContent,
  isRecoveryEntry,
  MAX_DEADLINE_AHEAD_MS,
  parseDeadlineMs,
  parseTransferName,
  sum,
  type Decision,
  type Entry,
} from './core/schema.ts';
import { tryParseJson, type ChainHead, type LedgerSigner, type ProvenDecision } from './signer.ts';

/** The surviving chain of one site. */
export interface SurvivingChain {
  /** Where the chain ends. */
  readonly head: ChainHead;
  /** Returns the stored entries as lines of JSON, oldest first. An entry may occur more than once. */
  readonly readLines: () => Iterable<string>;
}

/** What has become of the outcome that a receipt proves. */
type ReceiptStatus =
  /** The surviving chain has the payment with the same effect: both have settled it, or neither has. */
  | 'kept'
  /** The payment was settled, and the surviving chain has not settled it. */
  | 'lost'
  /** The same, but the payment's deadline has not passed, so it settles again if the payer repeats it. */
  | 'lost-so-far'
  /** The payment was rejected, and the surviving chain has settled it. The payer may have paid again elsewhere. */
  | 'settled-after-rejection'
  /** The given part of the chain does not reach back, or forward, far enough. */
  | 'unknown';

export interface CheckedReceipt extends ProvenDecision {
  readonly status: ReceiptStatus;
}

/** The unbroken end of a chain, reduced to what the receipts refer to. */
interface ChainEnd {
  readonly firstEntry: Entry;
  lastEntry: Entry;
  hasRecovery: boolean;
  /** The keys with which the entries are signed. */
  readonly keys: Set<string>;
  readonly receiptEntryHashes: Set<string>;
  readonly decisionsById: Map<string, Decision>;
  /** The transfers that have settled since a takeover, by name. */
  readonly newSettlementsByName: Map<string, Decision>;
}

/** A payment that was accepted just before its deadline may appear in the chain this much later. */
const DECISION_DELAY_MS = 5_000;

/**
 * Determines the status of each receipt of the chain's site. Other receipts are ignored, and so are repetitions. The
 * function regularly yields to the event loop, because the calling process may be serving payments.
 *
 * @returns Null if the given part of the chain contains no takeover, and so cannot show what one has lost.
 * @throws If the lines do not contain the chain's last entry.
 */
export async function checkReceipts(
  signer: LedgerSigner,
  chain: SurvivingChain,
  allReceipts: readonly ProvenDecision[],
): Promise<readonly CheckedReceipt[] | null> {
  const siteReceipts = allReceipts.filter(({ site }) => site === chain.head.site);
  const receiptsByOutcome = new Map(
    siteReceipts.map((receipt) => [JSON.stringify(receipt.decision), receipt]),
  );
  const receipts = [...receiptsByOutcome.values()].toSorted((a, b) => a.sequence - b.sequence);

  const chainEnd = await readChainEnd(signer, chain, receipts);
  if (!chainEnd.hasRecovery) return null;
  return receipts.map((receipt) => ({ ...receipt, status: determineStatus(receipt, chainEnd, chain.head) }));
}

/** Returns one line for each receipt that was not kept, and a last line with the totals. */
export function describeCheckedReceipts(receipts: readonly CheckedReceipt[]): readonly string[] {
  const settledReceipts = receipts.filter(({ decision }) => decision.outcome === 'settled');
  const lostReceipts = receipts.filter(({ status }) => status === 'lost' || status === 'lost-so-far');
  const lostCentavos = sum(lostReceipts.map(({ decision }) => decision.amount));
  const unknownCount = receipts.filter(({ status }) => status === 'unknown').length;

  const unknownNote =
    unknownCount === 0
      ? ''
      : `. ${unknownCount} receipts could not be checked: add the site's archives, and take a new export`;
  const totals =
    `${lostReceipts.length} of the ${settledReceipts.length} settled payments in the receipts are lost, ` +
    `with ${lostCentavos} centavos${unknownNote}`;
  return [...receipts.flatMap((receipt) => describeReceipt(receipt) ?? []), totals];
}

function describeReceipt({ status, decision, site, sequence, time }: CheckedReceipt): string | null {
  const { id, amount, from, to } = decision;
  const payment = `${id}, ${amount} centavos from ${from} to ${to}`;
  const origin = `at ${new Date(time).toISOString()} in entry ${sequence} of ${site}`;

  switch (status) {
    case 'kept':
      return null;
    case 'lost':
      return `lost: ${payment}, settled ${origin}`;
    case 'lost-so-far': {
      const deadline = new Date(parseDeadlineMs(id)).toISOString();
      return `lost: ${payment}, settled ${origin}. Check again after ${deadline}: until then, a retry can settle it`;
    }
    case 'settled-after-rejection':
      return `reversed: ${payment}, was rejected ${origin}, but has settled since. The payer may have paid twice`;
    case 'unknown':
      return `unknown: ${payment}, decided ${origin}`;
  }
}

/**
 * Reads the chain up to its head. Only the part after the last gap counts, because only that part leads to the head.
 */
async function readChainEnd(
  signer: LedgerSigner,
  { head, readLines }: SurvivingChain,
  receipts: readonly ProvenDecision[],
): Promise<ChainEnd> {
  const wantedHashes = new Set(receipts.map(({ hash }) => hash));
  const wantedIds = new Set(receipts.map(({ decision }) => decision.id));
  const wantedNames = new Set([...wantedIds].map(parseTransferName));
  const branchFilter = new BranchFilter(signer, head.site, readLines);
  let chainEnd: ChainEnd | undefined;

  for (const line of readLines()) {
    await yieldToEventLoop();
    const entry = signer.verifyEntry(tryParseJson(line), head.site);
    if (entry === null || branchFilter.isAbandoned(entry)) continue;

    const isRepetition = chainEnd !== undefined && entry.sequence <= chainEnd.lastEntry.sequence;
    if (isRepetition || entry.sequence > head.sequence) continue;

    if (chainEnd === undefined || entry.previous !== chainEnd.lastEntry.hash)
      chainEnd = {
        firstEntry: entry,
        lastEntry: entry,
        hasRecovery: false,
        keys: new Set(),
        receiptEntryHashes: new Set(),
        decisionsById: new Map(),
        newSettlementsByName: new Map(),
      };
    chainEnd.lastEntry = entry;
    chainEnd.hasRecovery ||= isRecoveryEntry(entry);
    chainEnd.keys.add(entry.key);

    if (wantedHashes.has(entry.hash)) chainEnd.receiptEntryHashes.add(entry.hash);
    for (const operation of entry.operations) {
      if (operation.type !== 'transfer') continue;
      if (wantedIds.has(operation.id)) chainEnd.decisionsById.set(operation.id, operation);

      const name = parseTransferName(operation.id);
      const isNewSettlement = chainEnd.hasRecovery && operation.outcome === 'settled';
      if (isNewSettlement && wantedNames.has(name)) chainEnd.newSettlementsByName.set(name, operation);
    }
  }

  if (chainEnd?.lastEntry.hash === head.hash) return chainEnd;
  throw new Error(
    `The export of ${head.site} lacks its last entry, ${head.sequence}. Pass the whole output of GET /export, ` +
      "and the site's archive directory.",
  );
}

function determineStatus(receipt: ProvenDecision, chainEnd: ChainEnd, head: ChainHead): ReceiptStatus {
  const { firstEntry, lastEntry, receiptEntryHashes, decisionsById } = chainEnd;
  if (receiptEntryHashes.has(receipt.hash)) return 'kept';

  // A takeover replaces the key. If the receipt's key was still in use later, no takeover has abandoned its entry.
  if (receipt.sequence < firstEntry.sequence) return receipt.key === firstEntry.key ? 'kept' : 'unknown';
  const isNewerThanExport = receipt.sequence > lastEntry.sequence && receipt.key === lastEntry.key;
  if (isNewerThanExport) return 'unknown';

  // A retry may have settled the payment anywhere after the takeover that has abandoned the receipt's entry.
  const { decision } = receipt;
  const earliestRetryAt = parseDeadlineMs(decision.id) - MAX_DEADLINE_AHEAD_MS;
  const coversAllRetries =
    chainEnd.keys.has(receipt.key) || firstEntry.sequence === 1 || firstEntry.time < earliestRetryAt;
  if (!coversAllRetries) return 'unknown';

  const survivingDecision = decisionsById.get(decision.id);
  const hasSettled = survivingDecision?.outcome === 'settled' && hasSameContent(survivingDecision, decision);
  if (decision.outcome !== 'settled') return hasSettled ? 'settled-after-rejection' : 'kept';
  // mutation point: ledger-lost-payments
  if (hasSettled) return 'kept';

  // The payer may also have repeated the payment with a later deadline.
  const repetition = chainEnd.newSettlementsByName.get(parseTransferName(decision.id));
  if (repetition !== undefined && hasSameContent(repetition, decision)) return 'kept';

  const isBeforeDeadline = head.time <= parseDeadlineMs(decision.id) + DECISION_DELAY_MS;
  return survivingDecision === undefined && isBeforeDeadline ? 'lost-so-far' : 'lost';
}
