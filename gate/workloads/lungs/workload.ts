/**
 * Defines the workload `lungs`, which observes how the nodes react to each fault. A lung is one of a node's two
 * transports, P2P (libp2p) or HTTP. A node's mode (`sync_mode`) names the lung that carries its data, and is P2P
 * whenever P2P works.
 *
 * The workload also decides when the cluster has recovered from a fault. That is the case when every node is on P2P
 * again, and a new write to each node is readable on all nodes.
 *
 * This is the main file of the folder. Read ./reaction-observer.ts next for what happens during a fault,
 * ./measurements.ts for the times that are measured, and ./checkers/ for how the results are evaluated.
 */
import { findBudgetMs, durationSchema, LAB_EVENTS } from 'aethel-chaos/plugin';
import type {
  Chapter,
  Checker,
  Op,
  RunClaims,
  WorkloadClients,
  FaultWatch,
  Injection,
  TargetWorkload,
} from 'aethel-chaos/plugin';
import { z } from 'zod';
import { hasAllP2pLinks } from '../../cluster/p2p-links.ts';
import { BUDGETS_MS, RECOVERY_MEASUREMENT } from '../../model/budgets.ts';
import { LATTICE_EVENTS } from '../../model/observations.ts';
import { budgetsChecker } from './checkers/budgets.ts';
import { writeDeliveryChecker } from './checkers/write-delivery.ts';
import { modeHonestyChecker } from './checkers/mode-honesty.ts';
import { PROBE_CHECKERS } from './checkers/probe-checkers.ts';
import { modeTrafficChecker, privateTrafficChecker } from './checkers/traffic.ts';
import { measureActiveFault, measureHealedFault, waitUntilKillIsNoticed } from './measurements.ts';
import type { MeasuredFault } from './measurements.ts';
import { ReactionObserver } from './reaction-observer.ts';
import { OptInClaim, ScenarioSettings } from '../../model/settings.ts';
import { getOrCreateContext } from '../../run/context.ts';
import { waitUntilOrThrow, waitForFactsOnAllNodes, writeNewFacts } from '../../run/steps.ts';
import type { GateContext } from '../../run/context.ts';

const RETURN_TO_P2P_LIMIT_MS = 60_000;
/**
 * After the last recovery, the clients continue for this long, and then each node gets one more write. That reveals a
 * cluster that fails again soon after recovering.
 */
const COOL_DOWN_MS = 2_000;

/** These checkers run only in the scenarios that list them among their claims. */
const OPT_IN_CHECKERS = [budgetsChecker, ...PROBE_CHECKERS];

/** The claim `recovery` sets a time budget for each recovery. It is a duration, or `budget` for the standard value. */
const RecoveryClaim = z
  .union([z.literal('budget').transform(() => BUDGETS_MS.recovery), durationSchema])
  .optional();

export const lungsWorkload: TargetWorkload = {
  name: 'lungs',
  claims: {
    ...Object.fromEntries(OPT_IN_CHECKERS.map(({ name }) => [name, OptInClaim])),
    recovery: RecoveryClaim,
  },
  createCheckers: (claims) => [
    modeHonestyChecker,
    modeTrafficChecker,
    writeDeliveryChecker,
    privateTrafficChecker,
    ...OPT_IN_CHECKERS.filter((checker) => isClaimed(checker, claims)),
  ],
  // A lane is a row in the timeline of a run's report. This lane shows the mode of each node.
  lanes: [
    {
      name: 'sync_mode',
      legend: {
        P2P: { colour: 'green', meaning: 'P2P' },
        HTTP: { colour: 'amber', meaning: 'HTTP' },
        NONE: { colour: 'red', meaning: 'NONE' },
        down: { colour: 'grey', meaning: 'does not answer' },
      },
      findState: findLaneState,
    },
  ],
  // The timeline also marks each time that an operator forces a node to use one lung, or lets it choose again.
  findMark(op) {
    if (!LATTICE_EVENTS.force.is(op)) return null;
    return op.value === null ? 'automatic again' : `${op.value} forced`;
  },
  open: (runContext, schedule) => new LungClients(getOrCreateContext(runContext, schedule), schedule.claims),
};

function isClaimed(checker: Checker, claims: RunClaims): boolean {
  // The checker `budgets` compares the measured times with their limits, which includes the time of a recovery.
  const isNeededForRecoveryClaim = checker === budgetsChecker && 'recovery' in claims;
  return checker.name in claims || isNeededForRecoveryClaim;
}

/** Returns the state that the timeline shows for a node after this operation, or null if the state does not change. */
function findLaneState(op: Op): string | null {
  if (LATTICE_EVENTS.status.is(op)) return op.value.mode;
  if (LATTICE_EVENTS.unreachable.is(op)) return 'down';
  return null;
}

/** The part of the workload that acts during one run. The chaos lab calls its methods in each phase of the run. */
class LungClients implements WorkloadClients {
  readonly #context: GateContext;
  readonly #reactionObserver: ReactionObserver;
  /** The claims of the current scenario. */
  #claims: RunClaims;
  /** The time of the latest recovery, or null before the first. */
  #recoveredAt: number | null = null;

  constructor(context: GateContext, claims: RunClaims) {
    this.#context = context;
    this.#claims = claims;
    this.#reactionObserver = new ReactionObserver(context);
  }

  /** Switches to the next scenario. If several scenarios share a cluster, each is one "chapter" of the run. */
  beginChapter({ claims, settings }: Chapter): void {
    this.#claims = claims;
    this.#context.observer.pollIntervalMs = ScenarioSettings.parse(settings)['status-every'];
  }

  start(): Promise<void> {
    return this.#replicateNewWrites();
  }

  /** Prepares for a fault that is about to be injected, and returns the callbacks for its later phases. */
  async watch(injection: Injection): Promise<FaultWatch> {
    // `isAlone` returns whether no other fault overlaps this one. Only such faults are measured.
    const { id, spec, isAlone } = injection;
    const context = this.#context;
    const reactionHooks = await this.#reactionObserver.prepareForFault(injection, this.#claims);

    // For a kill, this promise gives the time at which the other nodes have noticed it. The wait begins before the
    // injection, because Docker may confirm a kill long after the nodes have noticed it.
    const pendingNoticeTime = isAlone() ? waitUntilKillIsNoticed(context, spec) : Promise.resolve(null);
    // This prevents an unhandled rejection before `onActive` awaits the promise.
    pendingNoticeTime.catch(() => undefined);

    // `onActive` sets this variable, and `onHealed` reads it later.
    let activeFault: MeasuredFault | null = null;
    return {
      onActive: async ({ begunAt, completeAt, hold: waitForFaultDuration }) => {
        const noticedAt = await pendingNoticeTime;
        activeFault = { id, spec, begunAt, completeAt, noticedAt };

        await waitForFaultDuration();
        await reactionHooks.onActive(completeAt);
        if (isAlone()) measureActiveFault(context, activeFault);
      },
      onHealed: async (healedAt) => {
        if (isAlone() && activeFault !== null) measureHealedFault(context, activeFault, healedAt);
        await reactionHooks.onHealed();
      },
    };
  }

  recover(healedAt: number): Promise<void> {
    return this.#reactionObserver.observeRecovery(() => this.#waitForRecovery(healedAt));
  }

  async coolDown(): Promise<void> {
    const { history, signal, time } = this.#context;
    const elapsedMs = history.now() - (this.#recoveredAt ?? history.now());
    await time.wait(Math.max(0, COOL_DOWN_MS - elapsedMs), signal);

    await this.#waitForAllP2pLinks();
    await this.#replicateNewWrites();
  }

  /** Writes a new key to each node, and waits until all nodes have these writes and the earlier ones. */
  async #replicateNewWrites(): Promise<void> {
    const newWrites = await writeNewFacts(this.#context, this.#context.members);
    await waitForFactsOnAllNodes(this.#context, newWrites);
  }

  /** Waits until the cluster has recovered, and records how long that took. */
  async #waitForRecovery(healedAt: number): Promise<void> {
    const context = this.#context;
    const { members, observer, history } = context;
    const hasReportedP2pSinceHeal = (nodeName: string): boolean => {
      const observation = observer.findLatest(nodeName);
      return (
        observation !== null && observation.observedAt > healedAt && observation.status.sync_mode === 'P2P'
      );
    };

    // A fact is a write of a new key that is never overwritten.
    const newWrites = await writeNewFacts(context, members);
    const [allOnP2pAt, writesReplicatedAt] = await Promise.all([
      waitUntilOrThrow(context, 'sync_mode P2P on all nodes', RETURN_TO_P2P_LIMIT_MS, () =>
        members.every(({ node }) => hasReportedP2pSinceHeal(node.name)),
      ),
      waitForFactsOnAllNodes(context, newWrites),
    ]);

    // Mark the recovery in the run's history. `history.add` returns the time of the recorded mark.
    const recoveredAt = history.add(
      LAB_EVENTS.mark.createOp('recovered'),
      Math.max(allOnP2pAt, writesReplicatedAt),
    );
    this.#recoveredAt = recoveredAt;
    context.recordMeasurement({
      what: RECOVERY_MEASUREMENT,
      from: healedAt,
      ms: recoveredAt - healedAt,
      budgetMs: findBudgetMs(this.#claims, 'recovery'),
      round: 0,
    });
    context.reportProgress('P2P and new writes everywhere');

    await this.#waitForAllP2pLinks();
  }

  /** Waits until every node has a P2P link to every other node. The mode P2P alone needs only one such link. */
  async #waitForAllP2pLinks(): Promise<void> {
    const { members, observer } = this.#context;
    await waitUntilOrThrow(this.#context, 'P2P between all nodes', RETURN_TO_P2P_LIMIT_MS, () =>
      members.every(({ node }) => {
        const status = observer.findLatest(node.name)?.status;
        return status?.sync_mode === 'P2P' && hasAllP2pLinks(status, members.length);
      }),
    );
  }
}
