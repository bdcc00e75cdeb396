/** Converts findings between their in-memory form, with messages, and their stored form, with texts. */
import type { CheckResult } from '../checkers/checker.ts';
import type { Evidence } from '../kernel/fault.ts';
import type { Localized } from '../kernel/messages/message.ts';
import type { Measurement } from '../nemesis/lab.ts';
import type { Phrasebook } from './phrasebook.ts';
import type { Proof, Results } from './results.ts';

/** The evidence of a fault, and what it proves. */
export interface Proven {
  readonly what: Localized;
  /** on the history's clock */
  readonly at: number;
  readonly evidence: Pick<Evidence, 'ok' | 'checks' | 'dropped' | 'droppedBytes'>;
}

type Check = Results['checks'][number];

export function writeCheck({ claim, detail, violations, ...rest }: CheckResult, book: Phrasebook): Check {
  return {
    ...rest,
    claim: book.write(claim),
    detail: book.write(detail),
    violations: violations.map(({ what, at, node }) => ({ text: book.write(what), at, node })),
  };
}

export function readCheck({ claim, detail, violations, ...rest }: Check, book: Phrasebook): CheckResult {
  const { numbers, promises, ...others } = rest;
  return {
    ...others,
    claim: book.read(claim),
    detail: book.read(detail),
    violations: violations.map(({ text, at, node }) => ({ what: book.read(text), at, node })),
    ...(numbers === undefined ? {} : { numbers }),
    ...(promises === undefined ? {} : { promises }),
  };
}

export function writeProof({ what, at, evidence }: Proven, book: Phrasebook): Proof {
  const checks = evidence.checks.map(({ claim, holds }) => ({ claim: book.write(claim), holds }));
  return { what: book.write(what), at, evidence: { ...evidence, checks } };
}

export function readProof({ what, at, evidence }: Proof, book: Phrasebook): Proven {
  const checks = evidence.checks.map(({ claim, holds }) => ({ claim: book.read(claim), holds }));
  return { what: book.read(what), at, evidence: { ...evidence, checks } };
}

/** JSON has no Infinity, so "never" is stored as null. */
export function writeMeasurement(
  { what, ms, ...rest }: Measurement,
  book: Phrasebook,
): Results['measurements'][number] {
  return { what: book.write(what), ...rest, ms: Number.isFinite(ms) ? ms : null };
}
