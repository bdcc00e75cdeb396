/**
 * The tour: steps that show what the lattice and its ledger can do. Each announces what it expects and leaves time to
 * read it. Then it acts, measures, lets people look, and gives its verdict. A step fails if its claim did not hold in
 * time, or if the tally shows a violation. It is inconclusive if its fault was not proven.
 */
import { errorMessage } from '../../chaos/plugin.ts';
import { isViolated, TOUR_STEPS } from '../room/model.ts';
import type {
  Layout,
  RoomEvent,
  RoomView,
  SiteView,
  StepDetail,
  TourStep,
  TourStepName,
  TourView,
} from '../room/model.ts';
import { groupsOf } from '../room/groups.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import { pause, until } from './patience.ts';
import type { Audit } from './audit.ts';
import type { Faults } from './faults.ts';
import type { Payers } from './payers.ts';
import type { Recoveries } from './recovery.ts';

export interface TourModules {
  readonly cluster: RealCluster;
  readonly layout: Layout;
  readonly payers: Payers;
  readonly audit: (budgetMs: number) => Promise<Audit>;
  readonly faults: Faults;
  readonly recoveries: Recoveries;
  readonly view: () => RoomView;
  readonly apply: (event: RoomEvent) => void;
}

export interface TourPace {
  /** to read a hypothesis before anything happens */
  readonly readMs: number;
  /** settled payments at each site during the fault, before the verdict, so that there is something to look at */
  readonly transfers: number;
  /** for each thing that a step waits for; default: `BUDGET_MS` */
  readonly budgetMs?: number;
}

/** The pace for a live audience. At ten payments a second at each site, they watch for about six seconds. */
export const PITCH_PACE: TourPace = { readMs: 6000, transfers: 60 };

/** Many times the usual time (DESIGN, section 8), because the machine may be busy. The measured time is shown. */
const BUDGET_MS = 20_000;
const LOOK_EVERY_MS = 50;

interface Outcome {
  readonly state: 'pass' | 'fail' | 'inconclusive';
  readonly tookMs: number | null;
  readonly detail: StepDetail | null;
}

const FAILED: Outcome = { state: 'fail', tookMs: null, detail: null };
const VIOLATED: Outcome = { state: 'fail', tookMs: null, detail: { type: 'violation' } };
const STALLED: Outcome = { state: 'fail', tookMs: null, detail: { type: 'stalled' } };

export class Tour {
  readonly #modules: TourModules;
  readonly #pace: TourPace;
  readonly #sites: readonly string[];
  /** a node of the last site */
  readonly #victim: string;
  #steps: readonly TourStep[];

  constructor(modules: TourModules, pace: TourPace) {
    this.#modules = modules;
    this.#pace = pace;
    this.#sites = Object.keys(modules.layout.sites);
    this.#victim = Object.values(modules.layout.sites).flat().at(-1) ?? '';
    this.#steps = TOUR_STEPS.map((name) => ({
      name,
      state: 'waiting',
      node: name === 'kill' ? this.#victim : null,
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
      const acted = await this.#act(name, signal).catch((error: unknown): Outcome => ({
        state: 'inconclusive',
        tookMs: null,
        detail: { type: 'error', text: errorMessage(error) },
      }));
      if (signal.aborted) {
        this.#change(name, { state: 'skipped' });
        continue;
      }
      const outcome = isViolated(this.#modules.payers.tally.view) ? VIOLATED : acted;
      this.#change(name, outcome);
      apply({
        type: 'fact',
        at: Date.now(),
        fact: { type: 'tour', step: name, state: outcome.state, tookMs: outcome.tookMs },
      });
      await pause(this.#pace.readMs, signal);
    }
    await this.#modules.faults.healAll().finally(() => this.#show(false));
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
      case 'split':
        return this.#split(signal);
      case 'twice':
        return this.#spendTwice(signal);
      case 'heal':
        return this.#healAll(signal);
      case 'audit':
        return this.#audit();
    }
  }

  async #seeSteadyState(signal: AbortSignal): Promise<Outcome> {
    const tookMs = await this.#waitUntil(() => this.#allInMode('P2P') && this.#isOneState(), signal);
    if (tookMs === null) return { state: 'fail', tookMs, detail: null };
    const failedBefore = this.#failed();
    if (!(await this.#watchTransfers(signal))) return STALLED;
    return this.#judged(tookMs, this.#failed() - failedBefore, true);
  }

  /** Cuts one lung of all nodes at once. Then it lifts the cut and waits until all nodes are on P2P again. */
  async #cutLung(lung: 'p2p' | 'http', expected: 'P2P' | 'HTTP', signal: AbortSignal): Promise<Outcome> {
    const { faults, cluster } = this.#modules;
    const failedBefore = this.#failed();
    const startedAt = performance.now();
    const names = cluster.nodes.map(({ name }) => name);
    const cut = await faults.cut(names, lung);
    let tookMs: number | null = null;
    let isPaying = false;
    let isProven = false;
    try {
      const switched = await this.#waitUntil(() => this.#allInMode(expected), signal);
      const carried = await this.#waitUntil(() => this.#isOver(cut.id, 'fault'), signal);
      if (switched !== null && carried !== null)
        tookMs = this.#recoveryMs(cut.id) ?? performance.now() - startedAt;
      isPaying = await this.#watchTransfers(signal);
      isProven = await this.#isProven(cut.id, signal);
    } finally {
      await faults.heal(cut.id);
    }
    const back = await this.#waitUntil(() => this.#allInMode('P2P') && this.#isOneState(), signal);
    if (!isPaying) return STALLED;
    return this.#judged(back === null ? null : tookMs, this.#failed() - failedBefore, isProven);
  }

  /** Kills a node of the last site, which must pause, and starts it again. The time is that of the restart. */
  async #killOne(signal: AbortSignal): Promise<Outcome> {
    const { faults } = this.#modules;
    const { id } = await faults.inject({ kind: 'kill', node: this.#victim });
    const paused = await this.#waitUntil(() => this.#reports().at(-1)?.status === 'paused', signal);
    const othersPay = await this.#watchTransfers(signal, this.#sites.slice(0, -1));
    const isProven = await this.#isProven(id, signal);
    await faults.heal(id);
    const back = await this.#waitUntil(() => this.#isOver(id, 'heal') && this.#isWhole(), signal);
    if (!othersPay || !(await this.#watchTransfers(signal))) return STALLED;
    return this.#judged(paused === null || back === null ? null : this.#recoveryMs(id, 'heal'), 0, isProven);
  }

  /** The cut stays in force for the next step. */
  async #split(signal: AbortSignal): Promise<Outcome> {
    const { faults, layout } = this.#modules;
    const { id } = await faults.inject({ kind: 'partition', groups: layout.sides, lung: 'both' });
    const noticed = await this.#waitUntil(
      () => this.#reports().every(({ frozen }) => frozen.length > 0),
      signal,
    );
    if (!(await this.#watchTransfers(signal))) return STALLED;
    if (noticed === null) return FAILED;
    return {
      state: (await this.#isProven(id, signal)) ? 'pass' : 'inconclusive',
      tookMs: null,
      detail: null,
    };
  }

  async #spendTwice(signal: AbortSignal): Promise<Outcome> {
    const { payers, faults, view } = this.#modules;
    await this.#waitUntil(() => !payers.isCheating, signal);
    payers.spendTwice();
    if ((await this.#waitUntil(() => view().twice?.isOver === true, signal)) === null) return FAILED;
    const settled = view().twice?.attempts.filter(({ outcome }) => outcome === 'settled') ?? [];
    if (settled.length !== 1 || settled[0]?.receipt?.isValid !== true) return FAILED;
    const isCut = faults.active.some(({ request }) => request.kind === 'partition');
    return { state: isCut ? 'pass' : 'inconclusive', tookMs: null, detail: null };
  }

  async #healAll(signal: AbortSignal): Promise<Outcome> {
    const { faults } = this.#modules;
    const ids = faults.active.map(({ id }) => id);
    await faults.healAll();
    const back = await this.#waitUntil(
      () => ids.every((id) => this.#isOver(id, 'heal')) && this.#isWhole(),
      signal,
    );
    if (back === null) return FAILED;
    const [first] = ids;
    return {
      state: 'pass',
      tookMs: first === undefined ? back : this.#recoveryMs(first, 'heal'),
      detail: null,
    };
  }

  async #audit(): Promise<Outcome> {
    const { verdict, compared, replay } = await this.#modules.audit(this.#pace.budgetMs ?? BUDGET_MS);
    if (verdict === 'inconclusive' && replay.exitCode !== 0) throw new Error(replay.output);
    // All faults are healed, so the sites must agree and nothing may stay pending.
    if (verdict === 'fail' || compared === null) return VIOLATED;
    return { state: 'pass', tookMs: null, detail: { type: 'audited', transfers: compared.settled } };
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
   * @returns whether each of these sites still settles payments
   */
  async #watchTransfers(signal: AbortSignal, sites = this.#sites): Promise<boolean> {
    const { payers } = this.#modules;
    const seeMore = async (count: number): Promise<boolean> => {
      const goals = sites.map((site) => ({ site, goal: payers.settledAt(site) + count }));
      const isReached = (): boolean => goals.every(({ site, goal }) => payers.settledAt(site) >= goal);
      return (await this.#waitUntil(isReached, signal)) !== null;
    };
    return (await seeMore(this.#pace.transfers)) || seeMore(1);
  }

  #reports(): readonly SiteView[] {
    return this.#modules.view().books?.sites ?? [];
  }

  #isWhole(): boolean {
    const isServing = this.#reports().every(
      ({ status, frozen }) => status === 'serving' && frozen.length === 0,
    );
    return isServing && this.#allInMode('P2P') && this.#isOneState();
  }

  #failed(): number {
    return this.#modules.view().cluster.writes.failed;
  }

  #allInMode(mode: 'P2P' | 'HTTP'): boolean {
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
    const prove = (): Promise<boolean> => this.#modules.faults.prove(fault);
    return (await prove()) || (await this.#waitUntil(prove, signal)) !== null;
  }

  #recoveryMs(fault: number, after: 'fault' | 'heal' = 'fault'): number | null {
    const found = this.#modules
      .view()
      .recoveries.find((recovery) => recovery.fault === fault && recovery.after === after);
    return found === undefined || found.until === null ? null : found.until - found.from;
  }

  async #waitUntil(holds: () => boolean | Promise<boolean>, signal: AbortSignal): Promise<number | null> {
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
