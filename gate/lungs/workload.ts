/**
 * The workload `lungs`: watches how the nodes react to each fault, and which lung carries the store's writes. The
 * cluster has recovered when every node is on P2P again, and shows a write that each node accepted after the heal.
 */
import { findBudgetMs, durationSchema, LAB_EVENTS } from 'aethel-chaos/plugin';
import type {
  Chapter,
  RunClaims,
  WorkloadClients,
  FaultWatch,
  Injection,
  TargetWorkload,
} from 'aethel-chaos/plugin';
import { z } from 'zod';
import { hasAllP2pLinks } from '../cluster/p2p-links.ts';
import { BUDGETS_MS, RECOVERY_MEASUREMENT } from '../budgets.ts';
import { LATTICE_EVENTS } from '../observations.ts';
import { budgets } from './checkers/budgets.ts';
import { carried } from './checkers/carried.ts';
import { modeHonesty } from './checkers/mode-honesty.ts';
import { PROBED } from './checkers/probed.ts';
import { modeTraffic, privateTraffic } from './checkers/traffic.ts';
import { measureInForce, measureLifted, untilNoticed } from './measures.ts';
import type { FaultInForce } from './measures.ts';
import { Reactions } from './reactions.ts';
import { OptInClaim, ScenarioSettings } from '../settings.ts';
import { getOrCreateContext } from '../context.ts';
import { waitForMoreWrites, waitUntilOrThrow, waitForFactsOnAllNodes, writeNewFacts } from '../steps.ts';
import type { GateContext } from '../context.ts';

const RETURN_LIMIT_MS = 60_000;
/** Clients go on for this long after the last recovery, and then for two more writes, so that a relapse shows. */
const STABLE_MS = 2_000;

/** These judge only the scenarios that claim them. */
const CHOICES = [budgets, ...PROBED];

export const lungsWorkload: TargetWorkload = {
  name: 'lungs',
  claims: {
    ...Object.fromEntries(CHOICES.map(({ name }) => [name, OptInClaim])),
    recovery: z.union([z.literal('budget').transform(() => BUDGETS_MS.recovery), durationSchema]).optional(),
  },
  createCheckers: (claims) => [
    modeHonesty,
    modeTraffic,
    carried,
    privateTraffic,
    ...CHOICES.filter((checker) => checker.name in claims || (checker === budgets && 'recovery' in claims)),
  ],
  lanes: [
    {
      name: 'sync_mode',
      legend: {
        P2P: { colour: 'green', meaning: 'P2P' },
        HTTP: { colour: 'amber', meaning: 'HTTP' },
        NONE: { colour: 'red', meaning: 'NONE' },
        down: { colour: 'grey', meaning: 'does not answer' },
      },
      findState: (op) =>
        LATTICE_EVENTS.status.is(op) ? op.value.mode : LATTICE_EVENTS.unreachable.is(op) ? 'down' : null,
    },
  ],
  findMark(op) {
    if (!LATTICE_EVENTS.force.is(op)) return null;
    return op.value === null ? 'automatic again' : `${op.value} forced`;
  },
  open: (lab, schedule) => new LungClients(getOrCreateContext(lab, schedule), schedule.claims),
};

class LungClients implements WorkloadClients {
  readonly #context: GateContext;
  readonly #reactions: Reactions;
  #claims: RunClaims;

  constructor(context: GateContext, claims: RunClaims) {
    this.#context = context;
    this.#claims = claims;
    this.#reactions = new Reactions(context);
  }

  beginChapter({ claims, settings }: Chapter): void {
    this.#claims = claims;
    this.#context.observer.pollIntervalMs = ScenarioSettings.parse(settings)['status-every'];
  }

  start(): Promise<void> {
    return waitForMoreWrites(this.#context, this.#context.members);
  }

  /** Faults that overlap others are not measured, because their times would mean nothing. */
  async watch(injection: Injection): Promise<FaultWatch> {
    const { id, spec, isAlone } = injection;
    const context = this.#context;
    const reaction = await this.#reactions.watch(injection, this.#claims);
    // Start watching before the injection: the engine may report the end of a node long after the others noticed it.
    const noticing = isAlone() ? untilNoticed(context, spec) : Promise.resolve(null);
    noticing.catch(() => undefined);
    let fault: FaultInForce | null = null;
    return {
      onActive: async ({ begunAt, completeAt, hold }) => {
        fault = { id, spec, begunAt, completeAt, noticedAt: await noticing };
        await hold();
        await reaction.inForce();
        if (isAlone()) measureInForce(context, fault);
      },
      onHealed: async (at) => {
        if (isAlone() && fault !== null) measureLifted(context, fault, at);
        await reaction.healed();
      },
    };
  }

  recover(healedAt: number): Promise<void> {
    return this.#reactions.around(() => this.#recover(healedAt));
  }

  async #recover(healedAt: number): Promise<void> {
    const context = this.#context;
    const { members, observer, history } = context;
    const fresh = await writeNewFacts(context, members);
    const saysP2p = (name: string): boolean => {
      const latest = observer.findLatest(name);
      return latest !== null && latest.observedAt > healedAt && latest.status.sync_mode === 'P2P';
    };
    const [backAt, seenAt] = await Promise.all([
      waitUntilOrThrow(context, 'sync_mode P2P on all nodes', RETURN_LIMIT_MS, () =>
        members.every(({ node }) => saysP2p(node.name)),
      ),
      waitForFactsOnAllNodes(context, fresh),
    ]);
    const recoveredAt = history.add(LAB_EVENTS.mark.createOp('recovered'), Math.max(backAt, seenAt));
    context.recordMeasurement({
      what: RECOVERY_MEASUREMENT,
      from: healedAt,
      ms: recoveredAt - healedAt,
      budgetMs: findBudgetMs(this.#claims, 'recovery'),
      round: 0,
    });
    context.reportProgress('P2P and new writes everywhere');
    await this.#untilLinked();
  }

  async #untilLinked(): Promise<void> {
    const { members, observer } = this.#context;
    await waitUntilOrThrow(this.#context, 'P2P between all nodes', RETURN_LIMIT_MS, () =>
      members.every(({ node }) => {
        const status = observer.findLatest(node.name)?.status;
        return status?.sync_mode === 'P2P' && hasAllP2pLinks(status, members.length);
      }),
    );
  }

  async coolDown(): Promise<void> {
    await this.#context.time.wait(STABLE_MS, this.#context.signal);
    await this.#untilLinked();
    await waitForMoreWrites(this.#context, this.#context.members);
  }
}
