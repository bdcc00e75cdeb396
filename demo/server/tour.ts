/**
 * The tour: steps that show what the lattice and its ledger can do. Each announces what it expects and leaves time to
 * read it. Then it acts, lets people look, and gives its verdict with the longest pause in payments. A step fails if
 * its claim did not hold in time, or a checker has seen a violation. It is inconclusive if its fault was not proven.
 */
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import { groupsOf } from '../room/groups.ts';
import { sidesIn, TOUR_STEPS } from '../room/model.ts';
import type { FaultRequest, RoomEvent, RoomView, TourStep, TourStepName, ZecaView } from '../room/model.ts';
import type { Books } from './books.ts';
import type { Faults } from './faults.ts';
import { pause, until } from './patience.ts';
import type { Closed } from './sessions.ts';
import type { Zeca } from './zeca.ts';

export interface TourModules {
  readonly books: Pick<Books, 'settledAt' | 'stopwatch' | 'check'>;
  readonly zeca: Pick<Zeca, 'isBusy' | 'spend'>;
  readonly faults: Faults;
  /** the process of the ledger that the first site's payers use now */
  readonly activeProcess: () => string;
  /** closes the session */
  readonly audit: () => Promise<Closed>;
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

/** The pace for a live audience. At ten payments a second at each site, they watch for about five seconds. */
export const PITCH_PACE: TourPace = { readMs: 5000, transfers: 50 };

/** Many times the usual time (DESIGN, section 8), because the machine may be busy. */
const BUDGET_MS = 30_000;
const LOOK_EVERY_MS = 50;
/** One of the first site's own nodes. */
const VICTIM = 'node1';

type Outcome = Pick<TourStep, 'detail'> & { readonly state: 'pass' | 'fail' | 'inconclusive' };

const FAILED: Outcome = { state: 'fail', detail: null };
const VIOLATED: Outcome = { state: 'fail', detail: { type: 'violation' } };
const STALLED: Outcome = { state: 'fail', detail: { type: 'stalled' } };

export class Tour {
  readonly #modules: TourModules;
  readonly #pace: TourPace;
  readonly #signal: AbortSignal;
  #steps = TOUR_STEPS.map((name): TourStep => ({
    name,
    state: 'waiting',
    node: name === 'kill' ? VICTIM : null,
    detail: null,
  }));

  /** @param signal stops the tour */
  constructor(modules: TourModules, pace: TourPace, signal: AbortSignal) {
    [this.#modules, this.#pace, this.#signal] = [modules, pace, signal];
  }

  /** Resolves when the tour ends. A stopped tour skips the remaining steps. Its faults are lifted in any case. */
  async play(): Promise<void> {
    const [{ apply, books, faults }, signal] = [this.#modules, this.#signal];
    this.#show(true);
    for (const name of TOUR_STEPS) {
      if (!signal.aborted) {
        this.#change(name, { state: 'announced' });
        await pause(this.#pace.readMs, signal);
      }
      if (!signal.aborted) this.#change(name, { state: 'running' });
      const failed = (error: unknown): Outcome => ({
        state: 'inconclusive',
        detail: { type: 'error', text: errorMessage(error) },
      });
      const acted = signal.aborted ? FAILED : await this.#act(name).catch(failed);
      if (signal.aborted) {
        this.#change(name, { state: 'skipped' });
        continue;
      }
      const outcome = books.check().some(({ verdict }) => verdict === 'fail') ? VIOLATED : acted;
      this.#change(name, outcome);
      apply({ type: 'fact', at: Date.now(), fact: { type: 'tour', step: name, state: outcome.state } });
      await pause(this.#pace.readMs, signal);
    }
    await faults.healAll().finally(() => this.#show(false));
  }

  async #act(name: TourStepName): Promise<Outcome> {
    const { view, activeProcess, faults } = this.#modules;
    const nodes = view().cluster.nodes.map((one) => one.name);
    switch (name) {
      case 'steady':
        return (await this.#untilWhole()) ? this.#watch(null) : FAILED;
      case 'cutP2p':
        return this.#bear({ kind: 'cut', nodes, everywhere: true, lung: 'p2p' }, () =>
          this.#allInMode('HTTP'),
        );
      case 'cutHttp':
        return this.#bear({ kind: 'cut', nodes, everywhere: true, lung: 'http' }, () =>
          this.#allInMode('P2P'),
        );
      case 'kill':
        return this.#bear({ kind: 'kill', node: VICTIM });
      case 'killLedger':
        return this.#bear({ kind: 'kill-ledger', process: activeProcess() });
      case 'split':
        // The cut stays in force for the next two steps.
        return this.#watch({ kind: 'partition', groups: sidesIn(view()), lung: 'both' });
      case 'price':
        return this.#spend('far', ['funds-unreachable']);
      case 'twice':
        return this.#spend('twice', ['settled', 'funds-unreachable']);
      case 'heal':
        await faults.healAll();
        return (await this.#untilWhole()) ? this.#watch(null) : FAILED;
      case 'audit':
        return this.#audit();
    }
  }

  /** As `#watch`. Then it lifts the fault, and waits until all is whole. */
  async #bear(request: FaultRequest, hasReacted?: () => boolean): Promise<Outcome> {
    let outcome: Outcome;
    try {
      outcome = await this.#watch(request, hasReacted);
    } finally {
      await this.#modules.faults.healAll();
    }
    return (await this.#untilWhole()) ? outcome : FAILED;
  }

  /** Injects the fault, if there is one, and sees whether all sites go on paying. */
  async #watch(request: FaultRequest | null, hasReacted = (): boolean => true): Promise<Outcome> {
    const { books, faults, view } = this.#modules;
    const longestMs = books.stopwatch();
    const fault = request && (await faults.inject(request));
    if (!(await this.#until(hasReacted))) return FAILED;
    const seeMore = (count: number): Promise<boolean> => {
      const goals = (view().books?.sites ?? []).map(({ name }) => ({
        name,
        goal: books.settledAt(name) + count,
      }));
      return this.#until(
        () => goals.length > 0 && goals.every(({ name, goal }) => books.settledAt(name) >= goal),
      );
    };
    // A large cluster makes fewer payments within the budget than the pace asks for. Then one more is enough.
    if (!(await seeMore(this.#pace.transfers)) && !(await seeMore(1))) return STALLED;
    // In P2P mode, nodes send so little over HTTP that a cut may have nothing to block at first.
    const isProven = fault === null || (await this.#until(() => faults.prove(fault.id)));
    return { state: isProven ? 'pass' : 'inconclusive', detail: { type: 'pause', ms: longestMs() } };
  }

  async #spend(kind: ZecaView['kind'], wanted: readonly string[]): Promise<Outcome> {
    const { zeca, faults, view } = this.#modules;
    await this.#until(() => !zeca.isBusy);
    zeca.spend(kind);
    if (!(await this.#until(() => view().zeca?.isOver === true))) return FAILED;
    if (!faults.active.some(({ request }) => request.kind === 'partition'))
      return { state: 'inconclusive', detail: null };
    const outcomes = view().zeca?.attempts.map(({ outcome, receipt }) =>
      receipt?.isValid === true ? outcome : 'unproven',
    );
    return outcomes?.join() === wanted.join() ? { state: 'pass', detail: null } : FAILED;
  }

  async #audit(): Promise<Outcome> {
    const { verdict, reasons, checks } = (await this.#modules.audit()).results;
    if (verdict === 'fail') return VIOLATED;
    if (verdict !== 'pass') throw new Error(reasons[0]);
    const transfers = checks.find(({ checker }) => checker === 'no-overdraft')?.numbers?.['settled'] ?? 0;
    return { state: 'pass', detail: { type: 'audited', transfers } };
  }

  #untilWhole(): Promise<boolean> {
    return this.#until(() => {
      const { cluster, books } = this.#modules.view();
      const [first, ...others] = groupsOf(cluster);
      const isServing =
        books?.sites.every(({ processes }) => processes.every((one) => one.isServing)) === true;
      return (
        isServing &&
        this.#allInMode('P2P') &&
        others.length === 0 &&
        first?.nodes.length === cluster.nodes.length
      );
    });
  }

  #allInMode(mode: 'P2P' | 'HTTP'): boolean {
    return this.#modules
      .view()
      .cluster.nodes.every(({ reach, said }) => reach === 'up' && said?.mode === mode);
  }

  async #until(holds: () => boolean | Promise<boolean>): Promise<boolean> {
    const { budgetMs = BUDGET_MS } = this.#pace;
    return (await until(holds, { budgetMs, everyMs: LOOK_EVERY_MS, signal: this.#signal })) !== null;
  }

  #change(name: TourStepName, change: Partial<TourStep>): void {
    this.#steps = this.#steps.map((step) => (step.name === name ? { ...step, ...change } : step));
    this.#show(true);
  }

  #show(running: boolean): void {
    this.#modules.apply({ type: 'tour', at: Date.now(), tour: { running, steps: this.#steps } });
  }
}
