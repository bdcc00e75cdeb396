/**
 * Defines the baseline of a sweep (see ./command.ts): the findings and the unreached fault points that a team has
 * accepted, each with a reason. Only what the baseline does not cover keeps a sweep from passing.
 */
import { z } from 'zod';
import { parseText, readText } from '../core/util/files.ts';
import type { SweepFinding } from './state.ts';
import { getTrialKey } from './trials.ts';
import type { Trial } from './trials.ts';

const Text = z.string().trim().min(1).max(2_000);
const REASON_PLACEHOLDER = 'WHY';
const Reason = Text.refine((reason) => reason !== REASON_PLACEHOLDER, 'must say why this is accepted');

const AcceptedFinding = z.strictObject({
  /** The name of the check that fails. */
  check: Text,
  /** The names of the fault points. A `*` matches any text. */
  points: z.array(Text).min(1),
  /** The names of the faults at those points. Default: all faults. */
  faults: z.array(Text).min(1).optional(),
  reason: Reason,
});
export type AcceptedFinding = z.infer<typeof AcceptedFinding>;

const BaselineFile = z.strictObject({
  findings: z.array(AcceptedFinding).default([]),
  unreached: z.array(z.strictObject({ point: Text, reason: Reason })).default([]),
});

export class Baseline {
  readonly findings: readonly AcceptedFinding[];
  /** The names of the points that need not be reached. */
  readonly unreachedPoints: readonly string[];

  constructor({ findings = [], unreached = [] }: Partial<z.infer<typeof BaselineFile>> = {}) {
    this.findings = findings;
    this.unreachedPoints = unreached.map(({ point }) => point);
  }

  /** @throws BadFileError if the file cannot be read, or is invalid. */
  static read(file: string): Baseline {
    // A file that has only comments is an empty baseline.
    return new Baseline(parseText(readText(file), BaselineFile.nullable(), file) ?? {});
  }

  /** Returns the entry that allows this checker to fail in this trial, if there is one. */
  findEntry(checker: string, trial: Trial): AcceptedFinding | undefined {
    return this.findings.find(
      (entry) => toCheckName(entry.check) === toCheckName(checker) && coversTrial(entry, trial),
    );
  }

  /** Returns the entries that cover a finding. The list is empty unless they cover every trial of that finding. */
  listEntries(finding: SweepFinding): readonly AcceptedFinding[] {
    const entries = listFailedTrials(finding).map((trial) => this.findEntry(finding.evidence.checker, trial));
    return entries.every((entry) => entry !== undefined) ? [...new Set(entries)] : [];
  }

  accepts(finding: SweepFinding): boolean {
    return this.listEntries(finding).length > 0;
  }

  /** Returns the keys of the trials that belong to the accepted findings among these. */
  listAcceptedKeys(findings: readonly SweepFinding[]): ReadonlySet<string> {
    const acceptedFindings = findings.filter((finding) => this.accepts(finding));
    return new Set(acceptedFindings.flatMap(listFailedTrials).map(getTrialKey));
  }
}

/** Lists the trials that cause a finding. Before it has been reproduced, any of its suspects may be the cause. */
export function listFailedTrials({ reproduction, suspects, similarTrials }: SweepFinding): readonly Trial[] {
  return [...(reproduction?.steps ?? suspects), ...similarTrials];
}

export function coversTrial({ points, faults }: AcceptedFinding, { point, variant }: Trial): boolean {
  const isMatch = (pattern: string): boolean => {
    const parts = pattern.split('*').map((part) => part.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&'));
    return new RegExp(`^${parts.join('.*')}$`, 's').test(point.name);
  };
  return points.some(isMatch) && (faults?.includes(variant) ?? true);
}

/** Formats the line that accepts a finding if it is added under `findings`. JSON is also valid YAML. */
export function formatBaselineEntry(finding: SweepFinding): string {
  const trials = listFailedTrials(finding);
  const points = [...new Set(trials.map(({ point }) => JSON.stringify(point.name)))].join(', ');
  const faults = [...new Set(trials.map(({ variant }) => variant))].join(', ');
  const check = toCheckName(finding.evidence.checker);
  return `- { check: ${check}, points: [${points}], faults: [${faults}], reason: ${REASON_PLACEHOLDER} }`;
}

/** A project that does not recover fails the checkers `recovery` and `limits`, and either may be reported. */
function toCheckName(checker: string): string {
  return checker === 'limits' ? 'recovery' : checker;
}
