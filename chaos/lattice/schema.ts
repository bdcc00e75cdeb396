/** What the lattice adds to the scenario format: its nodes, its checkers, its settings and its actions. */
import { z } from 'zod';
import { budgets } from './lungs/checkers/budgets.ts';
import { Duration } from '../core/util/files.ts';
import type { TargetSchema } from '../core/scenario/scenario.ts';
import { ACTIONS, problemOfActions } from './lungs/actions.ts';
import { BUDGETS_MS } from './budgets.ts';
import { availability } from './store/checkers/availability.ts';
import { carried } from './lungs/checkers/carried.ts';
import { convergence } from './store/checkers/convergence.ts';
import { honestRoot } from './store/checkers/honest-root.ts';
import { modeHonesty } from './lungs/checkers/mode-honesty.ts';
import { noFailedWrites } from './store/checkers/no-failed-writes.ts';
import { PROBED } from './lungs/checkers/probed.ts';
import { proofs } from './store/checkers/proofs.ts';
import { modeTraffic, privateTraffic } from './lungs/checkers/traffic.ts';
import { LATTICE_FAULTS } from './faults/index.ts';
import { LEDGER_CHECKERS } from './ledger/checkers.ts';
import { MODEL_CHECKERS } from './store/model/checkers.ts';
import type { Workload } from '../core/workload.ts';
import type { OpenedCluster } from './cluster/open.ts';
import { LatticeDriver } from './lungs/workload.ts';
import { markOfForce, MODE_LANE, ROOT_LANE, VISIBILITY } from './lanes.ts';
import { Settings } from './settings.ts';

/** These judge every scenario, unless it names an exception. */
const ALWAYS = [
  ...MODEL_CHECKERS,
  convergence,
  honestRoot,
  proofs,
  availability,
  modeHonesty,
  modeTraffic,
  carried,
  privateTraffic,
];
/** These need something that only some scenarios do. */
const CHOICES = [budgets, noFailedWrites, ...PROBED];

const NODES = 5;
const Claim = z.literal(true, 'must be true; only `except` switches a checker off').optional();

export const DIALECT: TargetSchema = {
  layout: (count) => {
    const nodes = Array.from({ length: count ?? NODES }, (_, i) => `node${i + 1}`);
    return { nodes, servers: nodes, services: new Map(), ports: ['p2p', 'http'] };
  },
  faults: LATTICE_FAULTS,
  workloads: [workloadOf()],
  settings: Settings.shape,
  problemOf: problemOfActions,
};

/** @param ledger another program than this checkout's ledger */
export function workloadOf(ledger?: string): Workload {
  return {
    name: 'lattice',
    open: (lab, schedule) => new LatticeDriver(lab, lab.cluster as OpenedCluster, schedule, ledger),
    claims: {
      ...Object.fromEntries(CHOICES.map(({ name }) => [name, Claim])),
      ledger: Claim,
      recovery: z.union([z.literal('budget').transform(() => BUDGETS_MS.recovery), Duration]).optional(),
    },
    checkers: (claims) => [
      ...ALWAYS,
      ...CHOICES.filter((checker) => checker.name in claims || (checker === budgets && 'recovery' in claims)),
      ...('ledger' in claims ? LEDGER_CHECKERS : []),
    ],
    actions: ACTIONS,
    lanes: [MODE_LANE, ROOT_LANE],
    visibility: VISIBILITY,
    markOf: markOfForce,
  };
}
