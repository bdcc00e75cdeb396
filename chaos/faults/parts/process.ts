/**
 * A fault of a node's whole process. The evidence is what the engine or the operating system reports, and how the
 * node's port reacts: that of a killed process refuses connections, that of a frozen one accepts them but is silent.
 */
import { ANSWER_LIMIT_MS } from '../../core/cluster.ts';
import type { PortReaction, Cluster, ClusterNode, ProcessStatus } from '../../core/cluster.ts';
import { createEvidence, FaultError } from '../../core/fault.ts';
import type { EvidenceCheck, Fault } from '../../core/fault.ts';
import { poll } from '../../core/util/poll.ts';
import { MACHINE_TIME } from '../../core/util/time.ts';
import type { Time } from '../../core/util/time.ts';
import { createFaultPerNode } from './together.ts';

/** Times are ms since the epoch. */
export interface ProcessSteps {
  readonly kind: string;
  /** describes the action; the node's name is appended */
  readonly means: string;
  /** @returns when it began */
  inject(node: ClusterNode, time: Time): Promise<number>;
  /** @returns since when the node runs again */
  heal(node: ClusterNode): Promise<number>;
  /** @param before as it was before the fault */
  check(name: string, now: ProcessStatus, before: ProcessStatus): EvidenceCheck;
  /** How its port must react meanwhile. @param limitMs default: as long as a busy node may take to answer */
  readonly port?: { readonly wanted: PortReaction; readonly limitMs?: number };
}

/**
 * On an overloaded machine, a restarted node took over 10 s to accept a new connection. This only proves that the fault
 * is gone; the checkers judge how long clients waited.
 */
const RETURN = { everyMs: 50, budgetMs: 30_000 };
const NOTHING_COUNTED = { count: 0, bytes: 0 };
const PORT_CLAIMS = {
  refused: 'its port is closed',
  silent: 'its port accepts connections, but never answers',
  answered: 'a request is answered',
} as const;

/** Applies the same fault to all named nodes at once. */
export function onProcesses(names: readonly string[], cluster: Cluster, steps: ProcessSteps): Fault {
  return createFaultPerNode(names, cluster.nodes, (node) =>
    processFault(node, steps, cluster.time ?? MACHINE_TIME),
  );
}

function processFault(node: ClusterNode, steps: ProcessSteps, time: Time): Fault {
  const { name } = node;
  const means = `${steps.means} ${name}`;
  let before: ProcessStatus = { state: 'stopped', life: null };
  let runsSince: number | null = null;
  const lift = async (): Promise<number> => (runsSince ??= await steps.heal(node));
  return {
    name: steps.kind,
    means,
    inject: async () => {
      await node.awaitRestart?.();
      before = await node.status();
      if (before.state !== 'running')
        throw new FaultError(`${name} is ${before.state}: a ${steps.kind} would prove nothing`);
      runsSince = null;
      const beganAt = await steps.inject(node, time);
      return { beganAt, completeAt: time.epochMs() };
    },
    evidence: async () => {
      const checks = [steps.check(name, await node.status(), before)];
      const { wanted, limitMs = ANSWER_LIMIT_MS } = steps.port ?? {};
      const answer = wanted === undefined ? null : ((await node.probe?.(limitMs)) ?? null);
      if (wanted !== undefined && answer !== null)
        checks.push({ claim: `${name}: ${PORT_CLAIMS[wanted]} (${answer})`, holds: answer === wanted });
      return createEvidence(checks, NOTHING_COUNTED);
    },
    lift,
    heal: async () => {
      await lift();
      await node.awaitRestart?.();
      // A node that was frozen first has to process what arrived meanwhile.
      const answer = await poll(async () => {
        if ((await node.status()).state !== 'running') return null;
        const said = (await node.probe?.(ANSWER_LIMIT_MS)) ?? 'unasked';
        return said === 'answered' || said === 'unasked' ? said : null;
      }, RETURN);
      const claim = answer === 'unasked' ? `${name} runs again` : `${name} answers again`;
      return createEvidence([{ claim, holds: answer !== null }], NOTHING_COUNTED);
    },
  };
}
