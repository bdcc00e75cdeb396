/**
 * Observes how the nodes react to each fault, for the workload `lungs` (./workload.ts). It waits for the nodes' changes
 * of mode, captures their traffic to see which lung carries the data, and runs the fault's probes.
 *
 * A lung is one of a node's two transports, P2P (libp2p) or HTTP, and a node's mode names the lung that carries its
 * data. A probe is a test request with a known correct response (see ../../run/probe.ts).
 */
import type { RunClaims, Injection } from 'aethel-chaos/plugin';
import { waitForAll } from '../../../chaos/core/util/promises.ts';
import { BUDGETS_MS } from '../../model/budgets.ts';
import { forgetDepartedMembers } from '../departed-members.ts';
import type { ProbeHooks } from '../../run/probe.ts';
import { startProbes } from './probes/probe-table.ts';
import { waitForNodesToReact, waitForWritesDuringFault } from './reaction-wait.ts';
import { measureTraffic } from './traffic.ts';
import type { GateContext } from '../../run/context.ts';
import type { Member } from '../../run/member.ts';

/** The functions that the caller must run in the later phases of a fault. */
interface ReactionHooks {
  /**
   * Called once the fault is active. The caller must not heal the fault before this has resolved.
   *
   * @param completeAt When the whole fault was in effect.
   */
  onActive(completeAt: number): Promise<void>;
  onHealed(): Promise<void>;
}

/**
 * After these faults, the identity of some member never returns to the cluster. `wipe` erases a node's disk, `liar`
 * adds a malicious member for a while, and `scale` changes the number of nodes.
 */
const FAULTS_WITH_DEPARTURES = ['wipe', 'liar', 'scale'];

export class ReactionObserver {
  readonly #context: GateContext;
  /** The probes of all faults since the last recovery. */
  readonly #runningProbes: ProbeHooks[] = [];
  /** The modes in which traffic has been captured. A capture takes a second, so each mode is captured only once. */
  readonly #capturedModes = new Set<string>();
  /** Whether a member may have left the cluster permanently since the last recovery. */
  #mayHaveDepartedMembers = false;

  constructor(context: GateContext) {
    this.#context = context;
  }

  /** Prepares the observation of one fault. Call this method before the fault is injected. */
  async prepareForFault(injection: Injection, claims: RunClaims): Promise<ReactionHooks> {
    const context = this.#context;
    const probes = await startProbes(context, claims, injection);
    this.#runningProbes.push(...probes);

    const affectedMembers = context.members.filter(({ node }) => injection.nodes.includes(node.name));
    for (const member of affectedMembers) await writeKeyBeforeFault(context, member, injection);

    if (FAULTS_WITH_DEPARTURES.includes(injection.spec.kind)) this.#mayHaveDepartedMembers = true;

    return {
      onActive: (completeAt) => this.#observeActiveFault(injection, probes, completeAt),
      onHealed: () => runOnAllProbes(probes, (probe) => probe.onHealed?.()),
    };
  }

  /**
   * Runs `recover`, and calls the probes' recovery hooks during and after it. Then captures the traffic of the node
   * that was the last to return to P2P.
   */
  async observeRecovery(recover: () => Promise<void>): Promise<void> {
    const probes = [...this.#runningProbes];
    this.#runningProbes.length = 0;

    if (this.#mayHaveDepartedMembers) await forgetDepartedMembers(this.#context);
    this.#mayHaveDepartedMembers = false;

    await waitForAll([recover(), runOnAllProbes(probes, (probe) => probe.onRecovering?.())]);
    await runOnAllProbes(probes, (probe) => probe.onRecovered?.());

    const lastRecoveredMember = this.#findMemberWithLatestModeChange();
    if (lastRecoveredMember !== undefined) await this.#captureOncePerMode('P2P', lastRecoveredMember);
  }

  async #observeActiveFault(
    injection: Injection,
    probes: readonly ProbeHooks[],
    completeAt: number,
  ): Promise<void> {
    const context = this.#context;
    await runOnAllProbes(probes, (probe) => probe.onActive?.());

    // `holdMs` is the duration of the fault. If it is shorter than the time allowed for switching lungs, the nodes need
    // not react at all.
    if (injection.holdMs < BUDGETS_MS.failover) return;
    await waitForNodesToReact(context);

    // The capture and the number of writes are meaningful only if no other fault is close in time.
    if (!injection.isAlone()) return;

    const connectivity = context.reachability.computeSnapshot(context.history.now());
    const memberOnHttp = context.members.find(
      ({ node }) => connectivity.findExpectedMode(node.name) === 'HTTP',
    );
    if (memberOnHttp !== undefined) await this.#captureOncePerMode('HTTP', memberOnHttp);
    if (injection.spec.kind === 'partition') await waitForWritesDuringFault(context, completeAt);
  }

  #findMemberWithLatestModeChange(): Member | undefined {
    const { members, observer, reachability, history } = this.#context;
    // A restarted node has no expected readers until the lab has proved that its fault is gone.
    const connectivity = reachability.computeSnapshot(history.now());
    const candidates = members.filter(({ node }) => connectivity.listExpectedReaders(node.name).length > 0);
    const getModeChangeTime = ({ node }: Member): number => observer.findLatest(node.name)?.modeSince ?? 0;
    return candidates.toSorted((a, b) => getModeChangeTime(a) - getModeChangeTime(b)).at(-1);
  }

  /** Captures the member's traffic, unless there already is a complete capture in the expected mode. */
  async #captureOncePerMode(expectedMode: string, member: Member): Promise<void> {
    if (this.#capturedModes.has(expectedMode)) return;

    const capturedMode = await measureTraffic(this.#context, member);
    if (capturedMode === expectedMode) this.#capturedModes.add(expectedMode);
  }
}

/**
 * Writes a key that is never overwritten, just before a fault that could lose the node's newest writes. Without this
 * key, a loss could go unnoticed, because the other keys may be overwritten before any client reads them.
 *
 * There are two such faults: the wipe of a node's disk, and the kill of a node that is cut off from all other nodes.
 */
async function writeKeyBeforeFault(context: GateContext, member: Member, { spec }: Injection): Promise<void> {
  const connectivity = context.reachability.computeSnapshot(context.history.now());
  const isIsolated = connectivity.isIsolated(member.node.name);
  const isWipe = spec.kind === 'wipe';
  const isKillOfIsolatedNode = spec.kind === 'kill' && isIsolated;
  if (!isWipe && !isKillOfIsolatedNode) return;

  await context.facts.writeFact(member);
}

/** Calls one hook of all probes concurrently. */
async function runOnAllProbes(
  probes: readonly ProbeHooks[],
  callHook: (probe: ProbeHooks) => Promise<void> | undefined,
): Promise<void> {
  await Promise.all(probes.map(async (probe) => callHook(probe)));
}
