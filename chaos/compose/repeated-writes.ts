/**
 * Finds duplicated writes from the traffic alone, for the claim `no-repeated-writes`. The lab's proxies report each
 * insert that a database commits. If a fault has kept the response to such an insert from the application, and the
 * database then commits the same insert with the same values again, the row exists twice.
 *
 * A workload may also cause identical inserts by itself, such as a test that always creates the same item. A repetition
 * therefore counts only if the other inserts of the same kind are all different from each other.
 */
import { z } from 'zod';
import { createFinding } from '../core/checker.ts';
import type { Checker } from '../core/checker.ts';
import { defineNodeEvent } from '../core/history/op.ts';
import type { InferOp, Op } from '../core/history/op.ts';

export const REPEATED_WRITES_CLAIM = 'no-repeated-writes';

/** A write that a node has committed. `CommittedWrite` in ../core/wire-protocol.ts explains the first three fields. */
export const WRITE_EVENT = defineNodeEvent(
  'proxy',
  'write',
  z.object({
    effect: z.enum(['insert', 'remove', 'post']),
    name: z.string().max(500),
    collection: z.string().max(500),
    /** Equal writes have the same number. A hash of their values could reveal a short secret. */
    contentId: z.int(),
    isResponseLost: z.boolean(),
  }),
);
type WriteOp = InferOp<typeof WRITE_EVENT>;

/** A write that was committed again after its response had been lost. */
export interface RepeatedWrite {
  /** Whether a row is certainly duplicated. Otherwise the repetition deserves only a warning. */
  readonly isDuplicate: boolean;
  readonly text: string;
  /** When the response was lost, on the history's clock. */
  readonly lostAt: number;
  readonly node: string;
}

/**
 * Fewer other writes than this do not show that the writes of a kind usually differ. Even a slow command runs once
 * before a fault and once after it.
 */
const MIN_OTHER_WRITES = 2;

export const repeatedWritesChecker: Checker = {
  name: REPEATED_WRITES_CLAIM,
  claim: 'no insert is committed again after its response was lost',
  category: 'inference',
  begin: () => {
    const finder = new RepeatedWriteFinder();
    return {
      add: (op) => finder.add(op),
      evaluate: () => {
        const { duplicates = [], warnings = [] } = Object.groupBy(
          finder.listRepeatedWrites(),
          ({ isDuplicate }) => (isDuplicate ? 'duplicates' : 'warnings'),
        );
        const violations = duplicates.map(({ text, lostAt, node }) => ({ what: text, at: lostAt, node }));
        const warningTexts = new Set(warnings.map(({ text }) => `warning: ${text}`));
        return createFinding(
          violations,
          [`the proxies saw ${finder.writeCount} writes`, ...warningTexts].join('; '),
        );
      },
    };
  },
};

/** Reads the history of one run. */
export class RepeatedWriteFinder {
  readonly #writes: WriteOp[] = [];

  get writeCount(): number {
    return this.#writes.length;
  }

  add(op: Op): void {
    if (WRITE_EVENT.is(op)) this.#writes.push(op);
  }

  listRepeatedWrites(): readonly RepeatedWrite[] {
    const { removals = [], additions = [] } = Object.groupBy(this.#writes, ({ value }) =>
      value.effect === 'remove' ? 'removals' : 'additions',
    );
    const additionsByCollection = Map.groupBy(additions, ({ node, value }) => `${node} ${value.collection}`);
    return [...additionsByCollection.values()].flatMap((writes) => findRepeatedWrites(writes, removals));
  }
}

/**
 * @param additions The inserts into one table, or the POSTs to one route, in their order.
 * @param removals The removals from all tables, because a cascade or a trigger may extend one to any other table.
 */
function findRepeatedWrites(
  additions: readonly WriteOp[],
  removals: readonly WriteOp[],
): readonly RepeatedWrite[] {
  const groups = [...Map.groupBy(additions, ({ value }) => value.contentId).values()];

  // A retry follows a lost response, so every write of its group except the last has lost its response.
  const isRetry = (group: readonly WriteOp[]): boolean =>
    group.length > 1 && group.slice(0, -1).every(({ value }) => value.isResponseLost);
  const otherGroups = groups.filter((group) => !isRetry(group));
  const doWritesDiffer =
    otherGroups.length >= MIN_OTHER_WRITES && otherGroups.every((group) => group.length === 1);

  return groups.flatMap((group) => {
    const lostIndex = group.findIndex(({ value }) => value.isResponseLost);
    const [lostWrite, repetition] = lostIndex === -1 ? [] : group.slice(lostIndex);
    if (lostWrite === undefined || repetition === undefined) return [];

    const mayBeRemoved = removals.some(
      ({ node, time }) => node === lostWrite.node && time >= lostWrite.time && time <= repetition.time,
    );
    if (mayBeRemoved) return [];
    return describeRepetition(lostWrite, { doWritesDiffer });
  });
}

function describeRepetition(
  { node, time, value }: WriteOp,
  { doWritesDiffer }: { readonly doWritesDiffer: boolean },
): readonly RepeatedWrite[] {
  const place = { lostAt: time, node };
  if (value.effect === 'post') {
    // A POST that is often the same, such as a query or a poll, is evidently safe to repeat.
    const text =
      `${node} accepted the same "${value.name}" twice, because it was sent again after its response was lost, and ` +
      'its headers have no idempotency key. Check that a repetition is harmless.';
    return doWritesDiffer ? [{ ...place, isDuplicate: false, text }] : [];
  }

  const observation = `${node} committed "${value.name}" twice with the same values`;
  const text = doWritesDiffer
    ? `${observation}, and added a row each time. The insert was sent again after the response to its commit was lost.`
    : `${observation}, but the lab cannot tell whether that was a retry. Make each call of the workload write ` +
      'different values.';
  return [{ ...place, isDuplicate: doWritesDiffer, text }];
}
