/** The runs that make up the gate of a target. */
import type { Gate } from '../../report/gate.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { runGate, seedOf } from './gate.ts';
import type { GateChoices, SeedChoice } from './gate.ts';
import { run } from './run.ts';
import type { RunOptions } from './run.ts';
import type { GateEntry } from '../target.ts';

export interface GateOfOptions
  extends GateChoices, SeedChoice, Omit<RunOptions, 'scenario' | 'rounds' | 'durationMs' | 'progress'> {
  /** only the scenarios that every change must pass */
  readonly quick?: boolean;
  /** default: one */
  readonly roundsOf?: (scenario: Scenario) => number;
}

export function gateOf(options: GateOfOptions): Promise<Gate> {
  const { target, ...rest } = options;
  const chosen = entriesOf(options);
  return runGate({
    translations: target.translations,
    ...rest,
    ...(target.name !== undefined && { target: target.name }),
    properties: target.properties,
    entries: chosen.map((entry) => ({
      name: entry.scenario.name,
      breaks: entry.breaks,
      run: (place) => run({ ...runOf(entry, options), ...place }),
    })),
    leftOut: target.gate.filter((entry) => !chosen.includes(entry)).map(({ scenario }) => scenario.name),
  });
}

function entriesOf({ target, quick }: GateOfOptions): readonly GateEntry[] {
  return target.gate.filter((entry) => entry.quick === true || quick !== true);
}

/** What the user has chosen comes before what the entry says. */
export function runOf(
  { scenario, nodes = null }: GateEntry,
  options: GateOfOptions,
): Omit<RunOptions, 'progress'> {
  return {
    ...options,
    scenario,
    nodes: options.nodes ?? nodes,
    seed: seedOf(scenario, options),
    rounds: options.roundsOf?.(scenario) ?? 1,
    durationMs: null,
  };
}
