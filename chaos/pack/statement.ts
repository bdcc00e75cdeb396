/**
 * A pack's result in a standard format: an in-toto Statement with the predicate `test-result`. It depends only on the
 * pack, so a verifier rebuilds it and compares.
 *
 * @see https://github.com/in-toto/attestation/blob/main/spec/predicates/test-result.md
 */
import type { Verdict } from '../kernel/verdict.ts';
import type { Known, Results } from '../reports/results.ts';
import type { Manifest } from './manifest.ts';

export const STATEMENT_TYPE = 'https://in-toto.io/Statement/v1';

export interface PackedRun {
  readonly results: Results;
  /** only in the gate of a target */
  readonly known?: Known | undefined;
}

export interface Contents {
  readonly manifest: Manifest;
  /** of the whole archive, with its seal */
  readonly sha256: string;
  /** one run, or the runs of a gate in their order */
  readonly runs: readonly PackedRun[];
}

type Result = 'PASSED' | 'WARNED' | 'FAILED';

export function statementOf({ manifest, sha256, runs }: Contents): object {
  const namesOf = (wanted: Result): readonly string[] =>
    runs.filter((run) => resultOfRun(run) === wanted).map(({ results }) => results.scenario);
  const knownToBreak = runs.flatMap(({ results, known }) =>
    (known?.breaks ?? []).map((claim) => ({ test: results.scenario, claim })),
  );
  return {
    _type: STATEMENT_TYPE,
    subject: [
      { name: `${manifest.run}.evidence.tar.gz`, digest: { sha256 } },
      ...imagesOf(runs).map(subjectOf),
    ],
    predicateType: 'https://in-toto.io/attestation/test-result/v0.1',
    predicate: {
      result: resultOf(manifest.verdict),
      configuration: manifest.files
        .filter(({ path }) => path.endsWith('schedule.json'))
        .map((file) => ({ name: file.path, digest: { sha256: file.sha256 } })),
      passedTests: namesOf('PASSED'),
      warnedTests: namesOf('WARNED'),
      failedTests: namesOf('FAILED'),
      aethel: {
        verdict: manifest.verdict,
        backends: [...new Set(runs.map(({ results }) => results.backend))],
        commit: manifest.commit,
        dirty: manifest.dirty,
        packedAt: manifest.packedAt,
        time: "the packer's clock",
        ...(knownToBreak.length > 0 && { knownToBreak }),
      },
    },
  };
}

export type UsedImage = Results['environment']['images'][number];

/** The images of these runs, without duplicates. */
export function imagesOf(runs: readonly PackedRun[]): readonly UsedImage[] {
  const all = runs.flatMap(({ results }) => results.environment.images);
  return [...new Map(all.map((image) => [image.id, image])).values()];
}

export function subjectOf({ name, id }: UsedImage) {
  return { name, digest: { sha256: id.replace('sha256:', '') } };
}

/** An experiment that breaks a claim as expected lets its gate pass, but is never listed as passed. */
function resultOfRun({ results, known }: PackedRun): Result {
  if (known === undefined) return resultOf(results.verdict);
  return known.verdict === 'pass' && results.verdict !== 'pass' ? 'WARNED' : resultOf(known.verdict);
}

/** The standard has no result for a run that proves nothing. It becomes WARNED, and `verdict` keeps ours. */
function resultOf(verdict: Verdict): Result {
  return verdict === 'pass' ? 'PASSED' : verdict === 'fail' ? 'FAILED' : 'WARNED';
}
