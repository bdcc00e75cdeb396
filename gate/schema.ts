/** What the lattice adds to the scenario format: its nodes, its workloads, its faults and its settings. */
import type { TargetSchema, TargetWorkload } from 'aethel-chaos/plugin';
import { actionsWorkload, problemOfActions } from './actions.ts';
import { auditWorkload } from './audit/workload.ts';
import { LATTICE_FAULTS } from './faults/index.ts';
import { ledgerWorkload } from './ledger/workload.ts';
import { lungsWorkload } from './lungs/workload.ts';
import { OBSERVED } from './observations.ts';
import { requestsWorkload } from './requests/workload.ts';
import { storeWorkload } from './store/workload.ts';
import { swarmWorkload } from './swarm.ts';
import { Settings } from './settings.ts';

const NODES = 5;
const MONITORING_EVENTS = [
  OBSERVED.status,
  OBSERVED.unreachable,
  OBSERVED.limits,
  OBSERVED.timeLimitFactor,
  OBSERVED.cpu,
];

export const LATTICE_SCHEMA: TargetSchema = {
  createLayout: (count) => {
    const nodes = Array.from({ length: count ?? NODES }, (_, i) => `node${i + 1}`);
    return { nodes, servers: nodes, services: new Map(), ports: ['p2p', 'http'] };
  },
  faults: LATTICE_FAULTS,
  workloads: workloadsOf(),
  settings: Settings.shape,
  isMonitoring: (op) => MONITORING_EVENTS.some((event) => event.is(op)),
  findProblem: problemOfActions,
};

/** @param ledger another program than this checkout's ledger */
export function workloadsOf(ledger?: string): readonly TargetWorkload[] {
  return [
    storeWorkload,
    requestsWorkload,
    lungsWorkload,
    auditWorkload,
    actionsWorkload,
    ledgerWorkload(ledger),
    swarmWorkload,
  ];
}
