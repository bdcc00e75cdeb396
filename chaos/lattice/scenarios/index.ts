/** Every scenario there is, by name, in the order in which `chaos list` prints them. */
import { fileURLToPath } from 'node:url';
import { BadFileError, NODES_MAX, readScenarioFile, scenarioOf } from '../../plugin.ts';
import type { Scenario } from '../../plugin.ts';
import { busyMachine } from './busy-machine.ts';
import { LATTICE_SCHEMA } from '../schema.ts';
import { ledgerRandom } from './ledger-random.ts';
import { liar } from './liar.ts';
import { random } from './random.ts';
import { rollingUpgrade } from './rolling-upgrade.ts';

/** Every change has to pass these. */
const QUICK = new Set(['p2p-start', 'p2p-cut', 'halves', 'node-kill']);

/** The scenarios that decide whether the lattice may be trusted, in this order. */
export const GATE: readonly { readonly scenario: Scenario; readonly quick: boolean }[] = [
  'p2p-start',
  'p2p-cut',
  'one-lung',
  'forced-modes',
  'halves',
  'partial-cuts',
  'node-kill',
  'restarts',
  'power-loss',
  'lost-disk',
  'disk-full',
  'intruder',
  'new-key',
  'ledger',
  'ledger-power',
].map((name) => ({ scenario: shipped(name), quick: QUICK.has(name) }));

/** The last five compute their steps, so they are written in TypeScript. */
const MORE = [
  ...['clock-jump', 'crowd', 'dns-gone', 'far-sites', 'loss', 'rolling-restart'].map(shipped),
  shipped('revocation'),
  busyMachine,
  ledgerRandom,
  liar,
  random,
  rollingUpgrade(null),
];

export const SCENARIOS: ReadonlyMap<string, Scenario> = new Map(
  [...GATE.map(({ scenario }) => scenario), ...MORE].map((scenario) => [scenario.name, scenario]),
);

/** A user's scenario needs a name of its own, so that its evidence cannot pass for ours. @throws BadFileError */
export function readOwnScenario(file: string, nodes: number | null = NODES_MAX, source?: string): Scenario {
  const scenario = scenarioOf(readScenarioFile(file, LATTICE_SCHEMA, nodes, source));
  if (SCENARIOS.get(scenario.name)?.source === scenario.source || !SCENARIOS.has(scenario.name))
    return scenario;
  throw new BadFileError(`${file}: the lab has another scenario ${scenario.name}; give yours a new name`);
}

function shipped(name: string): Scenario {
  const file = fileURLToPath(new URL(`shipped/${name}.yml`, import.meta.url));
  return scenarioOf(readScenarioFile(file, LATTICE_SCHEMA, NODES_MAX));
}
