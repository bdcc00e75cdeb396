/**
 * Defines our replicated key-value cluster (the "lattice") as a target of the chaos lab, that is, as a system that the
 * lab can start, inject faults into and check.
 *
 * This is the main file of the gate, which is a plug-in of the lab. Read ../scenarios/schema.ts next for the workloads,
 * ../scenarios/ for the scenarios, and ../cluster/open.ts for how the nodes are started.
 */
import { listCheckers } from 'aethel-chaos/plugin';
import { describeEnvironment } from 'aethel-chaos/docker';
import type { LabBackend, Scenario, Target } from 'aethel-chaos/plugin';
import { BACKENDS, DEFAULT_BACKEND, getTraits } from '../cluster/backends.ts';
import { buildImages, CHECKOUT, getNodeImageName } from '../cluster/containers/image.ts';
import { openCluster } from '../cluster/open.ts';
import type { OpenOptions } from '../cluster/open.ts';
import { PROMISES } from '../model/promises.ts';
import { budgetsChecker, MIN_STRICT_SAMPLES } from '../workloads/lungs/checkers/budgets.ts';
import { LATTICE_SCHEMA, createLatticeWorkloads } from '../scenarios/schema.ts';
import { LatticeSummarizer } from './scenario-summary.ts';
import { ScenarioSettings } from '../model/settings.ts';
import { computeLatticePreparation } from '../faults/index.ts';
import { TRANSLATIONS } from './portuguese.ts';
import { GATE, readUserScenario, SCENARIOS } from '../scenarios/index.ts';

/** Options that apply to every cluster of the target. Tests use them to run a modified node program, for example. */
export type LatticeTargetOptions = Partial<OpenOptions> & {
  /** The path of a program to run instead of the ledger, our sample payment application. */
  readonly ledger?: string;
};

/** The options with which the lab opens the target for one run. */
type RunOptions = Parameters<Target['open']>[0];

export function createLatticeTarget(options: LatticeTargetOptions = {}): Target {
  const { ledger: ledgerProgram, ...clusterOptions } = options;
  return {
    ...LATTICE_SCHEMA,
    workloads: createLatticeWorkloads(ledgerProgram),
    name: 'aethel-lattice',
    // The gate's scenarios are a fixed list, so a verifier of the results can demand that all of them have run.
    hasFixedGate: true,
    hasOnlyGeneratedData: true,
    // The lab need not search the logs for a cause, because the gate's own checkers and timelines explain a failure.
    omitsDiagnosis: true,
    describeEnvironment: (backend, images) => describeEnvironment(backend, images, CHECKOUT),
    title: 'Aethel Lattice',
    // The "promises" are the store's documented guarantees. Their ids, such as `P1`, are the target's properties.
    properties: Object.keys(PROMISES),
    promises: PROMISES,
    budgetsDescription:
      'Without --strict-timing, real nodes fail only above three times a budget. Waiting for a CPU does not count.',
    gate: GATE,
    scenarios: SCENARIOS,
    backends: BACKENDS,
    sideBySide: {
      // A cluster keeps two cores busy, and the scenario `swarm` up to four.
      coresPerCluster: 4,
      prepare: (backend, reportProgress, signal) =>
        buildImages(backend, reportProgress, signal, clusterOptions.checkout),
    },
    minNodes: 3,
    peerPorts: LATTICE_SCHEMA.createLayout(null).ports,
    countStrictRounds,
    createSummarizer: (nodes) => new LatticeSummarizer(nodes),
    formatBuilder: formatLabBuilderCode,
    builderImports: { lattice: 'aethel-gate' },
    translations: TRANSLATIONS,
    parse: (source, { file, nodes }) => readUserScenario(file, nodes, source),
    open: (runOptions) => openTarget(runOptions, clusterOptions),
  };
}

/** The target with its default options. */
export const LATTICE = createLatticeTarget();

/**
 * Returns how many rounds a scenario needs with `--strict-timing`. That option compares measured times with their
 * limits (budgets), and needs several samples of each time. Each round gives at least one sample. Simulated time is
 * exact, so one round is enough in the simulator.
 */
function countStrictRounds(scenario: Scenario, backend: LabBackend): number {
  if (getTraits({ backend }).hasVirtualTime) return 1;

  const checksBudgets = listCheckers(LATTICE_SCHEMA, scenario).includes(budgetsChecker);
  return checksBudgets ? MIN_STRICT_SAMPLES : 1;
}

/** Returns the code that sets up this target in a generated test, or null for the simulator, which tests cannot use. */
function formatLabBuilderCode(nodeCount: number | null, backend: LabBackend): string | null {
  if (!getTraits({ backend }).hasRealNodes) return null;

  const scaleCall = nodeCount === null ? '' : `.scale('node', ${nodeCount})`;
  const backendCall = backend === DEFAULT_BACKEND ? '' : `.on('${backend}')`;
  return `Lab.compose('docker-compose.yml').use(lattice)${scaleCall}${backendCall}`;
}

/** Starts the cluster for one run. */
async function openTarget(
  runOptions: RunOptions,
  clusterOptions: Partial<OpenOptions>,
): ReturnType<Target['open']> {
  const { backend, nodes: requestedNodeCount, schedule, preparation, ...otherRunOptions } = runOptions;
  // The preparation lists what the cluster needs from its start so that the planned faults can be injected.
  const latticePreparation = computeLatticePreparation(preparation.faults);
  const nodeCount = LATTICE_SCHEMA.createLayout(requestedNodeCount).nodes.length;
  const { seed } = schedule;
  const { setup, limits } = ScenarioSettings.parse(schedule.settings);

  const cluster = await openCluster(backend, {
    setup,
    // With `limitsSeed`, the nodes replace their page sizes, queue lengths and timer durations with small random
    // values.
    limitsSeed: limits === 'small' ? seed : undefined,
    ...clusterOptions,
    ...otherRunOptions,
    nodes: nodeCount,
    seed,
    preparation: latticePreparation,
  });

  // A scenario that upgrades the nodes may start them from an older image, which is `firstImage`.
  const images = [getNodeImageName(clusterOptions.checkout), latticePreparation.firstImage];
  return { cluster, images: images.filter((image) => image !== undefined) };
}
