/**
 * Verifies an evidence pack for the command `verify`. An evidence pack is a signed archive with the results of one test
 * run, or of a gate (a set of scenarios that must all pass). Its manifest describes the content and states the verdict.
 *
 * The signature is checked first. Then every run in the pack is evaluated again, and the pack is refused if its files
 * contradict each other.
 *
 * `target` is the verifier's own definition of the system under test, or null if it has none. If the target's code
 * lists the scenarios of its gate, the gate is called *fixed*. The pack is then also compared with that list.
 */
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { makeScratchDirectory, removeLabDirectory } from '../backends/processes/run-file.ts';
import { listRunScenarios, summarizeRunForGate } from '../core/run/results.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import type { Verdict } from '../core/verdict.ts';
import type { GateResults, GateScope, KnownFailures, RunResults } from '../core/run/results.ts';
import { RUN_FILES, readGate } from '../core/run/run-directory.ts';
import { applyKnownFailures, computeGateVerdict } from '../core/run/verdict.ts';
import { listGateEntries } from '../core/target.ts';
import type { Target } from '../core/target.ts';
import { hasOmittedFaults, reevaluateRun } from './reevaluation.ts';
import type { RunReevaluation } from './reevaluation.ts';
import { belongsToFixedGate, findShippedScenario } from './shipped-scenarios.ts';
import type { Manifest } from './manifest.ts';
import { openPack, PackRefusedError } from './pack-reader.ts';
import type { OpenedPack } from './pack-reader.ts';

/** The last sentence of the error message for a pack whose files contradict each other. */
const INCONSISTENT_PACK_ADVICE =
  'The pack contradicts itself, so do not rely on it; request a new pack from its author';

/** The new evaluation of one run in a pack. */
interface VerifiedRun extends RunReevaluation {
  /** The checkers that the gate expects to fail in this run, if any. A fixed gate never expects a failure. */
  readonly known?: KnownFailures | undefined;
}

export interface VerifiedPack extends OpenedPack {
  readonly runs: readonly VerifiedRun[];
  /**
   * The scenarios of a fixed gate that the pack lacks, for example because only the quick subset of the gate was run.
   * The list is empty for any other pack.
   */
  readonly missing: readonly string[];
  /**
   * Whether the pack contains all scenarios of a fixed gate, with all their faults. It is false for a single run and
   * for other gates.
   */
  readonly isWholeGate: boolean;
  /** Whether the pack declares itself as the `quick` or the `full` gate, or null if it contains a single run. */
  readonly scope: GateScope | null;
}

/** The part of the verification's result that comes from the runs, and not from the signature. */
type PackEvaluation = Pick<VerifiedPack, 'runs' | 'missing' | 'isWholeGate' | 'scope'>;

/** A gate's summary of one of its runs. */
type GateRunEntry = GateResults['runs'][number];

/**
 * Verifies the pack in a file.
 *
 * @param trustedFingerprint The fingerprint of the key that must have signed the pack, or null to accept any key.
 * @param target Provides the checkers for the runs that name this target. Other runs get the standard checkers.
 * @throws PackRefusedError if the pack fails any check.
 */
export async function verifyPack(
  packPath: string,
  trustedFingerprint: string | null,
  target: Target | null,
): Promise<VerifiedPack> {
  const scratchDirectory = makeScratchDirectory('pack');
  const directory = path.join(scratchDirectory, 'pack');
  try {
    mkdirSync(directory);
    const { manifest, signer } = openPack(packPath, trustedFingerprint, directory);

    // File formats and checkers change between versions of the lab, so an honest pack can fail the checks below. These
    // refusals therefore suggest trying the version that made the pack.
    const createRefusalWithVersionHint = (reason: string): PackRefusedError => {
      const reasonWithRelativePaths = reason.replaceAll(`${directory}/`, '');
      return new PackRefusedError(
        `${reasonWithRelativePaths}. If another version of the lab made the pack, verify it with that version ` +
          `(packed ${manifest.packedAt} from ${manifest.commit ?? 'no commit'})`,
      );
    };

    // A malformed file can make a parser or a checker throw any error. The pack is then refused, and the lab does not
    // crash.
    const evaluation = await evaluatePack(directory, manifest, target).catch((error: unknown) => {
      if (error instanceof PackRefusedError) throw error;
      throw createRefusalWithVersionHint(getErrorMessage(error));
    });

    const differingRun = evaluation.runs.find(({ differences }) => differences.length > 0);
    if (differingRun === undefined) return { manifest, signer, ...evaluation };

    const { results, differences } = differingRun;
    const targetHint =
      target?.name === results.target
        ? ''
        : ". If the pack's target has checkers of its own, pass that target with --target";
    throw createRefusalWithVersionHint(
      `checking ${results.scenario} again gave a different result than the pack records: ` +
        `${differences.join('; ')}${targetHint}`,
    );
  } finally {
    removeLabDirectory(scratchDirectory);
  }
}

/** Evaluates the unpacked files, which belong either to a single run or to a gate. */
async function evaluatePack(
  directory: string,
  manifest: Manifest,
  target: Target | null,
): Promise<PackEvaluation> {
  const entries = readdirSync(directory, { withFileTypes: true });
  const subdirectories = entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);

  // A run has a history file. A gate has no history of its own, but one subdirectory for each of its runs.
  const isSingleRun = existsSync(path.join(directory, RUN_FILES.history));
  if (!isSingleRun) return evaluateGate(directory, manifest, subdirectories, target);

  const run = await evaluateSingleRun(directory, manifest, subdirectories, target);
  return { runs: [run], missing: [], isWholeGate: false, scope: null };
}

async function evaluateSingleRun(
  directory: string,
  manifest: Manifest,
  subdirectories: readonly string[],
  target: Target | null,
): Promise<RunReevaluation> {
  const [unexpectedDirectory] = subdirectories;
  if (unexpectedDirectory !== undefined)
    throw new PackRefusedError(
      `the directory ${unexpectedDirectory} is not part of a run. ${INCONSISTENT_PACK_ADVICE}`,
    );

  const run = await reevaluateRun(directory, target);
  const { runId, environment } = run.results;
  // `manifest.run` is the id of the packed run, or of the packed gate.
  if (runId !== manifest.run)
    throw new PackRefusedError(
      `the manifest names another run (${manifest.run}) than the results (${runId}). ${INCONSISTENT_PACK_ADVICE}`,
    );
  checkManifestSource(manifest, environment);
  checkRunVerdict(run.results, manifest.verdict);
  return run;
}

/** Evaluates a gate. The pack must contain every run of the gate exactly once, with the results that the gate lists. */
async function evaluateGate(
  directory: string,
  manifest: Manifest,
  subdirectories: readonly string[],
  target: Target | null,
): Promise<PackEvaluation> {
  const gate = readGate(directory);
  if (gate.gateId !== manifest.run)
    throw new PackRefusedError(
      `the manifest names another gate (${manifest.run}) than the results (${gate.gateId}). ` +
        `${INCONSISTENT_PACK_ADVICE}`,
    );
  checkManifestSource(manifest, gate.environment);
  checkRunDirectories(gate, subdirectories);

  const runs: VerifiedRun[] = [];
  for (const [index, entry] of gate.runs.entries()) {
    const run = await reevaluateRun(path.join(directory, entry.directory), target);
    checkRunMatchesGate(run.results, entry, gate, target);
    checkRepetition(entry, gate.runs[index + 1]);
    runs.push({ ...run, known: entry.known });
  }

  const runResults = runs.map(({ results }) => results);
  checkNoDuplicateRuns(runResults.map(({ runId }) => runId));
  checkNodeCounts(gate, runResults, belongsToFixedGate(gate, target));
  checkGateVerdict(gate, manifest);

  const { scope } = gate;
  // Only a fixed gate has a trusted list of scenarios. For any other gate, completeness cannot be checked.
  if (!belongsToFixedGate(gate, target)) return { runs, missing: [], isWholeGate: false, scope };

  // An inconclusive run that was repeated does not count, because its repetition counts instead.
  const countedRuns = gate.runs.filter(({ isRepeated }) => isRepeated !== true);
  checkNoDuplicateRuns(countedRuns.flatMap(listRunParts));

  const packedScenarios = countedRuns.flatMap(listRunScenarios).map(({ name }) => name);
  const requiredScenarios = listGateEntries(target, gate.backend).map(({ scenario }) => scenario.name);
  const missingScenarios = requiredScenarios.filter((name) => !packedScenarios.includes(name));
  // The declared scope alone is not trusted: the pack must really contain all required scenarios and their faults.
  const isWholeGate = missingScenarios.length === 0 && !runs.some(hasOmittedFaults) && scope !== 'quick';
  return { runs, missing: missingScenarios, isWholeGate, scope };
}

/** Names what a run has tested. Shards may divide the chapters of one cluster among several runs of the same name. */
function listRunParts({ scenario, chapters }: GateRunEntry): readonly string[] {
  return chapters?.map(({ name }) => `${scenario} (${name})`) ?? [scenario];
}

/** Checks that the pack has one directory for each run of the gate, and no other directory. */
function checkRunDirectories(gate: GateResults, subdirectories: readonly string[]): void {
  const expectedDirectories = gate.runs.map((entry) => entry.directory);

  const unexpectedDirectory = subdirectories.find((name) => !expectedDirectories.includes(name));
  if (unexpectedDirectory !== undefined)
    throw new PackRefusedError(
      `the directory ${unexpectedDirectory} is not a run of this gate. ${INCONSISTENT_PACK_ADVICE}`,
    );

  const missingDirectory = expectedDirectories.find((name) => !subdirectories.includes(name));
  if (missingDirectory !== undefined)
    throw new PackRefusedError(
      `the gate's summary lists the run ${missingDirectory}, which is not in the pack. ${INCONSISTENT_PACK_ADVICE}`,
    );

  checkNoDuplicateRuns(expectedDirectories);
}

/** Checks that a run's own results agree with the gate's entry for that run, and with the gate as a whole. */
function checkRunMatchesGate(
  results: RunResults,
  entry: GateRunEntry,
  gate: GateResults,
  target: Target | null,
): void {
  checkRunVerdict(results, entry.verdict);

  // The gate adds `known` and `isRepeated` itself. All other fields of the entry are copied from the run's results.
  const { known: knownFailures, isRepeated: _isRepeated, ...copiedFields } = entry;
  const isCopyCorrect = isDeepStrictEqual(summarizeRunForGate(results, entry.directory), copiedFields);
  if (!isCopyCorrect || !isRunAllowedInGate(gate, results, knownFailures, target))
    throw new PackRefusedError(
      `the gate's summary disagrees with the run ${entry.directory}. ${INCONSISTENT_PACK_ADVICE}`,
    );

  if (!hasSameSource(gate, results))
    throw new PackRefusedError(
      `the gate and its run ${entry.directory} name different versions of the source code. ` +
        `${INCONSISTENT_PACK_ADVICE}`,
    );
}

/**
 * Checks the use of `isRepeated`, which excludes a run from the gate's verdict. A run may be excluded only if it was
 * inconclusive and the next run repeats its scenario.
 */
function checkRepetition(entry: GateRunEntry, nextEntry: GateRunEntry | undefined): void {
  if (entry.isRepeated !== true) return;

  // If the gate expects failures in this run, `known` holds the verdict that takes that expectation into account.
  const verdictInGate = entry.known?.verdict ?? entry.verdict;
  const mayBeExcluded = verdictInGate === 'inconclusive' && nextEntry?.scenario === entry.scenario;
  if (!mayBeExcluded)
    throw new PackRefusedError(
      `the run ${entry.directory} is excluded from the verdict, but only an inconclusive run that was repeated ` +
        `may be excluded. ${INCONSISTENT_PACK_ADVICE}`,
    );
}

/** Checks that the gate and the manifest both state the verdict that follows from the gate's runs. */
function checkGateVerdict(gate: GateResults, manifest: Manifest): void {
  const expectedVerdict = gate.verdict === 'interrupted' ? 'interrupted' : computeGateVerdict(gate);

  const wrongVerdicts: string[] = [];
  if (gate.verdict !== expectedVerdict) wrongVerdicts.push(`the gate's summary states ${gate.verdict}`);
  if (manifest.verdict !== expectedVerdict) wrongVerdicts.push(`the manifest states ${manifest.verdict}`);
  if (wrongVerdicts.length === 0) return;

  throw new PackRefusedError(
    `the verdict of the pack's runs is ${expectedVerdict}, but ${wrongVerdicts.join(' and ')}. ` +
      INCONSISTENT_PACK_ADVICE,
  );
}

function checkNoDuplicateRuns(runNames: readonly string[]): void {
  const duplicate = runNames.find((name, index) => runNames.indexOf(name) !== index);
  if (duplicate !== undefined)
    throw new PackRefusedError(
      `the gate's summary counts the run ${duplicate} twice. ${INCONSISTENT_PACK_ADVICE}`,
    );
}

/**
 * Returns whether a run with these results may be part of the gate.
 *
 * @param knownFailures The checkers that the gate expects to fail in this run, and the verdict that the gate has
 *   derived from that expectation. It is undefined if the gate expects no failure.
 */
function isRunAllowedInGate(
  gate: GateResults,
  results: RunResults,
  knownFailures: KnownFailures | undefined,
  target: Target | null,
): boolean {
  if (results.backend !== gate.backend || results.target !== gate.target) return false;

  // A fixed gate accepts only the scenarios that ship with the target's code, because a user's own scenario could
  // choose weaker checkers.
  if (belongsToFixedGate(gate, target))
    return (
      knownFailures === undefined &&
      results.seed === gate.seed &&
      findShippedScenario(results, target) !== undefined
    );

  // Other gates may expect certain checkers to fail. The recorded verdict must then follow from that expectation.
  if (knownFailures === undefined) return true;

  const checkersExpectedToFail = knownFailures.breaks;
  const recomputed = applyKnownFailures(checkersExpectedToFail, results);
  return recomputed.verdict === knownFailures.verdict;
}

/**
 * Returns whether a gate and one of its runs have tested the same source code. `dirty` means that the git checkout had
 * uncommitted changes.
 *
 * A gate records the state of the checkout only when it ends, and files may have been edited by then. A dirty gate may
 * therefore contain a clean run. A clean gate may not contain a dirty run.
 */
function hasSameSource(gate: GateResults, run: RunResults): boolean {
  const isSameCommit = run.environment.commit === gate.environment.commit;
  const isOnlyRunDirty = run.environment.dirty && !gate.environment.dirty;
  return isSameCommit && !isOnlyRunDirty;
}

/**
 * Checks the number of nodes that the gate has recorded. In a fixed gate, every run must have that number of nodes. In
 * any other gate, the largest run must have it.
 */
function checkNodeCounts(gate: GateResults, runs: readonly RunResults[], isFixedGate: boolean): void {
  // A run whose cluster did not start has neither nodes nor checks.
  const startedRuns = runs.filter(({ nodes, checks }) => nodes.length > 0 || checks.length > 0);
  const nodeCounts = startedRuns.map(({ nodes }) => nodes.length);
  const countsToCheck = isFixedGate ? nodeCounts : [Math.max(0, ...nodeCounts)];

  const wrongCount = countsToCheck.find((count) => count !== gate.nodes);
  if (wrongCount !== undefined)
    throw new PackRefusedError(
      `the gate's summary states ${gate.nodes} nodes, but a run has ${wrongCount}. ${INCONSISTENT_PACK_ADVICE}`,
    );
}

/** Checks that the manifest and the results agree on the git commit, and on whether it had uncommitted changes. */
function checkManifestSource(manifest: Manifest, environment: RunResults['environment']): void {
  if (manifest.commit !== environment.commit || manifest.dirty !== environment.dirty)
    throw new PackRefusedError(
      `the manifest and the results name different versions of the source code. ${INCONSISTENT_PACK_ADVICE}`,
    );
}

/** Checks that a run's results have the verdict that the manifest or the gate declares for that run. */
function checkRunVerdict(results: RunResults, declaredVerdict: Verdict): void {
  if (results.verdict !== declaredVerdict)
    throw new PackRefusedError(
      `the verdict of ${results.scenario} is ${results.verdict}, but the pack states ${declaredVerdict}. ` +
        `${INCONSISTENT_PACK_ADVICE}`,
    );
}
