/**
 * Judges what clients read from the registers. Every written value is unique, so each read names the write that it saw.
 * These judges report a violation only where real time leaves no doubt.
 */
import { createFinding, requireCoverage, createUnknownFinding } from '../../core/checker.ts';
import type { CoverageCondition, Finding, Violation } from '../../core/checker.ts';
import { isOnRegister } from './adapter-lines.ts';
import type { Operation } from './adapter-lines.ts';
import type { Observed } from './observed.ts';
import { overlap } from './conditions.ts';
import { decide } from './linearizability.ts';

/** Fewer reads with a value prove little. */
const READS_MIN = 10;

export function linearizable(observed: Observed): Finding {
  const registers = registersOf(observed);
  const decisions = registers.map((register) => ({ key: register.key, decision: decide(register.all) }));
  const violations: Violation[] = decisions.flatMap(({ key, decision }) => {
    if (decision.is !== 'impossible') return [];
    const { f, value, node, isMismatch } = decision.stuck;
    const held = shown(decision.value);
    if (isMismatch === true)
      return violation(
        `${key}: ${node} refused a cas as a mismatch, but the key had the expected ${held}`,
        decision.stuck,
      );
    return violation(
      `${key}: no order fits the ${f} of ${shown(value)} on ${node}; the longest order ends with ${held}`,
      decision.stuck,
    );
  });
  violations.push(...unreadKeys(observed));
  const open = decisions.find(({ decision }) => decision.is === 'undecided');
  if (violations.length === 0 && open !== undefined)
    return createUnknownFinding(`${open.key}: no decision after ${open.decision.states} states`);
  const count = registers.reduce((sum, { all }) => sum + all.length, 0);
  const hasSwaps = registers.some(({ writes }) => writes.some(({ f }) => f === 'cas'));
  return requireCoverage(
    createFinding(violations, `${count} operations on ${registers.length} keys`),
    enoughReads(registers),
    [registers.some(({ all }) => overlap(all)), 'no write overlapped another operation'],
    [!hasSwaps || registers.some(hasRightRefusal), 'no cas of an old value was refused'],
  );
}

/** The final reads are reads too. They begin after all writes, so each must show the last one that was acknowledged. */
function unreadKeys({ operations, finals }: Observed): readonly Violation[] {
  const lastWrites = operations.filter(
    ({ f, outcome }) => (f === 'add' || f === 'update') && outcome === 'ok',
  );
  const acknowledged = new Set(lastWrites.map(({ key }) => key));
  return finals.flatMap(({ missing, node, at }) =>
    missing
      .filter((key) => acknowledged.has(key))
      .map((key) => ({
        what: `in the end, ${node} does not show the acknowledged write of ${key}`,
        at,
        node,
      })),
  );
}

/** Whether a node that takes writes has refused a swap whose expected value was certainly replaced. */
function hasRightRefusal({ writes, writeOf }: Register): boolean {
  const acknowledged = writes.filter(({ outcome }) => outcome === 'ok');
  const writers = new Set(acknowledged.map(({ node }) => node));
  return writes.some(({ from, outcome, node, invokedAt }) => {
    const expected = from === undefined ? undefined : writeOf.get(from);
    if (outcome !== 'fail' || expected === undefined || !writers.has(node)) return false;
    return acknowledged.some((later) => isBefore(expected, later) && later.endedAt < invokedAt);
  });
}

/** A read is stale if a later write than the one it saw was acknowledged before the read began. */
export function noStaleReads(observed: Observed): Finding {
  const registers = registersOf(observed);
  const violations = registers.flatMap(({ key, reads, writes, writeOf }) => {
    const acknowledged = writes.filter(({ outcome }) => outcome === 'ok');
    return reads.flatMap((read) => {
      const showed = `${key}: ${read.node} showed ${shown(read.value)}`;
      const source = read.value === null ? null : writeOf.get(read.value);
      if (
        source === undefined ||
        source?.outcome === 'fail' ||
        (source?.invokedAt ?? -Infinity) > read.endedAt
      )
        return violation(`${showed}, which nobody had written, or which was refused`, read);
      const newer = acknowledged.find((write) => write.endedAt < read.invokedAt && isBefore(source, write));
      if (newer === undefined) return [];
      const ms = Math.round(read.invokedAt - newer.endedAt);
      return violation(`${showed}, although ${shown(newer.value)} was acknowledged ${ms} ms before`, read);
    });
  });
  return requireCoverage(
    createFinding([...violations, ...unreadKeys(observed)], `${readsOf(registers)} reads with a value`),
    enoughReads(registers),
  );
}

/** One node's client never reads an older write after a newer one. A read that cannot be judged prevents a pass. */
export function monotonicReads(observed: Observed): Finding {
  const registers = registersOf(observed);
  const steps = registers.flatMap((register) =>
    [...Map.groupBy(register.reads, ({ node }) => node).values()]
      .flatMap((reads) => [...stepsBack(reads, register)])
      .toSorted((a, b) => a.read.invokedAt - b.read.invokedAt),
  );
  const violations = steps
    .filter(({ isCertain }) => isCertain)
    .map(({ what, read }) => violation(what, read));
  if (violations.length === 0 && steps[0] !== undefined) return createUnknownFinding(steps[0].what);
  return requireCoverage(
    createFinding(violations, `${readsOf(registers)} reads with a value`),
    enoughReads(registers),
  );
}

/**
 * A read goes back if its write ended before the write of an earlier read began. Overlapping writes may take effect in
 * either order, but only in one: so a read also goes back if it returns to a value that the node has left. Reads that
 * overlap are not compared.
 *
 * @param reads of one node, by start time
 */
function* stepsBack(
  reads: readonly Operation[],
  { key, writes, writeOf }: Register,
): Generator<{ readonly read: Operation; readonly what: string; readonly isCertain: boolean }> {
  const writesOf = Map.groupBy(writes, ({ value }) => value);
  const sourceOf = ({ value }: Operation): Operation | undefined =>
    writesOf.get(value)?.length === 1 ? writeOf.get(value) : undefined;
  // What the node has shown in the reads that have ended.
  const firstShownAt = new Map<string | null, number>();
  let newest: Operation | undefined;
  let last: Operation | undefined;
  let lastOfOtherValue: Operation | undefined;
  const remember = (ended: Operation): void => {
    const source = sourceOf(ended);
    if (source !== undefined && source.invokedAt > (newest?.invokedAt ?? -Infinity)) newest = source;
    if (!firstShownAt.has(ended.value)) firstShownAt.set(ended.value, ended.endedAt);
    if (last?.value !== ended.value) lastOfOtherValue = last;
    last = ended;
  };
  const unended = reads.toSorted((a, b) => b.endedAt - a.endedAt);
  for (const read of reads) {
    while ((unended.at(-1)?.endedAt ?? Infinity) < read.invokedAt) remember(unended.pop() as Operation);
    const showed = `${key}: ${read.node} showed ${shown(read.value)}`;
    const after = ({ value }: Operation): string => `${showed} after the newer ${shown(value)}`;
    const source = read.value === null ? null : sourceOf(read);
    const other = last?.value === read.value ? lastOfOtherValue : last;
    if (source === undefined)
      yield { read, what: `${showed}, which cannot be traced to one write`, isCertain: false };
    else if (newest !== undefined && isBefore(source, newest))
      yield { read, what: after(newest), isCertain: true };
    else if (other !== undefined && other.invokedAt > (firstShownAt.get(read.value) ?? Infinity)) {
      // Until a write is answered, an adapter or a proxy may send it again.
      const mayBeRetried = writesOf
        .get(read.value)
        ?.some(({ outcome, endedAt }) => outcome === 'info' || endedAt >= other.invokedAt);
      yield mayBeRetried === true
        ? {
            read,
            what: `${key}: ${read.node} returned to ${shown(read.value)}, whose write may have been sent twice`,
            isCertain: false,
          }
        : { read, what: after(other), isCertain: true };
    }
  }
}

interface Register {
  readonly key: string;
  readonly all: readonly Operation[];
  /** successful reads, by start time */
  readonly reads: readonly Operation[];
  readonly writes: readonly Operation[];
  readonly writeOf: ReadonlyMap<string | null, Operation>;
}

function registersOf(observed: Observed): readonly Register[] {
  const operations = observed.operations.filter(isOnRegister).toSorted((a, b) => a.invokedAt - b.invokedAt);
  return Array.from(
    Map.groupBy(operations, ({ key }) => key),
    ([key, all]) => {
      const writes = all.filter(({ f }) => f !== 'read');
      const reads = all.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
      const readsByValue = Map.groupBy(reads, ({ value }) => value);
      const sources = writes.map(
        (write) => [write.value, asSeen(write, readsByValue.get(write.value) ?? [])] as const,
      );
      return { key, all, reads, writes, writeOf: new Map(sources) };
    },
  );
}

/** A write without an answer has taken effect by the end of the first read that saw it. */
function asSeen(write: Operation, reads: readonly Operation[]): Operation {
  if (write.outcome !== 'info') return write;
  return {
    ...write,
    outcome: 'ok',
    endedAt: reads.reduce((first, read) => Math.min(first, read.endedAt), Infinity),
  };
}

/** @param first null: the beginning, when no key has a value */
function isBefore(first: Operation | null, second: Operation): boolean {
  return first === null || (first.outcome === 'ok' && first.endedAt < second.invokedAt);
}

function readsOf(registers: readonly Register[]): number {
  return registers.flatMap(({ reads }) => reads).filter(({ value }) => value !== null).length;
}

function enoughReads(registers: readonly Register[]): CoverageCondition {
  const count = readsOf(registers);
  return [count >= READS_MIN, `only ${count} reads with a value`];
}

function violation(what: string, { invokedAt, node }: Operation): Violation {
  return { what, at: invokedAt, node };
}

function shown(value: string | null): string {
  return value ?? '∅';
}
