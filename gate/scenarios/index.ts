/**
 * Lists all built-in scenarios, and selects those that form the gate, which every change must pass. A scenario
 * describes the faults to inject into our key-value cluster and the claims to check.
 *
 * Most scenarios are YAML files in ./shipped/. The other files in this folder define the scenarios that compute their
 * steps.
 */
import { fileURLToPath } from 'node:url';
import { BadFileError, MAX_NODES, readScenarioFile, toScenario } from 'aethel-chaos/plugin';
import type { GateEntry, Scenario, ScenarioSource } from 'aethel-chaos/plugin';
import { busyMachineScenario } from './busy-machine.ts';
import durations from './durations.json' with { type: 'json' };
import { ALL_PAIR_SCENARIOS, pairsSampleScenario } from './pairs/scenarios.ts';
import { LATTICE_SCHEMA } from './schema.ts';
import { ledgerSampleScenario, ledgerFailuresScenario, ledgerRandomScenario } from './ledger.ts';
import { maliciousMemberScenario } from './malicious-member.ts';
import { randomFaultsScenario } from './random-faults.ts';
import { createRollingUpgradeScenario } from './rolling-upgrade.ts';
import { cutOffSiteLossScenario, siteLossScenario, siteReturnScenario } from './site-loss.ts';

/** The scenarios of the quick gate, which runs unless the user requests the full gate. */
const QUICK_GATE_NAMES = new Set(['p2p-start', 'p2p-cut', 'halves', 'node-kill']);

/**
 * Groups the scenarios that share a cluster, by the name of that cluster. The scenarios of a group run one after the
 * other, and must need the same configuration. The cluster `bank` has the hardened configuration, with TLS, tokens and
 * an operator.
 */
const SCENARIO_NAMES_BY_CLUSTER = {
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

/** The seconds that each scenario takes, by backend. scripts/gate-durations.ts writes the file. */
const MEASURED_SECONDS: Readonly<Record<string, Readonly<Record<string, number>>>> = durations;

const GATE_ENTRIES: readonly GateEntry[] = [
  { scenario: readShippedScenario('swarm'), backend: 'simulated' },
  { scenario: readShippedScenario('clock-jump'), backend: 'simulated' },
  { scenario: readShippedScenario('crowd'), backend: 'simulated' },
  { scenario: readShippedScenario('rolling-restart'), backend: 'simulated' },
  { scenario: readShippedScenario('majority-stopped'), backend: 'simulated' },
  ...Object.entries(SCENARIO_NAMES_BY_CLUSTER).flatMap(([cluster, scenarioNames]) =>
    scenarioNames.map((name) => ({
      scenario: readShippedScenario(name),
      cluster,
      isInQuickGate: QUICK_GATE_NAMES.has(name),
    })),
  ),
  // These scenarios run the ledger, our sample payment application, which needs all the CPU time of two cores. Each
  // gets a new cluster, because earlier scenarios leave busy processes behind in a shared one.
  { scenario: ledgerSampleScenario },
  { scenario: siteLossScenario },
  { scenario: siteReturnScenario },
  { scenario: pairsSampleScenario },
];

/** The gate's scenarios, in the order in which they run. */
export const GATE: readonly GateEntry[] = GATE_ENTRIES.map((entry) => ({
  ...entry,
  measuredDurationsMs: getMeasuredDurationsMs(entry.scenario.name),
}));

/** The scenarios that run only when the user names them. */
const OPTIONAL_SCENARIOS = [
  ...['dns-gone', 'far-sites', 'ledger-power'].map(readShippedScenario),
  busyMachineScenario,
  cutOffSiteLossScenario,
  ledgerFailuresScenario,
  ledgerRandomScenario,
  maliciousMemberScenario,
  ...ALL_PAIR_SCENARIOS,
  randomFaultsScenario,
  createRollingUpgradeScenario(null),
];

const ALL_SCENARIOS = [...GATE.map(({ scenario }) => scenario), ...OPTIONAL_SCENARIOS];

/** All built-in scenarios by name, in the order in which `chaos list` prints them. */
export const SCENARIOS: ReadonlyMap<string, Scenario> = new Map(
  ALL_SCENARIOS.map((scenario) => [scenario.name, scenario]),
);

/**
 * Reads a scenario file that a user has written. The scenario must not have the name of a built-in scenario, because
 * its results could then be mistaken for those of the built-in scenario. An exact copy of a built-in file is allowed.
 *
 * @throws BadFileError if the file is invalid or the name is taken.
 */
export function readUserScenario(
  file: string,
  nodeCount: number | null = MAX_NODES,
  source?: ScenarioSource,
): Scenario {
  const scenario = toScenario(readScenarioFile(file, LATTICE_SCHEMA, nodeCount, source));

  const builtInScenario = SCENARIOS.get(scenario.name);
  const isExactCopy = scenario.source !== undefined && scenario.source === builtInScenario?.source;
  if (builtInScenario === undefined || isExactCopy) return scenario;

  throw new BadFileError(
    `${file}: a built-in scenario is already named ` +
      `${scenario.name}. Give the scenario in this file a different ` +
      'name',
  );
}

function getMeasuredDurationsMs(scenarioName: string): Readonly<Record<string, number>> {
  const durationsMs: Record<string, number> = {};
  for (const [backend, secondsByName] of Object.entries(MEASURED_SECONDS)) {
    const seconds = secondsByName[scenarioName];
    if (seconds !== undefined) durationsMs[backend] = seconds * 1_000;
  }
  return durationsMs;
}

function readShippedScenario(name: string): Scenario {
  const file = fileURLToPath(new URL(`shipped/${name}.yml`, import.meta.url));
  return toScenario(readScenarioFile(file, LATTICE_SCHEMA, MAX_NODES));
}
