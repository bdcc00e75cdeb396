/**
 * Implements the common part of the faults that act on a node's whole process, such as `kill`, `freeze` and `restart`.
 *
 * Such a fault proves its effect in two ways. It reads the status of the process from the container engine or the
 * operating system, and it probes the node's port. The port of a killed process refuses connections, while the port of
 * a frozen process accepts connections but never responds.
 */
import { RESPONSE_LIMIT_MS } from '../../core/cluster.ts';
import type { PortReaction, Cluster, ClusterNode, ProcessStatus } from '../../core/cluster.ts';
import { createEvidence, FaultError } from '../../core/fault.ts';
import type { EvidenceCheck, Fault } from '../../core/fault.ts';
import { poll } from '../../core/util/poll.ts';
import { MACHINE_TIME } from '../../core/util/time.ts';
import type { Time } from '../../core/util/time.ts';
import { createFaultPerNode } from './composite-fault.ts';

/** The steps in which the process faults differ. All times are in ms since the epoch. */
export interface ProcessSteps {
  /** The name of the fault's kind, such as `kill`. */
  readonly kind: string;
  /** The start of the fault's description, such as "SIGKILL to". The node's name is appended to it. */
  readonly descriptionPrefix: string;
  /** Applies the fault to the node, and returns the time at which the fault began. */
  inject(node: ClusterNode, time: Time): Promise<number>;
  /** Makes the node run again, and returns the time since which it has been running. */
  heal(node: ClusterNode): Promise<number>;
  /** Checks that the fault is in effect, given the current status of the process and its status before the fault. */
  checkStatus(nodeName: string, status: ProcessStatus, statusBefore: ProcessStatus): EvidenceCheck;
  /** Describes how the node's port must react during the fault. If this is undefined, the port is not probed. */
  readonly portProbe?: {
    readonly expectedReaction: PortReaction;
    /** How long the probe waits for a response. The default is the time that a healthy but busy node may need. */
    readonly timeoutMs?: number;
  };
}

/**
 * How often and for how long the lab checks whether a healed node is back. The limit is generous, because a restart has
 * taken over 10 s on an overloaded machine. The run's checkers judge separately whether the recovery was fast enough.
 */
const RECOVERY_POLL_OPTIONS = { everyMs: 50, budgetMs: 30_000 };

/** Evidence includes the number of dropped packets, but a process fault drops none. */
const NO_DROPPED_PACKETS = { count: 0, bytes: 0 };

const PORT_REACTION_DESCRIPTIONS = {
  refused: 'its port is closed',
  silent: 'its port accepts connections, but never responds',
  answered: 'it responds to a request',
} as const;

/** Creates a fault that applies the same steps to all named nodes at once. */
export function createProcessFault(
  nodeNames: readonly string[],
  cluster: Cluster,
  steps: ProcessSteps,
): Fault {
  return createFaultPerNode(nodeNames, cluster.nodes, (node) =>
    createSingleNodeFault(node, steps, cluster.time ?? MACHINE_TIME),
  );
}

function createSingleNodeFault(node: ClusterNode, steps: ProcessSteps, time: Time): Fault {
  const { name } = node;
  // `inject` replaces this placeholder with the real status.
  let statusBefore: ProcessStatus = { state: 'stopped', incarnation: null };
  // When the node began to run again, or null while the fault lasts. It prevents the node from being healed twice.
  let runningSince: number | null = null;

  // `lift` only makes the node run again. `heal`, below, also waits until the node is back, and returns the evidence.
  const lift = async (): Promise<number> => {
    runningSince ??= await steps.heal(node);
    return runningSince;
  };

  return {
    name: steps.kind,
    mechanism: `${steps.descriptionPrefix} ${name}`,
    inject: async () => {
      // If the node's restart policy is restarting the node right now, that must finish first.
      await node.waitForRestart?.();
      statusBefore = await node.readStatus();
      if (statusBefore.state !== 'running')
        throw new FaultError(
          `cannot inject the fault ${steps.kind} into ${name}, because that node is ` +
            `${statusBefore.state} instead of running. Check whether an earlier fault is ` +
            "still active, or whether the node's log shows a crash",
        );

      runningSince = null;
      const beganAt = await steps.inject(node, time);
      return { beganAt, completeAt: time.getEpochMs() };
    },
    collectEvidence: async () => {
      const status = await node.readStatus();
      const checks = [steps.checkStatus(name, status, statusBefore)];

      if (steps.portProbe !== undefined) {
        const expectedReaction = steps.portProbe.expectedReaction;
        const timeoutMs = steps.portProbe.timeoutMs ?? RESPONSE_LIMIT_MS;
        // The reaction is null if the lab has no request with which to probe this node.
        const reaction = (await node.probe?.(timeoutMs)) ?? null;
        if (reaction !== null) {
          const claim = `${name}: ${PORT_REACTION_DESCRIPTIONS[expectedReaction]} (${reaction})`;
          checks.push({ claim, holds: reaction === expectedReaction });
        }
      }
      return createEvidence(checks, NO_DROPPED_PACKETS);
    },
    lift,
    heal: async () => {
      await lift();
      await node.waitForRestart?.();

      // The node may not respond at once. After a freeze, it first has to process the data that arrived meanwhile.
      // `poll` repeats the probe while it returns null, and returns null itself if the time runs out.
      const recovery = await poll(() => probeRecovery(node), RECOVERY_POLL_OPTIONS);
      const claim = recovery === 'unasked' ? `${name} is running again` : `${name} responds again`;
      return createEvidence([{ claim, holds: recovery !== null }], NO_DROPPED_PACKETS);
    },
  };
}

/**
 * Checks once whether a node is back after a fault.
 *
 * @returns `answered` if the node has responded to a probe, `unasked` if the node runs but the lab has no request with
 *   which to probe it, and null if the node is not back yet.
 */
async function probeRecovery(node: ClusterNode): Promise<string | null> {
  const status = await node.readStatus();
  if (status.state !== 'running') return null;

  const reaction = (await node.probe?.(RESPONSE_LIMIT_MS)) ?? 'unasked';
  const isBack = reaction === 'answered' || reaction === 'unasked';
  return isBack ? reaction : null;
}
