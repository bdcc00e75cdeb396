/** The steps of the lattice's scenarios that are no faults, by their verb. */
import { z } from 'zod';
import { namedBy } from '../../core/fault-spec.ts';
import type { Hold } from '../../core/workload.ts';
import { endOf } from '../../core/nemesis/schedule.ts';
import type { ActionStep, Step } from '../../core/nemesis/schedule.ts';
import { intrude } from './probes/intruder.ts';
import { settle } from './settle.ts';
import type { Play } from '../steps.ts';
import { measureTraffic } from './traffic.ts';
import type { Member } from '../member.ts';
import { OBSERVED } from '../observations.ts';

interface Action {
  readonly fields: z.ZodRawShape;
  /** simulated nodes have none */
  readonly needsPorts?: true;
  readonly needsLedger?: true;
  /** Called for all nodes of the step at once. */
  perform(play: Play, member: Member, fields: ActionStep['fields'], hold: Hold): Promise<void>;
}

const Mode = z.enum(['P2P', 'HTTP']);

export const ACTIONS: Readonly<Record<string, Action>> = {
  /** an operator forces a lung on the node, then returns to automatic */
  force: {
    fields: { mode: Mode },
    perform: async (play, member, fields, hold) => {
      const {
        node: { name: node },
        client,
      } = member;
      const mode = Mode.parse(fields['mode']);
      play.progress(`forcing ${mode} on ${node}`);
      await client.force(mode);
      play.history.add(OBSERVED.force.op(mode, node));
      try {
        await hold();
        await settle(play);
        await measureTraffic(play, member);
      } finally {
        await client.force(null);
        play.history.add(OBSERVED.force.op(null, node));
      }
    },
  },
  /** somebody without the cluster's key or the API token tries both lungs and the API of the node */
  intrude: {
    fields: {},
    needsPorts: true,
    perform: (play, member) => {
      play.progress(`an intruder at ${member.node.name}`);
      return intrude(play, member);
    },
  },
  /** the ledger's process at the node's site is killed, and started again afterwards */
  'kill-ledger': onLedger('kill'),
  /** a second process of the node's site serves clients too */
  'clone-ledger': onLedger('clone'),
};

function onLedger(kind: 'kill' | 'clone'): Action {
  return {
    fields: {},
    needsPorts: true,
    needsLedger: true,
    perform: async ({ payers }, { node }, _fields, hold) => payers?.disturb(kind, node.name, hold),
  };
}

/** Rejects a `force` that is cut short: another `force` or a restart of the node ends it. */
export function problemOfActions(steps: readonly Step[]): string | null {
  const isForce = (step: Step): step is ActionStep => step.do === 'action' && step.action === 'force';
  const disturbed = (step: Step): readonly string[] => {
    if (step.do === 'action') return isForce(step) ? step.nodes : [];
    return step.spec.kind === 'partition' ? [] : namedBy(step.spec);
  };
  const isCutShort = (force: ActionStep): boolean =>
    steps.some(
      (other) =>
        other !== force &&
        other.at <= endOf(force) &&
        force.at <= endOf(other) &&
        disturbed(other).some((node) => force.nodes.includes(node)),
    );
  return steps.filter(isForce).some(isCutShort)
    ? '`force` may overlap only with a partition, or with steps on other nodes'
    : null;
}
