/**
 * The faults that change state, of which pairs are made. Each fault hits a machine: a node, together with the ledger
 * process beside it. To add a fault to all pairs, add it to `STATE_FAULTS`.
 */
import type { StepBody } from 'aethel-chaos/plugin';
import { pickOne } from '../util/random.ts';
import { layoutOf } from '../ledger/layout.ts';
import { PROCESS_FAULTS } from '../ledger/process-faults.ts';
import type { ProcessFaultName } from '../ledger/process-faults.ts';

export interface FaultTarget {
  /** all nodes of the cluster */
  readonly nodes: readonly string[];
  /** the nodes that no other step keeps down */
  readonly runningNodes: readonly string[];
  /** the node that the fault hits */
  readonly victim: string;
  readonly random: () => number;
}

export interface StateFault {
  readonly name: string;
  /** How long its steps last at least. */
  readonly holdMs: number;
  /** `machine`: the victim's programs are killed. `cluster`: all programs are. `nothing`: all programs keep running. */
  readonly stops: 'nothing' | 'machine' | 'cluster';
  /** Whether the victim loses records. */
  readonly losesRecords: boolean;
  /** The steps that must precede the whole pair. */
  prepare?(target: FaultTarget): readonly StepBody[];
  /** The steps of the fault, which happen at the same time. */
  createSteps(target: FaultTarget): readonly StepBody[];
}

/** A machine that has lost records restarts as soon as the lab has changed its disk. */
const RESTART_MS = 100;
/** The payers fill a checkpoint in about five seconds, so a full disk meets a write to the archive. */
const LASTING_MS = 6_000;
/** Below and above the 60 s from which nodes refuse a clock. Each exceeds the payers' deadline of 10 s. */
const CLOCK_JUMPS_MS = [25_000, 45_000, 120_000, 3_600_000].flatMap((ms) => [ms, -ms]);

export const STATE_FAULTS: readonly StateFault[] = [
  {
    name: 'damage',
    holdMs: RESTART_MS,
    stops: 'machine',
    losesRecords: true,
    createSteps: (target) => [
      { spec: { kind: 'corrupt', nodes: [target.victim], file: 'store/data.mdb', how: 'zeroed', seed: 0 } },
      ...createLedgerSteps('kill-ledger', target, [target.victim]),
    ],
  },
  {
    name: 'wipe',
    holdMs: RESTART_MS,
    stops: 'machine',
    losesRecords: true,
    createSteps: (target) => [
      { spec: { kind: 'wipe', nodes: [target.victim] } },
      ...createLedgerSteps('kill-ledger', target, [target.victim]),
    ],
  },
  {
    name: 'restore',
    holdMs: RESTART_MS,
    stops: 'machine',
    losesRecords: true,
    prepare: ({ victim }) => [{ spec: { kind: 'save-backup', nodes: [victim] } }],
    createSteps: (target) => [
      { spec: { kind: 'restore-backup', nodes: [target.victim] } },
      ...createLedgerSteps('kill-ledger', target, [target.victim]),
    ],
  },
  {
    name: 'revocation',
    holdMs: RESTART_MS,
    stops: 'nothing',
    losesRecords: false,
    prepare: () => [{ spec: { kind: 'extra-member' } }],
    createSteps: () => [{ spec: { kind: 'revocation' } }],
  },
  {
    name: 'new-key',
    holdMs: 1_000,
    stops: 'nothing',
    losesRecords: false,
    createSteps: () => [{ spec: { kind: 'new-key' } }],
  },
  {
    name: 'clock',
    holdMs: LASTING_MS,
    stops: 'nothing',
    losesRecords: false,
    createSteps(target) {
      const jumpMs = pickOne(CLOCK_JUMPS_MS, target.random);
      return [
        { spec: { kind: 'clock', nodes: [target.victim], jumpMs, driftPpm: 0 } },
        ...createLedgerSteps('shift-ledger-clock', target, [target.victim], { jumpMs }),
      ];
    },
  },
  {
    name: 'disk-full',
    holdMs: LASTING_MS,
    stops: 'nothing',
    losesRecords: false,
    createSteps(target) {
      // The processes of a site share their archive, as in compose/ledger.yml.
      const sites = Object.values(layoutOf(target.nodes).witnesses);
      const sameSite = sites.find((witnesses) => witnesses.includes(target.victim)) ?? [];
      return [
        { spec: { kind: 'disk-full', nodes: [target.victim] } },
        ...createLedgerSteps('fill-ledger-disk', target, sameSite),
      ];
    },
  },
  {
    // The victim has acknowledged writes and loses its disk, so only what the other nodes have flushed survives.
    name: 'power-loss',
    holdMs: RESTART_MS,
    stops: 'cluster',
    losesRecords: true,
    createSteps: (target) => [
      { spec: { kind: 'power-loss', nodes: target.runningNodes.filter((node) => node !== target.victim) } },
      { spec: { kind: 'wipe', nodes: [target.victim] } },
      ...createLedgerSteps('kill-ledger', target, target.runningNodes),
    ],
  },
];

/** @returns a step for the running ledger processes beside these nodes; none if there is no such process */
export function createLedgerSteps(
  action: ProcessFaultName,
  { nodes, runningNodes }: Pick<FaultTarget, 'nodes' | 'runningNodes'>,
  affectedNodes: readonly string[],
  fields: Readonly<Record<string, unknown>> = {},
): readonly StepBody[] {
  const homes = layoutOf(nodes)
    .processes.map(({ home }) => home)
    .filter((home) => affectedNodes.includes(home) && runningNodes.includes(home));
  const isPossible = homes.length > 0 && PROCESS_FAULTS[action].unsupportedReason === null;
  return isPossible ? [{ action, nodes: homes, fields }] : [];
}
