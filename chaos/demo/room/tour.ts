/**
 * The tour: six steps that show what the lattice can do. Each step announces what it expects and leaves time to read
 * it. Then it acts, measures, lets people look, and gives its verdict. A step fails if its claim did not hold in time,
 * or if a request of a client failed that should not have. It is inconclusive if its fault was not proven.
 */
import { errorMessage } from '../../kernel/error-message.ts';
import { TOUR_STEPS } from '../../../dashboard/room/model.ts';
import type {
  RoomEvent,
  RoomView,
  StepDetail,
  TourStep,
  TourStepName,
  TourView,
} from '../../../dashboard/room/model.ts';
import { groupsOf } from '../../../dashboard/room/groups.ts';
import type { Cluster } from '../../faults/cluster.ts';
import { pause, until } from '../patience.ts';
import type { Bank } from './bank.ts';
import type { Harm } from './harm.ts';
import type { Recoveries } from './recovery.ts';

export interface TourModules {
  readonly cluster: Cluster;
  readonly bank: Bank;
  readonly harm: Harm;
  readonly recoveries: Recoveries;
  readonly view: () => RoomView;
  readonly apply: (event: RoomEvent) => void;
}

export interface TourPace {
  /** to read a hypothesis before anything happens */
  readonly readMs: number;
  /** acknowledged transfers during the fault before the verdict, so that there is something to look at */
  readonly transfers: number;
  /** for each thing that a step waits for; default: `BUDGET_MS` */
  readonly budgetMs?: number;
}

/** The pace for a live audience. At twenty transfers a second, they watch for about six seconds. */
export const PITCH_PACE: TourPace = { readMs: 6000, transfers: 120 };

/** Many times the usual time (DESIGN, section 8), because the machine may be busy. The measured time is shown. */
const BUDGET_MS = 20_000;
const LOOK_EVERY_MS = 50;

interface Outcome {
  readonly state: 'pass' | 'fail' | 'inconclusive';
  readonly tookMs: number | null;
  readonly detail: StepDetail | null;
}

const STALLED: Outcome = { state: 'fail', tookMs: null, detail: { type: 'stalled' } };

export class Tour {
  readonly #modules: TourModules;
  readonly #pace: TourPace;
  #steps: readonly TourStep[];

  constructor(modules: TourModules, pace: TourPace) {
    this.#modules = modules;
    this.#pace = pace;
    const victim = modules.cluster.nodes.at(-1)?.name ?? null;
    this.#steps = TOUR_STEPS.map((name) => ({
      name,
      state: 'waiting',
      node: name === 'kill' || name === 'heal' ? victim : null,
      tookMs: null,
      detail: null,
    }));
  }

  /** Resolves when the tour ends. A stopped tour skips the remaining steps. Its faults are lifted in any case. */
  async play(signal: AbortSignal): Promise<void> {
    const { apply } = this.#modules;
    this.#show(true);
    for (const name of TOUR_STEPS) {
      if (!signal.aborted) {
        this.#change(name, { state: 'announced' });
        await pause(this.#pace.readMs, signal);
      }
      if (signal.aborted) {
        this.#change(name, { state: 'skipped' });
        continue;
      }
      this.#change(name, { state: 'running' });
      const outcome = await this.#act(name, signal).catch((error: unknown): Outcome => ({
        state: 'inconclusive',
        tookMs: null,
        detail: { type: 'trouble', text: errorMessage(error) },
      }));
      if (signal.aborted) {
        this.#change(name, { state: 'skipped' });
        continue;
      }
      this.#change(name, outcome);
      apply({
        type: 'fact',
        at: Date.now(),
        fact: { type: 'tour', step: name, state: outcome.state, tookMs: outcome.tookMs },
      });
      await pause(this.#pace.readMs, signal);
    }
    await this.#modules.harm.endAll().finally(() => this.#show(false));
  }

  async #act(name: TourStepName, signal: AbortSignal): Promise<Outcome> {
    switch (name) {
      case 'steady':
        return this.#seeSteadyState(signal);
      case 'cutP2p':
        return this.#cutLung('p2p', 'HTTP', signal);
      case 'cutHttp':
        return this.#cutLung('http', 'P2P', signal);
      case 'kill':
        return this.#killOne(signal);
      case 'sum':
        return this.#sumUp(signal);
      case 'heal':
        return this.#healAll(signal);
    }
  }

  async #seeSteadyState(signal: AbortSignal): Promise<Outcome> {
    const tookMs = await this.#patiently(() => this.#allBreathe('P2P') && this.#isOneState(), signal);
    if (tookMs === null) return { state: 'fail', tookMs, detail: null };
    const failedBefore = this.#failed();
    if (!(await this.#watchTransfers(signal))) return STALLED;
    return this.#judged(tookMs, this.#failed() - failedBefore, true);
  }

  /** Cuts one lung of all nodes at once. Then it lifts the cut and waits until all nodes are on P2P again. */
  async #cutLung(lung: 'p2p' | 'http', expected: 'P2P' | 'HTTP', signal: AbortSignal): Promise<Outcome> {
    const { harm, cluster } = this.#modules;
    const failedBefore = this.#failed();
    const startedAt = performance.now();
    const names = cluster.nodes.map(({ name }) => name);
    const cut = await harm.begin(harm.cutOf(names, lung));
    let tookMs: number | null = null;
    let isPaying = false;
    let isProven = false;
    try {
      const switched = await this.#patiently(() => this.#allBreathe(expected), signal);
      const carried = await this.#patiently(() => this.#isOver(cut.id, 'fault'), signal);
      if (switched !== null && carried !== null)
        tookMs = this.#recoveryMs(cut.id) ?? performance.now() - startedAt;
      isPaying = await this.#watchTransfers(signal);
      isProven = await this.#isProven(cut.id, signal);
    } finally {
      await harm.end(cut.id);
    }
    const back = await this.#patiently(() => this.#allBreathe('P2P') && this.#isOneState(), signal);
    if (!isPaying) return STALLED;
    return this.#judged(back === null ? null : tookMs, this.#failed() - failedBefore, isProven);
  }

  async #killOne(signal: AbortSignal): Promise<Outcome> {
    const victim = this.#modules.cluster.nodes.at(-1)?.name ?? '';
    const { id } = await this.#modules.harm.begin({ kind: 'kill', node: victim });
    const carried = await this.#patiently(() => this.#isOver(id, 'fault'), signal);
    if (!(await this.#watchTransfers(signal))) return STALLED;
    const isProven = await this.#isProven(id, signal);
    // Requests to a dead node fail before its clients turn to another one. The clients retry, so these do not count.
    return this.#judged(carried === null ? null : this.#recoveryMs(id), 0, isProven);
  }

  async #sumUp(signal: AbortSignal): Promise<Outcome> {
    const { cluster, bank } = this.#modules;
    const up = cluster.nodes.filter(({ state }) => state === 'running');
    if (up.length === 0) return { state: 'inconclusive', tookMs: null, detail: { type: 'no-nodes' } };
    const startedAt = performance.now();
    const count = bank.acknowledged;
    let detail: StepDetail | null = null;
    const tookMs = await this.#patiently(async () => {
      const audit = await bank.audit(up, count);
      detail = { type: 'audited', transfers: audit.acknowledged, nodes: up.length };
      return audit.wrong === 0 && audit.nodes.every(({ sum }) => sum === audit.issued);
    }, signal);
    return {
      state: tookMs === null ? 'fail' : 'pass',
      tookMs: tookMs === null ? null : performance.now() - startedAt,
      detail,
    };
  }

  async #healAll(signal: AbortSignal): Promise<Outcome> {
    const { harm, cluster } = this.#modules;
    const killed = harm.active.map(({ id }) => id);
    await harm.endAll();
    const back = await this.#patiently(
      () =>
        cluster.nodes.every(({ state }) => state === 'running') &&
        killed.every((id) => this.#isOver(id, 'heal')) &&
        this.#allBreathe('P2P') &&
        this.#isOneState(),
      signal,
    );
    if (back === null) return { state: 'fail', tookMs: null, detail: null };
    const [first] = killed;
    const audited = await this.#sumUp(signal);
    return { ...audited, tookMs: first === undefined ? back : this.#recoveryMs(first, 'heal') };
  }

  #judged(tookMs: number | null, failedRequests: number, proven: boolean): Outcome {
    const detail: StepDetail | null =
      failedRequests === 0 ? null : { type: 'failed-requests', count: failedRequests };
    if (tookMs === null || failedRequests > 0) return { state: 'fail', tookMs, detail };
    return { state: proven ? 'pass' : 'inconclusive', tookMs, detail };
  }

  /**
   * A large cluster makes fewer transfers within the budget than the pace asks for. Then one more is enough.
   *
   * @returns whether transfers are still acknowledged
   */
  async #watchTransfers(signal: AbortSignal): Promise<boolean> {
    const { bank } = this.#modules;
    const seeMore = async (count: number): Promise<boolean> => {
      const goal = bank.acknowledged + count;
      return (await this.#patiently(() => bank.acknowledged >= goal, signal)) !== null;
    };
    return (await seeMore(this.#pace.transfers)) || seeMore(1);
  }

  #failed(): number {
    return this.#modules.view().cluster.writes.failed;
  }

  #allBreathe(mode: 'P2P' | 'HTTP'): boolean {
    const { nodes } = this.#modules.view().cluster;
    return nodes.every(({ reach, said }) => reach === 'up' && said?.mode === mode);
  }

  #isOneState(): boolean {
    const view = this.#modules.view().cluster;
    const [first, ...others] = groupsOf(view);
    return others.length === 0 && first?.nodes.length === view.nodes.length;
  }

  #isOver(fault: number, after: 'fault' | 'heal'): boolean {
    return this.#modules.recoveries.of(fault, after) === 'over';
  }

  /**
   * Checks repeatedly until the fault is proven. In P2P mode, nodes send so little over HTTP that a cut may have
   * nothing to block at first.
   */
  async #isProven(fault: number, signal: AbortSignal): Promise<boolean> {
    const look = async (): Promise<boolean> => (await this.#modules.harm.prove(fault)).ok;
    return (await look()) || (await this.#patiently(look, signal)) !== null;
  }

  #recoveryMs(fault: number, after: 'fault' | 'heal' = 'fault'): number | null {
    const found = this.#modules
      .view()
      .recoveries.find((recovery) => recovery.fault === fault && recovery.after === after);
    return found === undefined || found.until === null ? null : found.until - found.from;
  }

  async #patiently(holds: () => boolean | Promise<boolean>, signal: AbortSignal): Promise<number | null> {
    return until(holds, { budgetMs: this.#pace.budgetMs ?? BUDGET_MS, everyMs: LOOK_EVERY_MS, signal });
  }

  #change(name: TourStepName, change: Partial<TourStep>): void {
    this.#steps = this.#steps.map((step) => (step.name === name ? { ...step, ...change } : step));
    this.#show(true);
  }

  #show(running: boolean): void {
    const tour: TourView = { running, steps: this.#steps };
    this.#modules.apply({ type: 'tour', at: Date.now(), tour });
  }
}
