/**
 * Ensures that nobody can run a weaker scenario under a well-known name and present it as a pass.
 *
 * The command `verify` checks an evidence pack, which is an archive of runs. The verifier has its own copy of the
 * target (the definition of the system under test), and that copy ships with scenarios. This file compares each run
 * with the shipped scenario of the same name.
 */
import { isDeepStrictEqual } from 'node:util';
import { listRunScenarios } from '../core/run/results.ts';
import type { RunResults } from '../core/run/results.ts';
import type { RunOptions } from '../core/run/run.ts';
import { readRunPlan } from '../core/run/run-directory.ts';
import type { InferOp } from '../core/history/op.ts';
import type { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import type { Schedule, ScheduledFault } from '../core/nemesis/schedule.ts';
import { combineAsChapters } from '../core/scenario/chapters.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import type { Target } from '../core/target.ts';

/** The times in a run's history are rounded, so a fault may appear to have lasted this much less than it did. */
const ROUNDING_TOLERANCE_MS = 1;

/**
 * Returns whether the results name the verifier's target, and that target has a fixed gate. A fixed gate is a list of
 * required scenarios that is part of the target's code, so the verifier knows what the results must contain.
 */
export function belongsToFixedGate(
  results: Pick<RunResults, 'target'>,
  verifierTarget: Target | null,
): verifierTarget is Target {
  return verifierTarget?.name === results.target && verifierTarget.hasFixedGate === true;
}

/**
 * Finds the scenario that the verifier's target ships under the run's name. If the run consists of chapters (several
 * scenarios that have shared one cluster), the result combines the shipped scenarios of all chapters.
 *
 * @returns undefined if the run does not belong to the target's fixed gate, or if one of its names is unknown.
 */
export function findShippedScenario(
  results: RunResults,
  verifierTarget: Target | null,
): Scenario | undefined {
  if (!belongsToFixedGate(results, verifierTarget)) return undefined;

  const { scenarios, gate } = verifierTarget;
  const shippedScenarios = listRunScenarios(results).map(({ name }) => scenarios?.get(name));
  if (results.chapters !== undefined) {
    if (!shippedScenarios.every((scenario) => scenario !== undefined)) return undefined;
    return combineAsChapters(results.scenario, shippedScenarios);
  }

  // If a shared cluster fails before its first chapter, the run has no chapters and is named after the cluster. Such a
  // run stands for all scenarios that the gate assigns to that cluster.
  const clusterEntries = gate.filter((entry) => entry.cluster === results.scenario);
  const clusterScenarios = clusterEntries.map((entry) => entry.scenario);
  if (clusterScenarios.length > 0) return combineAsChapters(results.scenario, clusterScenarios);

  return shippedScenarios[0];
}

type FaultEvent = InferOp<typeof FAULT_EVENT>;

/** The events in a run's history that show which steps the run has executed. */
interface StepEvents {
  readonly faultEvents: readonly FaultEvent[];
  readonly chapterEvents: readonly InferOp<typeof LAB_EVENTS.chapter>[];
}

interface StepComparison {
  /** One English message for each difference. */
  readonly differences: readonly string[];
  /** The kinds of fault that the scenario injects only where they are supported, and that this run has left out. */
  readonly omittedFaultKinds: readonly string[];
}

/**
 * Checks that a passing run has executed the steps of the shipped scenario. Other runs are not checked, because a
 * failed run may have been shrunk, which removes the steps that are not needed to reproduce the failure.
 */
export function compareWithShippedSteps(
  directory: string,
  results: RunResults,
  { faultEvents, chapterEvents }: StepEvents,
  { target, scenario }: Pick<RunOptions, 'target' | 'scenario'>,
): StepComparison {
  const { scenario: scenarioName, verdict, seed, rounds, nodes } = results;
  // The steps of a random scenario depend on the machine, and those of a scenario with variables on the user's input.
  const hasUnpredictableSteps = scenario.isRandom === true || scenario.applyVariables !== undefined;
  if (hasUnpredictableSteps || verdict !== 'pass') return { differences: [], omittedFaultKinds: [] };

  // A duration matters only for random scenarios, which were excluded above.
  const planOptions = { layout: target.createLayout(nodes.length), seed, rounds, durationMs: null };
  const recordedSchedule = readRunPlan(directory).schedule;
  const { expectedSchedule, omittedFaultKinds } = planExpectedSchedule(
    scenario,
    planOptions,
    recordedSchedule,
  );

  const recordedChapters = chapterEvents.map((event) => event.value);
  const recordedClaims = recordedChapters.map((chapter) => chapter.claims);
  const expectedClaims = (expectedSchedule.chapters ?? []).map((chapter) => chapter.claims);
  const hasExpectedClaims = isEqualAsJson(recordedClaims, expectedClaims);

  const skippedChapters = recordedChapters.filter((chapter) => chapter.skipped !== undefined);
  const skippedNames = skippedChapters.map((chapter) => chapter.name);
  const expectedFaults = expectedSchedule.steps
    .filter((step) => step.do === 'fault')
    .filter((step) => !skippedNames.includes(step.chapter ?? ''));
  const hasAllFaults = expectedFaults.every((fault) => wasInjectedAsScheduled(fault, faultEvents));

  // A run with zero rounds would match an empty schedule, without having tested anything.
  const hasExpectedSchedule = rounds > 0 && isEqualAsJson(recordedSchedule, expectedSchedule);

  const differences: string[] = [];
  if (!hasExpectedSchedule)
    differences.push(`the run's schedule differs from that of the built-in scenario ${scenarioName}`);
  if (!hasExpectedClaims)
    differences.push('the scenarios within the run have different checks than the built-in scenarios');
  if (!hasAllFaults)
    differences.push(`the run's history lacks faults of the built-in scenario ${scenarioName}`);
  return { differences, omittedFaultKinds };
}

/**
 * Plans the scenario again. A scenario may plan around the faults that a cluster does not support, and the verifier
 * cannot know what the author's cluster supported. If the complete plan differs from the recorded plan, the kinds of
 * fault that the record lacks therefore count as unsupported, and are returned so that they can be reported.
 */
function planExpectedSchedule(
  scenario: Scenario,
  options: Omit<Parameters<Scenario['createSchedule']>[0], 'findUnsupportedReason'>,
  recordedSchedule: Schedule | null,
): { readonly expectedSchedule: Schedule; readonly omittedFaultKinds: readonly string[] } {
  const completeSchedule = scenario.createSchedule({ ...options, findUnsupportedReason: () => null });
  if (recordedSchedule === null || isEqualAsJson(recordedSchedule, completeSchedule))
    return { expectedSchedule: completeSchedule, omittedFaultKinds: [] };

  const recordedKinds = recordedSchedule.steps.flatMap((step) => (step.do === 'fault' ? step.spec.kind : []));
  const omittedKinds = new Set<string>();
  const expectedSchedule = scenario.createSchedule({
    ...options,
    findUnsupportedReason: ({ kind }) => {
      if (recordedKinds.includes(kind)) return null;
      omittedKinds.add(kind);
      return 'the run has no such fault';
    },
  });
  return { expectedSchedule, omittedFaultKinds: [...omittedKinds].toSorted() };
}

/** Returns whether two values are equal after a round trip through JSON, which drops undefined properties. */
export function isEqualAsJson(first: object | null, second: object): boolean {
  return isDeepStrictEqual(JSON.parse(JSON.stringify(first)), JSON.parse(JSON.stringify(second)));
}

/** Returns whether the history shows that the fault was injected with the scheduled options, and for long enough. */
function wasInjectedAsScheduled(fault: ScheduledFault, faultEvents: readonly FaultEvent[]): boolean {
  const eventsOfFault = faultEvents.filter((event) => event.value.id === fault.id);
  const startEvent = eventsOfFault.find((event) => event.value.phase === 'begun');
  // The phase `lifting` begins when the lab starts to remove the fault.
  const endEvent = eventsOfFault.find((event) => event.value.phase === 'lifting');
  if (startEvent === undefined || endEvent === undefined) return false;

  // The scheduled duration is `holdMs`.
  const durationMs = endEvent.time - startEvent.time;
  return (
    isEqualAsJson(startEvent.value.spec, fault.spec) && durationMs >= fault.holdMs - ROUNDING_TOLERANCE_MS
  );
}
