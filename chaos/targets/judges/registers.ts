/**
 * Judges what clients read from the registers. Every written value is unique, so each read names the write that it saw.
 * These judges report a violation only where real time leaves no doubt.
 */
import { judged, unknown } from '../../checkers/checker.ts';
import type { Finding, Violation } from '../../checkers/checker.ts';
import { say } from '../../kernel/messages/message.ts';
import type { Spoken } from '../../kernel/messages/message.ts';
import { linesOf } from '../history.ts';
import type { Line, Operation } from '../history.ts';
import { decide } from './linearizability.ts';

/** Fewer reads with a value prove little. */
const READS_MIN = 10;

export function linearizable(lines: readonly Line[]): Finding {
  const registers = registersOf(lines);
  const decisions = registers.map((register) => ({ key: register.key, decision: decide(register.all) }));
  const violations = decisions.flatMap(({ key, decision }) => {
    if (decision.is !== 'impossible') return [];
    const { f, value, node } = decision.stuck;
    const held = shown(decision.value);
    return violation(say('target.no-order', { key, f, value: shown(value), node, held }), decision.stuck);
  });
  const open = decisions.find(({ decision }) => decision.is === 'undecided');
  if (violations.length === 0 && open !== undefined)
    return unknown(say('target.undecided', { key: open.key, states: open.decision.states }));
  const count = registers.reduce((sum, { all }) => sum + all.length, 0);
  return ifEnough(registers, violations, say('target.ordered', { count, keys: registers.length }));
}

/** A read is stale if a later write than the one it saw was acknowledged before the read began. */
export function noStaleReads(lines: readonly Line[]): Finding {
  const registers = registersOf(lines);
  const violations = registers.flatMap(({ key, reads, writes, writeOf }) => {
    const acknowledged = writes.filter(({ outcome }) => outcome === 'ok');
    return reads.flatMap((read) => {
      const facts = { key, node: read.node, value: shown(read.value) };
      const source = read.value === null ? null : writeOf.get(read.value);
      if (
        source === undefined ||
        source?.outcome === 'fail' ||
        (source?.invokedAt ?? -Infinity) > read.endedAt
      )
        return violation(say('target.dirty', facts), read);
      const newer = acknowledged.find((write) => write.endedAt < read.invokedAt && isBefore(source, write));
      if (newer === undefined) return [];
      const ms = Math.round(read.invokedAt - newer.endedAt);
      return violation(say('target.stale', { ...facts, newer: shown(newer.value), ms }), read);
    });
  });
  return ifEnough(registers, violations, say('target.reads', { count: readsOf(registers) }));
}

/** One node's client never reads an older write after a newer one. */
export function monotonicReads(lines: readonly Line[]): Finding {
  const registers = registersOf(lines);
  const violations = registers.flatMap(({ key, reads, writeOf }) => {
    const newest = new Map<string, Operation>();
    return reads.flatMap((read) => {
      const { node } = read;
      const [source, before] = [read.value === null ? null : writeOf.get(read.value), newest.get(node)];
      if (source === undefined) return [];
      if (source !== null && source.invokedAt > (before?.invokedAt ?? -Infinity)) newest.set(node, source);
      if (before === undefined || !isBefore(source, before)) return [];
      const facts = { key, node, value: shown(read.value), newer: shown(before.value) };
      return violation(say('target.backwards', facts), read);
    });
  });
  return ifEnough(registers, violations, say('target.reads', { count: readsOf(registers) }));
}

interface Register {
  readonly key: string;
  readonly all: readonly Operation[];
  /** successful reads, by start time */
  readonly reads: readonly Operation[];
  readonly writes: readonly Operation[];
  readonly writeOf: ReadonlyMap<string | null, Operation>;
}

function registersOf(lines: readonly Line[]): readonly Register[] {
  const operations = linesOf(lines, 'operation')
    .filter(({ f }) => f === 'read' || f === 'write' || f === 'cas')
    .toSorted((a, b) => a.invokedAt - b.invokedAt);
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

function ifEnough(registers: readonly Register[], violations: readonly Violation[], detail: Spoken): Finding {
  const count = readsOf(registers);
  if (violations.length === 0 && count < READS_MIN) return unknown(say('target.few-reads', { count }));
  return judged(violations, detail);
}

function violation(what: Spoken, { invokedAt, node }: Operation): Violation {
  return { what, at: invokedAt, node };
}

function shown(value: string | null): string {
  return value ?? '∅';
}
