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
  /** forks, entries at which a chain breaks the rules, and receipts that the export contradicts; empty: it is sound */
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
    const entriesAt = (sequence: number): readonly Entry[] =>
      (bySequence.get(sequence) ?? []).flatMap(({ values }) =>
        values.flatMap((value) => keys.openEntry(value, site, sequence) ?? []),
      );
    for (let sequence = 1; sequence <= bySequence.size; sequence += 1) {
      const rivals = entriesAt(sequence);
      const [entry] = rivals;
      const isFork = rivals.some(({ hash }) => hash !== entry?.hash);
      if (entry === undefined) {
        const detail = bySequence.has(sequence)
          ? 'it lacks the signature of its site'
          : 'it is missing, but later entries exist';
        flaws.push({ site, sequence, kind: 'invalid', detail });
        break;
      }
      if (isFork)
        flaws.push({
          site,
          sequence,
          kind: 'fork',
          detail: 'the site has signed different entries with this number',
        });
      // As at a site, the replay goes on with the rival that a successor names.
      const named = isFork
        ? new Set(entriesAt(sequence + 1).map(({ previous }) => previous))
        : new Set([entry.hash]);
      const final = named.size === 1 ? rivals.find(({ hash }) => named.has(hash)) : undefined;
      if (final === undefined) break;
      replica.confirm(final);
    }
  }
  const applied = replica.advance();
  const outcomes = applied.flatMap(({ decisions }) => decisions.map(({ outcome }) => outcome));
  const settled = outcomes.filter((outcome) => outcome === 'settled').length;
  // A chain may wait only because the chain that it answers has ended at a violation.
  const broken = [...replica.violations.values(), ...flaws].toSorted((a, b) => a.sequence - b.sequence);
  const violations = [
    ...(broken.length > 0 ? broken : replica.waiting.values()),
    ...receipts.flatMap((one) => contradiction(books, one)),
  ];
  return { books, entries: applied.length, settled, rejected: outcomes.length - settled, violations };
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
  // Another site's signature proves nothing against this chain.
  const kind = signer === site ? 'fork' : 'invalid';
  return books.headOf(site).sequence < sequence
    ? [{ site, sequence, kind: 'invalid', detail: `${claim}, but the replay ends before this entry` }]
    : [{ site, sequence, kind, detail: `${claim}, but this entry does not settle it` }];
}
