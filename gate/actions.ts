/** The workload `actions`: what an operator or an intruder does in a scenario. Other workloads judge the effects. */
import { z } from 'zod';
import { getNamedNodes } from 'aethel-chaos/plugin';
import type { ScheduledAction, FaultHold, ScheduledStep, TargetWorkload } from 'aethel-chaos/plugin';
import { type Context, contextOf } from './context.ts';
import { eventually } from './eventually.ts';
import { whyNotOwn } from './faults/own-cluster.ts';
import { intrude } from './lungs/probes/intruder.ts';
import { settle } from './lungs/settle.ts';
import { measureTraffic } from './lungs/traffic.ts';
import type { Member } from './member.ts';
import { OBSERVED } from './observations.ts';
import { revokeToken } from './requests/revoked-token.ts';
import { rollBack } from './store/rollback.ts';

interface Action {
  readonly fields: z.ZodRawShape;
  /** why this cluster cannot play it; null: it can */
  findUnsupportedReason?(cluster: Context['cluster']): string | null;

  /** Called for all nodes of the step at once. */
  perform(
    context: Context,
    member: Member,
    fields: ScheduledAction['fields'],
    hold: FaultHold,
  ): Promise<void>;
}

const Mode = z.enum(['P2P', 'HTTP']);
const UnstarvedMs = z
  .int()
  .min(0)
  .max(3_600_000)
  .describe('time in which a busy machine starves the nodes is left out');

const ACTIONS: Readonly<Record<string, Action>> = {
  /** an operator forces a lung on the node, then returns to automatic */
  force: {
    fields: { mode: Mode },
    perform: async (context, member, fields, hold) => {
      const {
        node: { name: node },
        client,
      } = member;
      const mode = Mode.parse(fields['mode']);
      context.progress(`forcing ${mode} on ${node}`);
      await client.force(mode);
      context.history.add(OBSERVED.force.op(mode, node));
      try {
        await hold();
        await settle(context);
        await measureTraffic(context, member);
      } finally {
        await client.force(null);
        context.history.add(OBSERVED.force.op(null, node));
      }
    },
  },
  /** The faults around this step stay in force until the nodes have had the processor for this long. */
  wait: {
    fields: { unstarvedMs: UnstarvedMs },
    perform: async (context, _member, fields, hold) => {
      await Promise.all([hold(), eventually(context, () => false, UnstarvedMs.parse(fields['unstarvedMs']))]);
    },
  },
  /** somebody without the cluster's key tries both lungs of the node */
  intrude: {
    fields: {},
    findUnsupportedReason: whyNoPorts,
    perform: (context, member) => {
      context.progress(`an intruder at ${member.node.name}`);
      return intrude(context, member);
    },
  },
  /** an operator makes a backup through the node, and rolls the cluster back to it */
  'roll-back': {
    fields: {},
    findUnsupportedReason: (cluster) => whyNotOwn({ kind: 'roll-back' }, cluster),
    perform: rollBack,
  },
  /** an operator revokes a token that has streams open at the node */
  'revoke-token': {
    fields: {},
    findUnsupportedReason: (cluster) =>
      whyNotOwn({ kind: 'revoke-token' }, cluster) ?? (cluster.bank ? null : 'it needs `setup: bank`'),
    perform: revokeToken,
  },
};

export const actionsWorkload: TargetWorkload = {
  name: 'actions',
  actions: ACTIONS,
  createCheckers: () => [],
  open: (lab, schedule) => ({
    findAction({ action, nodes, fields }) {
      const own = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
      if (own === undefined) return null;
      const context = contextOf(lab, schedule);
      const names = context.cluster.nodes.map(({ name }) => name);
      const missing = nodes.filter((node) => !names.includes(node)).join(', ');
      const members = context.members.filter(({ node }) => nodes.includes(node.name));
      return {
        unsupportedReason:
          missing === ''
            ? (own.findUnsupportedReason?.(context.cluster) ?? null)
            : `there is no ${missing}; the nodes are ${names.join(', ')}`,
        perform: async (hold) =>
          void (await Promise.all(members.map((one) => own.perform(context, one, fields, hold)))),
      };
    },
  }),
};

function whyNoPorts({ clientOf }: Context['cluster']): string | null {
  return clientOf === undefined ? null : 'these nodes have no ports to connect to';
}

/** Rejects a `force` that is cut short: another `force` or a restart of the node ends it. */
export function problemOfActions(steps: readonly ScheduledStep[]): string | null {
  const isForce = (step: ScheduledStep): step is ScheduledAction =>
    step.do === 'action' && step.action === 'force';
  const disturbed = (step: ScheduledStep): readonly string[] => {
    if (step.do === 'action') return isForce(step) ? step.nodes : [];
    return step.spec.kind === 'partition' ? [] : getNamedNodes(step.spec);
  };
  const isCutShort = (force: ScheduledAction): boolean =>
    steps.some(
      (other) =>
        other !== force &&
        other.at <= force.at + force.holdMs &&
        force.at <= other.at + other.holdMs &&
        disturbed(other).some((node) => force.nodes.includes(node)),
    );
  return steps.filter(isForce).some(isCutShort)
    ? '`force` may overlap only with a partition, or with steps on other nodes'
    : null;
}
