/** The lattice as a target of the lab. */
import { listCheckers } from 'aethel-chaos/plugin';
import { describeEnvironment } from 'aethel-chaos/docker';
import type { Target } from 'aethel-chaos/plugin';
import { CHECKOUT, nodeImageOf } from './cluster/containers/image.ts';
import { openCluster } from './cluster/open.ts';
import type { OpenOptions } from './cluster/open.ts';
import { PROMISES } from './promises.ts';
import { budgets, STRICT_SAMPLES } from './lungs/checkers/budgets.ts';
import { LATTICE_SCHEMA, workloadsOf } from './schema.ts';
import { LatticeSummarizer } from './scenario-summary.ts';
import { Settings } from './settings.ts';
import { latticePreparationFor } from './faults/index.ts';
import { TRANSLATIONS } from './portuguese.ts';
import { GATE, readOwnScenario, SCENARIOS } from './scenarios/index.ts';

/** Options of every cluster, such as another program than the node. `ledger`: another program than the ledger. */
export type Build = Partial<OpenOptions> & { readonly ledger?: string };

export function lattice({ ledger, ...build }: Build = {}): Target {
  return {
    ...LATTICE_SCHEMA,
    workloads: workloadsOf(ledger),
    name: 'aethel-lattice',
    hasFixedGate: true,
    // The gate's own checkers and timelines explain a failure.
    omitsDiagnosis: true,
    describeEnvironment: (backend, images) => describeEnvironment(backend, images, CHECKOUT),
    title: 'Aethel Lattice',
    properties: Object.keys(PROMISES),
    promises: PROMISES,
    budgetsDescription:
      'Without --strict-timing, real nodes fail beyond three times a budget. Waiting for a processor does not count.',
    gate: GATE,
    scenarios: SCENARIOS,
    backends: ['containers', 'processes', 'simulated'],
    nodesMin: 3,
    peerPorts: LATTICE_SCHEMA.createLayout(null).ports,
    // A round gives at least one sample of each time. The simulator is always exact.
    countStrictRounds: (scenario, backend) =>
      backend !== 'simulated' && listCheckers(LATTICE_SCHEMA, scenario).includes(budgets)
        ? STRICT_SAMPLES
        : 1,
    createSummarizer: (nodes) => new LatticeSummarizer(nodes),
    formatBuilder: (nodes, backend) => {
      const scale = nodes === null ? '' : `.scale('node', ${nodes})`;
      const on = backend === 'processes' ? ".on('processes')" : '';
      return backend === 'simulated' ? null : `Lab.compose('docker-compose.yml').use(lattice)${scale}${on}`;
    },
    builderImports: { lattice: 'aethel-gate' },
    translations: TRANSLATIONS,
    parse: (source, { file, nodes }) => readOwnScenario(file, nodes, source),
    open: async ({ backend, nodes, schedule, preparation, ...options }) => {
      const prepare = latticePreparationFor(preparation.faults);
      const count = LATTICE_SCHEMA.createLayout(nodes).nodes.length;
      const { seed } = schedule;
      const { setup, limits } = Settings.parse(schedule.settings);
      const cluster = await openCluster(backend, {
        setup,
        limitsSeed: limits === 'small' ? seed : undefined,
        ...build,
        ...options,
        nodes: count,
        seed,
        prepare,
      });
      return {
        cluster,
        images: [nodeImageOf(build.checkout), prepare.firstImage].filter((image) => image !== undefined),
      };
    },
  };
}

export const LATTICE = lattice();
