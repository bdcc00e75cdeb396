/**
 * Formats the report that the command `verify` prints for an evidence pack (a signed archive of test results) that has
 * passed verification. A pack contains a single run, or the runs of a gate. A gate is the set of scenarios that every
 * change to a system must pass.
 *
 * The verifier is the user of the command, and does not trust the pack's author. No line may therefore begin with free
 * text from the pack, because that text could imitate a line of the report.
 */
import type { RunResults } from '../core/run/results.ts';
import { toSafeLine, renderTextTable } from '../report/text.ts';
import type { Target } from '../core/target.ts';
import { hasOmittedFaults, listUnevaluatedScenarios } from './reevaluation.ts';
import { belongsToFixedGate, findShippedScenario } from './shipped-scenarios.ts';
import type { VerifiedPack } from './verification.ts';

const NOT_COMPARED_WARNING =
  "NOT COMPARED with your own list of required scenarios: the pack's author chose the target's name, its " +
  'scenarios and their claims. Check that they cover what you need.';

/**
 * Returns the report: a description of the pack, a table of its runs, any warnings, and the verdict.
 *
 * @param isSignerTrusted Whether the user has named the signer's fingerprint with `--trust`.
 * @param target The verifier's own definition of the system under test, or null if the verifier has none. A target may
 *   have a "fixed gate", a built-in list of required scenarios with which the pack is compared.
 */
export function renderVerificationReport(
  pack: VerifiedPack,
  isSignerTrusted: boolean,
  target: Target | null,
): string {
  const lines = [
    ...describePack(pack, isSignerTrusted),
    '',
    ...renderRunTable(pack.runs, target),
    ...listCoverageWarnings(pack, target),
    ...listUnevaluatedRunWarnings(pack.runs, target),
    ...describeVerdict(pack, isSignerTrusted),
  ];
  return `${lines.join('\n')}\n`;
}

function describePack(pack: VerifiedPack, isSignerTrusted: boolean): readonly string[] {
  const { run: runOrGateId, commit, dirty, packedAt, files } = pack.manifest;
  const lines = [
    `pack ${runOrGateId}: the signature and the hashes of ${files.length} files are valid`,
    `packed ${packedAt} (according to the clock of the pack's author)`,
    `from ${commit ?? 'no commit'}${dirty ? ' with uncommitted changes' : ''}`,
    `signed by ${pack.signer}${isSignerTrusted ? ', the trusted key' : ''}`,
  ];
  // The scope is null if the pack contains a single run.
  if (pack.scope !== null) lines.push(`gate: ${describeScope(pack.scope, pack)}`);
  return lines.map(toSafeLine);
}

/** Describes how much of the gate the pack covers. */
function describeScope(
  scope: NonNullable<VerifiedPack['scope']>,
  { missing: missingScenarios, runs }: VerifiedPack,
): string {
  if (scope === 'quick') return 'quick, which is only a part of the whole gate';

  const isComplete = missingScenarios.length === 0 && !runs.some(hasOmittedFaults);
  return isComplete ? 'full' : 'started as full, but this pack has only a part of it';
}

function renderRunTable(runs: VerifiedPack['runs'], target: Target | null): readonly string[] {
  const rows = runs.map((run) => {
    const { results, checks } = run;
    const scenarioName = formatScenarioName(results.scenario, results, target);
    const passedChecks = checks.filter((check) => check.verdict === 'pass');
    // The pack's author can declare that certain checkers are expected to fail in a run.
    const checkersKnownToFail = run.known?.breaks ?? [];
    return [
      `${scenarioName} on ${results.nodes.length} ${results.backend}`,
      results.verdict.toUpperCase(),
      `${passedChecks.length} of ${checks.length} passed`,
      String(results.calls.ok),
      describeScenarioOrigin(results, checkersKnownToFail, target),
    ];
  });
  return renderTextTable(['checked again', 'verdict', 'claims', 'calls ok', ''], rows);
}

/** Warns if the pack lacks scenarios or faults of the verifier's gate, or if it was not compared with that gate. */
function listCoverageWarnings(pack: VerifiedPack, target: Target | null): readonly string[] {
  const warnings: string[] = [];

  const missingScenarios = pack.missing;
  if (missingScenarios.length > 0)
    warnings.push(
      `PARTIAL: ${missingScenarios.length} of the gate's scenarios are missing: ${missingScenarios.join(', ')}`,
    );

  for (const { results, omittedFaultKinds } of pack.runs.filter(hasOmittedFaults)) {
    warnings.push(
      `PARTIAL: ${results.scenario} ran without these faults: ${omittedFaultKinds.join(', ')}. Either the cluster ` +
        "did not support them, or the pack's author has removed them. Repeat this run yourself, on containers.",
    );
  }

  const wasComparedWithGate = pack.runs.every(({ results }) => belongsToFixedGate(results, target));
  if (!wasComparedWithGate) warnings.push(NOT_COMPARED_WARNING);

  return warnings;
}

/** Warns about runs that ended early or skipped scenarios. Returns no lines if there are no such runs. */
function listUnevaluatedRunWarnings(runs: VerifiedPack['runs'], target: Target | null): readonly string[] {
  const unevaluatedRuns = listUnevaluatedRuns(runs);
  if (unevaluatedRuns.length === 0) return [];

  const scenarioNames = unevaluatedRuns.flatMap(({ results }) =>
    listUnevaluatedScenarios(results).map((name) => formatScenarioName(name, results, target)),
  );
  const nameList = toSafeLine(scenarioNames.join(', '));
  return [
    `NOT CHECKED: ${unevaluatedRuns.length} of ${runs.length} runs ended early, according to the pack's ` +
      `author: ${nameList}`,
    'A failed run whose history was truncated would look the same. Repeat these runs yourself.',
  ];
}

function describeVerdict({ manifest, runs }: VerifiedPack, isSignerTrusted: boolean): readonly string[] {
  const status = isSignerTrusted ? 'VERIFIED' : 'INTACT';
  const unevaluatedCount = listUnevaluatedRuns(runs).length;
  const caveat =
    unevaluatedCount === 0 ? '' : `, but ${unevaluatedCount} of ${runs.length} runs could not be checked`;
  const verdictLine = `${status}: checked again, the verdict is ${manifest.verdict.toUpperCase()} as before${caveat}`;
  if (isSignerTrusted) return [verdictLine];

  return [
    verdictLine,
    'NOT VERIFIED: signed by an unknown key, so anybody could have created this pack.',
    "Get the signer's fingerprint from a source that you trust, and verify again with --trust FINGERPRINT.",
  ];
}

/** Returns the runs that have at least one scenario that no checker has evaluated. */
function listUnevaluatedRuns(runs: VerifiedPack['runs']): VerifiedPack['runs'] {
  return runs.filter(({ results }) => listUnevaluatedScenarios(results).length > 0);
}

/**
 * Returns a scenario's name for the report. A scenario outside the verifier's gate is prefixed with the name of its own
 * target, so that a reader cannot mistake it for one of the verifier's scenarios.
 */
function formatScenarioName(name: string, results: RunResults, target: Target | null): string {
  return belongsToFixedGate(results, target) ? name : `${results.target}/${name}`;
}

/**
 * Returns a remark if the pack's author has defined the scenario or its claims. Returns an empty string if the scenario
 * ships with the verifier's own target.
 */
function describeScenarioOrigin(
  results: RunResults,
  checkersKnownToFail: readonly string[],
  target: Target | null,
): string {
  if (belongsToFixedGate(results, target)) {
    const isShippedScenario = findShippedScenario(results, target) !== undefined;
    return isShippedScenario ? '' : "scenario defined by the pack's author";
  }

  const knownFailures =
    checkersKnownToFail.length === 0 ? '' : `; known to violate ${checkersKnownToFail.join(', ')}`;
  return `claims defined by the pack's author${knownFailures}`;
}
