/** Every scenario there is, by name, in the order in which `chaos list` prints them. */
import { fileURLToPath } from 'node:url';
import { BadFileError, NODES_MAX, readScenarioFile, toScenario } from 'aethel-chaos/plugin';
import type { GateEntry, Scenario, ScenarioSource } from 'aethel-chaos/plugin';
import { busyMachine } from './busy-machine.ts';
import { ALL_PAIRS, pairsSample } from '../pairs/scenarios.ts';
import { LATTICE_SCHEMA } from '../schema.ts';
import { ledger, ledgerFailures, ledgerRandom } from './ledger.ts';
import { liar } from './liar.ts';
import { random } from './random.ts';
import { rollingUpgrade } from './rolling-upgrade.ts';

/** The scenarios of the quick gate, which runs unless the user asks for the full one. */
const QUICK = new Set(['p2p-start', 'p2p-cut', 'halves', 'node-kill']);

/** The chapters of the gate, by their cluster. Those of one cluster have the same `setup` and `limits`. */
const CLUSTERS = {
  default: [
    'p2p-start',
    'p2p-cut',
    'one-lung',
    'forced-modes',
    'halves',
    'partial-cuts',
    'loss',
    'node-kill',
    'restarts',
    'scaling',
    'intruder',
  ],
  bank: [
    'new-key',
    'disk-full',
    'power-loss',
    'damaged-store',
    'lost-disk',
    'small-limits',
    'failpoints',
    'revocation',
    'rollback',
  ],
};

/** The scenarios that decide whether the lattice may be trusted, in this order. */
export const GATE: readonly GateEntry[] = [
  { scenario: shipped('swarm'), backend: 'simulated' },
  // On real nodes, the pairs include a wrong clock.
  { scenario: shipped('clock-jump'), backend: 'simulated' },
  ...Object.entries(CLUSTERS).flatMap(([cluster, names]) =>
    names.map((name) => ({
      scenario: shipped(name),
      cluster,
      quick: QUICK.has(name),
    })),
  ),
  // The ledger leaves two cores no time for what earlier chapters leave behind, such as a revoked member's process.
  { scenario: ledger },
  { scenario: pairsSample },
];

/** The last ones compute their steps, so they are written in TypeScript. */
const MORE = [
  ...['crowd', 'dns-gone', 'far-sites', 'ledger-power', 'rolling-restart'].map(shipped),
  busyMachine,
  ledgerFailures,
  ledgerRandom,
  liar,
  ...ALL_PAIRS,
  random,
  rollingUpgrade(null),
];

export const SCENARIOS: ReadonlyMap<string, Scenario> = new Map(
  [...GATE.map(({ scenario }) => scenario), ...MORE].map((scenario) => [scenario.name, scenario]),
);

/** A user's scenario needs a name of its own, so that its evidence cannot pass for ours. @throws BadFileError */
export function readOwnScenario(
  file: string,
  nodes: number | null = NODES_MAX,
  source?: ScenarioSource,
): Scenario {
  const scenario = toScenario(readScenarioFile(file, LATTICE_SCHEMA, nodes, source));
  const namesake = SCENARIOS.get(scenario.name);
  const isSameFile = scenario.source !== undefined && scenario.source === namesake?.source;
  if (namesake === undefined || isSameFile) return scenario;
  throw new BadFileError(`${file}: the lab has another scenario ${scenario.name}; give yours a new name`);
}

function shipped(name: string): Scenario {
  const file = fileURLToPath(new URL(`shipped/${name}.yml`, import.meta.url));
  return toScenario(readScenarioFile(file, LATTICE_SCHEMA, NODES_MAX));
}
