/** What `verify` prints about a pack that it has not refused. No line may begin with free text from the pack. */
import type { Results } from '../core/run/results.ts';
import { oneLine, table } from '../report/text.ts';
import type { Target } from '../core/target.ts';
import { unjudgedIn } from './judge-again.ts';
import { isOfFixedGate, shippedAs } from './shipped.ts';
import type { Verified } from './verify.ts';

const NOT_COMPARED =
  "NOT COMPARED with a gate of yours: the packer has chosen the target's name, its scenarios and their claims.";

/** @param isTrusted the reader has named the signer's fingerprint */
export function renderVerified(
  { manifest, signer, runs, missing, scope }: Verified,
  isTrusted: boolean,
  target: Target | null,
): string {
  const { run, verdict, commit, dirty, packedAt, files } = manifest;
  const about = [
    `pack ${run}: the signature and the hashes of ${files.length} files are valid`,
    `packed ${packedAt} (time: the packer's clock)`,
    `from ${commit ?? 'no commit'}${dirty ? ' with uncommitted changes' : ''}`,
    `signed by ${signer}${isTrusted ? ', the trusted key' : ''}`,
    ...(scope === null ? [] : [`gate: ${describeScope(scope, missing)}`]),
  ];
  const early = runs.filter(({ results }) => unjudgedIn(results).length > 0);
  const but = early.length === 0 ? '' : `, but ${early.length} of ${runs.length} runs could not be judged`;
  const lines = [
    ...about.map(oneLine),
    '',
    ...table(
      ['judged again', 'verdict', 'claims', 'calls ok', ''],
      runs.map(({ results, checks, known }) => [
        `${describeScenario(results.scenario, results, target)} on ${results.nodes.length} ${results.backend}`,
        results.verdict.toUpperCase(),
        `${checks.filter((check) => check.verdict === 'pass').length} of ${checks.length} hold`,
        String(results.calls.ok),
        remarkOn(results, known?.breaks ?? [], target),
      ]),
    ),
    ...(missing.length === 0
      ? []
      : [`PARTIAL: ${missing.length} of the gate's scenarios are missing: ${missing.join(', ')}`]),
    ...(runs.every(({ results }) => isOfFixedGate(results, target)) ? [] : [NOT_COMPARED]),
    ...linesOfEarly(runs, target),
    `${isTrusted ? 'VERIFIED' : 'INTACT'}: judged again, the verdict is ${verdict.toUpperCase()} as before${but}`,
    ...(isTrusted
      ? []
      : [
          'NOT VERIFIED: signed by an unknown key, and anybody can make one.',
          'Get the fingerprint from a source that you trust, and repeat with --trust FINGERPRINT.',
        ]),
  ];
  return `${lines.join('\n')}\n`;
}

function describeScope(scope: NonNullable<Verified['scope']>, missing: Verified['missing']): string {
  if (scope === 'quick') return 'quick, which is only a part of the whole gate';
  if (scope === 'unrecorded')
    return 'an older lab made this pack, and did not record whether it was quick or full';
  return missing.length === 0 ? 'full' : 'started as full, but this pack has only a part of it';
}

/** Names the runs that ended early, and the chapters that were skipped; empty if there are none. */
function linesOfEarly(runs: Verified['runs'], target: Target | null): readonly string[] {
  const early = runs
    .map(({ results }) => unjudgedIn(results).map((name) => describeScenario(name, results, target)))
    .filter((names) => names.length > 0);
  if (early.length === 0) return [];
  const names = oneLine(early.flat().join(', '));
  return [
    `NOT JUDGED: ${early.length} of ${runs.length} runs ended early, according to the packer: ${names}`,
    'A failed run whose history was cut would look the same. Repeat these runs yourself.',
  ];
}

/** Another target's scenario is shown with that target's name, so that it cannot pass for one of the verifier's. */
function describeScenario(name: string, results: Results, target: Target | null): string {
  return isOfFixedGate(results, target) ? name : `${results.target}/${name}`;
}

function remarkOn(results: Results, breaks: readonly string[], target: Target | null): string {
  if (isOfFixedGate(results, target)) return shippedAs(results, target) ? '' : "the packer's own scenario";
  return `the packer's own claims${breaks.length === 0 ? '' : `; known to break ${breaks.join(', ')}`}`;
}
