/** A run that passed under the name of a shipped scenario must have played that scenario's steps. */
import { isDeepStrictEqual } from 'node:util';
import type { Results } from '../core/run/results.ts';
import type { RunOptions } from '../core/run/run.ts';
import { readRunPlan } from '../core/run/run-directory.ts';
import type { OpOf } from '../core/history/op.ts';
import { FAULT } from '../core/history/events.ts';

/** The times of a history are rounded. */
const ROUNDING_MS = 1;

/** A failed run may have fewer steps, because it was shrunk. @returns in English, what differs */
export function differencesOfSteps(
  directory: string,
  results: Results,
  faults: readonly OpOf<typeof FAULT>[],
  { target, scenario }: Pick<RunOptions, 'target' | 'scenario'>,
): readonly string[] {
  const { scenario: name, verdict, seed, rounds, nodes } = results;
  // Such steps depend on the machine, or on what the user names.
  if (scenario.isRandom === true || scenario.withVariables !== undefined || verdict !== 'pass') return [];
  const layout = target.layout(nodes.length);
  const wanted = scenario.schedule({ layout, seed, rounds, durationMs: null, supports: () => null });
  const planned = wanted.steps.filter((step) => step.do === 'fault');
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
    ...(wasPlayed ? [] : [`its history lacks faults of the lab's ${name}`]),
  ];
}

/** Compares values as JSON keeps them: without undefined. */
export function isSame(one: object | null, other: object): boolean {
  return isDeepStrictEqual(JSON.parse(JSON.stringify(one)), JSON.parse(JSON.stringify(other)));
}
