/**
 * `chaos verify`: checks who signed a pack, and only then unpacks it into a temporary directory and judges every run in
 * it again.
 */
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { makeScratchDirectory, removeLabDirectory } from '../backends/processes/run-file.ts';
import { scenariosIn, toldByGate } from '../core/run/results.ts';
import { errorMessage } from '../core/util/error-message.ts';
import type { Verdict } from '../core/verdict.ts';
import type { GateResults, GateScope, Known, Results } from '../core/run/results.ts';
import { FILES, readGate } from '../core/run/run-directory.ts';
import { comparedWith, verdictOfGate } from '../core/run/verdict.ts';
import { gateOn } from '../core/target.ts';
import type { Target } from '../core/target.ts';
import { judgeAgain } from './judge-again.ts';
import type { Judgement } from './judge-again.ts';
import { isOfFixedGate, shippedAs } from './shipped.ts';
import type { Manifest } from './manifest.ts';
import { openPack, PackRefusedError } from './open.ts';
import type { Opened } from './open.ts';

/** `known` is never set in a fixed gate. */
type Judged = Judgement & { readonly known?: Known | undefined };

export interface Verified extends Opened {
  readonly runs: readonly Judged[];
  /** the scenarios that the pack of a fixed gate lacks, as a quick one does; empty for any other pack */
  readonly missing: readonly string[];
  /** false also for a single run, and for a gate that the verifier's target does not fix */
  readonly isWholeGate: boolean;
  /** Which gate the packer has recorded. It is `unrecorded` in packs of older labs, and null for a single run. */
  readonly scope: GateScope | 'unrecorded' | null;
}

type Judgements = Pick<Verified, 'runs' | 'missing' | 'isWholeGate' | 'scope'>;

/**
 * @param trusted the fingerprint of the key that must have signed it; null: any
 * @param target see `judgeAgain`
 * @throws PackRefusedError
 */
export async function verifyPack(
  file: string,
  trusted: string | null,
  target: Target | null,
): Promise<Verified> {
  const scratch = makeScratchDirectory('pack');
  const directory = path.join(scratch, 'pack');
  try {
    mkdirSync(directory);
    const { manifest, signer } = openPack(file, trusted, directory);
    // File formats and judges change between versions of the lab, so an honest pack can be refused here too.
    const refusal = (why: string): PackRefusedError =>
      new PackRefusedError(
        `${why.replaceAll(`${directory}/`, '')}. If another version of the lab made it, verify it with that one ` +
          `(packed ${manifest.packedAt} from ${manifest.commit ?? 'no commit'})`,
      );
    // Files from outside may make a reader or a checker throw anything. That is a refusal, not a crash.
    const judged = await judgeAll(directory, manifest, target).catch((error: unknown) => {
      throw error instanceof PackRefusedError ? error : refusal(errorMessage(error));
    });
    const differing = judged.runs.find(({ differences }) => differences.length > 0);
    if (differing === undefined) return { manifest, signer, ...judged };
    const { results, differences } = differing;
    const hint =
      target?.name === results.target ? '' : '. If its target has checkers of its own, name it with --target';
    throw refusal(`judged again, ${results.scenario} has another result: ${differences.join('; ')}${hint}`);
  } finally {
    removeLabDirectory(scratch);
  }
}

async function judgeAll(directory: string, manifest: Manifest, target: Target | null): Promise<Judgements> {
  const below = readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
  if (!existsSync(path.join(directory, FILES.history))) return judgeGate(directory, manifest, below, target);
  const run = await judgeOne(directory, manifest, below, target);
  return { runs: [run], missing: [], isWholeGate: false, scope: null };
}

async function judgeOne(
  directory: string,
  manifest: Manifest,
  [spare]: readonly string[],
  target: Target | null,
): Promise<Judgement> {
  if (spare !== undefined) throw new PackRefusedError(`${spare} is not part of a run`);
  const judgement = await judgeAgain(directory, target);
  const { runId, environment } = judgement.results;
  if (runId !== manifest.run) throw new PackRefusedError(`its manifest names another run, ${manifest.run}`);
  checkSource(manifest, environment);
  return same(judgement, manifest.verdict);
}

/** The pack must contain every run of the gate exactly once, with the results that the gate reports. */
async function judgeGate(
  directory: string,
  manifest: Manifest,
  below: readonly string[],
  target: Target | null,
): Promise<Judgements> {
  const gate = readGate(directory);
  if (gate.gateId !== manifest.run)
    throw new PackRefusedError(`its manifest names another gate, ${manifest.run}`);
  checkSource(manifest, gate.environment);
  const wanted = gate.runs.map((one) => one.directory);
  const spare = below.find((name) => !wanted.includes(name));
  if (spare !== undefined) throw new PackRefusedError(`${spare} is not a run of this gate`);
  const missing = wanted.find((name) => !below.includes(name));
  if (missing !== undefined) throw new PackRefusedError(`the run ${missing} is not in it`);
  checkOnce(wanted);
  const judgements: Judged[] = [];
  for (const [i, { known, isRepeated, ...one }] of gate.runs.entries()) {
    const place = path.join(directory, one.directory);
    const judgement = same(await judgeAgain(place, target), one.verdict);
    const { results } = judgement;
    if (
      !isDeepStrictEqual(toldByGate(results, one.directory), one) ||
      !belongsTo(gate, results, known, target)
    )
      throw new PackRefusedError(`the gate disagrees with the run ${one.directory}`);
    if (!hasSourceOf(gate, results))
      throw new PackRefusedError(`the gate and its run ${one.directory} name different sources`);
    const isRepeatable =
      (known ?? one).verdict === 'inconclusive' && gate.runs[i + 1]?.scenario === one.scenario;
    if (isRepeated && !isRepeatable)
      throw new PackRefusedError(`the run ${one.directory} does not count, but must`);
    judgements.push({ ...judgement, known });
  }
  const runs = judgements.map(({ results }) => results);
  checkOnce(runs.map(({ runId }) => runId));
  checkNodes(gate, runs, isOfFixedGate(gate, target));
  const worst = gate.verdict === 'interrupted' ? 'interrupted' : verdictOfGate(gate);
  if (gate.verdict !== worst || manifest.verdict !== worst)
    throw new PackRefusedError(`the verdict of its runs is ${worst}, and it says ${gate.verdict}`);
  const { scope = 'unrecorded' } = gate;
  // A target may list one scenario several times, and only its own file says which ones make up its gate.
  if (!isOfFixedGate(gate, target)) return { runs: judgements, missing: [], isWholeGate: false, scope };
  const counted = gate.runs.filter(({ isRepeated }) => isRepeated !== true);
  checkOnce(counted.map(({ scenario }) => scenario));
  const played = counted.flatMap(scenariosIn).map(({ name }) => name);
  const all = gateOn(target, gate.backend).map(({ scenario }) => scenario.name);
  const lacking = all.filter((name) => !played.includes(name));
  // The recorded scope is only the packer's word, so the scenarios in the pack must bear it out.
  const isWholeGate = lacking.length === 0 && scope !== 'quick';
  return { runs: judgements, missing: lacking, isWholeGate, scope };
}

function checkOnce(names: readonly string[]): void {
  const twice = names.find((name, i) => names.indexOf(name) !== i);
  if (twice !== undefined) throw new PackRefusedError(`it counts the run ${twice} twice`);
}

/** A target's scenario may have its own seed. It passes if it broke exactly the claims it is known to break. */
function belongsTo(
  gate: GateResults,
  results: Results,
  known: Known | undefined,
  target: Target | null,
): boolean {
  if (results.backend !== gate.backend || results.target !== gate.target) return false;
  // A user's scenario chooses its own checkers, so it cannot be part of a fixed gate.
  if (isOfFixedGate(gate, target))
    return known === undefined && results.seed === gate.seed && shippedAs(results, target) !== undefined;
  return known === undefined || comparedWith(known.breaks, results).verdict === known.verdict;
}

/** A gate notes its source at its end. Files may have been edited by then, so a dirty gate may have clean runs. */
function hasSourceOf({ environment: gate }: GateResults, { environment: run }: Results): boolean {
  return run.commit === gate.commit && (gate.dirty || !run.dirty);
}

/** A fixed gate gives every run the same number of nodes. Any other gate names its largest run. */
function checkNodes(gate: GateResults, runs: readonly Results[], isFixed: boolean): void {
  // A run whose cluster did not start has neither nodes nor checks.
  const started = runs.filter(({ nodes, checks }) => nodes.length > 0 || checks.length > 0);
  const counts = started.map(({ nodes }) => nodes.length);
  const compared = isFixed ? counts : [Math.max(0, ...counts)];
  const other = compared.find((count) => count !== gate.nodes);
  if (other !== undefined)
    throw new PackRefusedError(`the gate says ${gate.nodes} nodes, and a run has ${other}`);
}

function checkSource({ commit, dirty }: Manifest, environment: Results['environment']): void {
  if (commit !== environment.commit || dirty !== environment.dirty)
    throw new PackRefusedError('its manifest and its results name different sources');
}

function same(judgement: Judgement, verdict: Verdict): Judgement {
  const { verdict: written, scenario } = judgement.results;
  if (written === verdict) return judgement;
  throw new PackRefusedError(`${scenario} is ${written}, and its pack says ${verdict}`);
}
