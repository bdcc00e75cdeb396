/** Replays an export of the ledger offline, with the rules that the sites apply to each other. */
import { z } from 'zod';
import { Books } from './core/books.ts';
import { Replica, type Violation } from './core/replica.ts';
import { homeOf, isSameTransfer } from './core/schema.ts';
import type { Entry, Genesis, ReceiptBody } from './core/schema.ts';
import { Keys } from './keys.ts';

/** One line of an export: the values of one slot. */
export const Slot = z.object({
  site: z.string(),
  sequence: z.int().min(1),
  values: z.array(z.unknown()).min(1).readonly(),
});

export interface Audit {
  readonly books: Books;
  readonly entries: number;
  readonly settled: number;
  readonly rejected: number;
  /** the first of each site, and each receipt that the export contradicts; empty: the export is sound */
  readonly violations: readonly Violation[];
}

/** @param receipts with valid signatures; the export must have each of them */
export function audit(
  genesis: Genesis,
  slots: Iterable<z.infer<typeof Slot>>,
  receipts: readonly ReceiptBody[],
): Audit {
  const keys = new Keys(genesis);
  const books = new Books(genesis, keys.genesisHash);
  const replica = new Replica(books);
  const flaws: Violation[] = [];
  const chains = Map.groupBy(slots, ({ site }) => site);
  for (const [site, unordered] of chains) {
    const bySequence = Map.groupBy(unordered, ({ sequence }) => sequence);
    for (let sequence = 1; sequence <= bySequence.size; sequence += 1) {
      const values = bySequence.get(sequence)?.flatMap((slot) => slot.values) ?? [];
      const entry = onlyEntry(values.map((value) => keys.openEntry(value, site, sequence)));
      if ('kind' in entry) {
        flaws.push({ ...entry, site, sequence });
        break;
      }
      replica.confirm(entry);
    }
  }
  const applied = replica.advance();
  const outcomes = applied.flatMap(({ decisions }) => decisions.map(({ outcome }) => outcome));
  const settled = outcomes.filter((outcome) => outcome === 'settled').length;
  // A chain may wait only because the chain that it answers has ended at a violation.
  const broken = [
    ...replica.violations.values(),
    ...flaws.filter(({ site }) => !replica.violations.has(site)),
  ];
  const violations = [
    ...(broken.length > 0 ? broken : replica.waiting.values()),
    ...receipts.flatMap((one) => contradiction(books, one)),
  ];
  return { books, entries: applied.length, settled, rejected: outcomes.length - settled, violations };
}

function onlyEntry(opened: readonly (Entry | null)[]): Entry | Pick<Violation, 'kind' | 'detail'> {
  const [entry, ...rivals] = opened.filter((one) => one !== null);
  if (opened.length === 0) return { kind: 'invalid', detail: 'it is missing, although later entries exist' };
  if (entry === undefined)
    return { kind: 'invalid', detail: 'it is no entry with the signature of its site' };
  if (rivals.every(({ hash }) => hash === entry.hash)) return entry;
  return { kind: 'fork', detail: 'the site has signed different entries with this number' };
}

function contradiction(
  books: Books,
  { signer, transfer, sequence, entry }: ReceiptBody,
): readonly Violation[] {
  const decision = books.decisionOf(transfer.id);
  if (decision?.hash === entry && decision.outcome === 'settled' && isSameTransfer(decision, transfer))
    return [];
  const site = homeOf(transfer.id);
  const claim = `${signer} signed a receipt for ${transfer.id}`;
  return books.headOf(site).sequence < sequence
    ? [{ site, sequence, kind: 'invalid', detail: `${claim}, but the replay ends before this entry` }]
    : [{ site, sequence, kind: 'fork', detail: `${claim}, but this entry does not settle it` }];
}
