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
import { isLinkedWithAll } from '../cluster/linked.ts';
import { BUDGETS_MS, RECOVERY } from '../budgets.ts';
import { OBSERVED } from '../observations.ts';
import { budgets } from './checkers/budgets.ts';
import { carried } from './checkers/carried.ts';
import { modeHonesty } from './checkers/mode-honesty.ts';
import { PROBED } from './checkers/probed.ts';
import { modeTraffic, privateTraffic } from './checkers/traffic.ts';
import { measureInForce, measureLifted, untilNoticed } from './measures.ts';
import type { FaultInForce } from './measures.ts';
import { Reactions } from './reactions.ts';
import { Claim, Settings } from '../settings.ts';
import { contextOf } from '../context.ts';
import { keepWriting, until, untilSeen, writeFresh } from '../steps.ts';
import type { Context } from '../context.ts';

const RETURN_LIMIT_MS = 60_000;
/** Clients go on for this long after the last recovery, and then for two more writes, so that a relapse shows. */
const STABLE_MS = 2_000;

/** These judge only the scenarios that claim them. */
const CHOICES = [budgets, ...PROBED];

export const lungsWorkload: TargetWorkload = {
  name: 'lungs',
  claims: {
    ...Object.fromEntries(CHOICES.map(({ name }) => [name, Claim])),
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
        P2P: { colour: 'green', means: 'P2P' },
        HTTP: { colour: 'amber', means: 'HTTP' },
        NONE: { colour: 'red', means: 'NONE' },
        down: { colour: 'grey', means: 'does not answer' },
      },
      findState: (op) =>
        OBSERVED.status.is(op) ? op.value.mode : OBSERVED.unreachable.is(op) ? 'down' : null,
    },
  ],
  findMark(op) {
    if (!OBSERVED.force.is(op)) return null;
    return op.value === null ? 'automatic again' : `${op.value} forced`;
  },
  open: (lab, schedule) => new LungClients(contextOf(lab, schedule), schedule.claims),
};

class LungClients implements WorkloadClients {
  readonly #context: Context;
  readonly #reactions: Reactions;
  #claims: RunClaims;

  constructor(context: Context, claims: RunClaims) {
    this.#context = context;
    this.#claims = claims;
    this.#reactions = new Reactions(context);
  }

  beginChapter({ claims, settings }: Chapter): void {
    this.#claims = claims;
    this.#context.observer.everyMs = Settings.parse(settings)['status-every'];
  }

  start(): Promise<void> {
    return keepWriting(this.#context, this.#context.members);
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
    const fresh = await writeFresh(context, members);
    const saysP2p = (name: string): boolean => {
      const latest = observer.latest(name);
      return latest !== null && latest.at > healedAt && latest.status.sync_mode === 'P2P';
    };
    const [backAt, seenAt] = await Promise.all([
      until(context, 'sync_mode P2P on all nodes', RETURN_LIMIT_MS, () =>
        members.every(({ node }) => saysP2p(node.name)),
      ),
      untilSeen(context, fresh),
    ]);
    const recoveredAt = history.add(LAB_EVENTS.mark.op('recovered'), Math.max(backAt, seenAt));
    context.recordMeasurement({
      what: RECOVERY,
      from: healedAt,
      ms: recoveredAt - healedAt,
      budgetMs: findBudgetMs(this.#claims, 'recovery'),
      round: 0,
    });
    context.progress('P2P and new writes everywhere');
    await this.#untilLinked();
  }

  async #untilLinked(): Promise<void> {
    const { members, observer } = this.#context;
    await until(this.#context, 'P2P between all nodes', RETURN_LIMIT_MS, () =>
      members.every(({ node }) => {
        const status = observer.latest(node.name)?.status;
        return status?.sync_mode === 'P2P' && isLinkedWithAll(status, members.length);
      }),
    );
  }

  async coolDown(): Promise<void> {
    await this.#context.time.wait(STABLE_MS, this.#context.signal);
    await this.#untilLinked();
    await keepWriting(this.#context, this.#context.members);
  }
}
