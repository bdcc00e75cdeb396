/** A run that passed under the name of a shipped scenario must have played that scenario's steps. */
import { isDeepStrictEqual } from 'node:util';
import { scenariosIn } from '../core/run/results.ts';
import type { Results } from '../core/run/results.ts';
import type { RunOptions } from '../core/run/run.ts';
import { readRunPlan } from '../core/run/run-directory.ts';
import type { InferOp } from '../core/history/op.ts';
import type { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import { inChapters } from '../core/scenario/chapters.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import type { Target } from '../core/target.ts';

/** The times of a history are rounded. */
const ROUNDING_MS = 1;

/** Whether these results claim to be of the verifier's target, and that target fixes what they must contain. */
export function isOfFixedGate(results: Pick<Results, 'target'>, known: Target | null): known is Target {
  return known?.name === results.target && known.hasFixedGate === true;
}

/** What the verifier's target ships under the names that this run has. */
export function shippedAs(results: Results, known: Target | null): Scenario | undefined {
  if (!isOfFixedGate(results, known)) return undefined;

  const { scenarios, gate } = known;
  const played = scenariosIn(results).map(({ name }) => scenarios?.get(name));
  if (results.chapters !== undefined)
    return played.every((one) => one !== undefined) ? inChapters(results.scenario, played) : undefined;
  // The cluster may have failed before its first chapter.
  const ofCluster = gate.flatMap(({ cluster, scenario }) => (cluster === results.scenario ? scenario : []));
  return ofCluster.length > 0 ? inChapters(results.scenario, ofCluster) : played[0];
}

interface Lines {
  readonly faultLines: readonly InferOp<typeof FAULT_EVENT>[];
  readonly chapterLines: readonly InferOp<typeof LAB_EVENTS.chapter>[];
}

/** A failed run may have fewer steps, because it was shrunk. @returns in English, what differs */
export function differencesOfSteps(
  directory: string,
  results: Results,
  { faultLines: faults, chapterLines }: Lines,
  { target, scenario }: Pick<RunOptions, 'target' | 'scenario'>,
): readonly string[] {
  const { scenario: name, verdict, seed, rounds, nodes } = results;
  // Such steps depend on the machine, or on what the user names.
  if (scenario.isRandom === true || scenario.withVariables !== undefined || verdict !== 'pass') return [];
  const layout = target.createLayout(nodes.length);
  const wanted = scenario.schedule({
    layout,
    seed,
    rounds,
    durationMs: null,
    findUnsupportedReason: () => null,
  });
  const skipped = chapterLines.flatMap(({ value }) => (value.skipped === undefined ? [] : value.name));
  const planned = wanted.steps.flatMap((step) =>
    step.do === 'fault' && !skipped.includes(step.chapter ?? '') ? step : [],
  );
  const hasClaims = isSame(
    chapterLines.map(({ value }) => value.claims),
    (wanted.chapters ?? []).map(({ claims }) => claims),
  );
  const wasPlayed = planned.every(({ id, spec, holdMs }) => {
    const [begun, lifting] = ['begun', 'lifting'].map((phase) =>
      faults.find((op) => op.value.id === id && op.value.phase === phase),
    );
    return (
      isSame(begun?.value.spec ?? null, spec) &&
      (lifting?.time ?? NaN) - (begun?.time ?? NaN) >= holdMs - ROUNDING_MS
    );
  });
  return [
    ...(rounds > 0 && isSame(readRunPlan(directory).schedule, wanted)
      ? []
      : [`its schedule is not that of the lab's ${name}`]),
    ...(hasClaims ? [] : [`its chapters have other checks than the lab's`]),
    ...(wasPlayed ? [] : [`its history lacks faults of the lab's ${name}`]),
  ];
}

/** Compares values as JSON keeps them: without undefined. */
export function isSame(one: object | null, other: object): boolean {
  return isDeepStrictEqual(JSON.parse(JSON.stringify(one)), JSON.parse(JSON.stringify(other)));
}
