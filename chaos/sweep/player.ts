/** Plays the runs of a sweep on one project, which it restarts only after a failure. */
import path from 'node:path';
import { CallTracker } from '../core/history/call.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import { NotSteadyError } from '../core/lab.ts';
import type { RunContext } from '../core/lab.ts';
import type { LinkConditionSelector } from '../core/link.ts';
import { play } from '../core/nemesis/play.ts';
import type { ScheduledStep } from '../core/nemesis/schedule.ts';
import { kindOf } from '../core/run/diagnosis.ts';
import type { Results, Run } from '../core/run/results.ts';
import { FILES } from '../core/run/run-directory.ts';
import { scheduleOf } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { SharedCluster } from '../core/run/shared-cluster.ts';
import { failedIn } from '../core/run/results.ts';
import type { StepFields } from '../core/search/variants.ts';
import type { Target } from '../core/target.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { Duration } from '../core/util/files.ts';
import { poll } from '../core/util/poll.ts';
import { REDACTED } from '../core/util/secrets.ts';
import { toScenarioFields } from '../explore/written.ts';
import type { CheckerCategories } from '../explore/checker-categories.ts';
import type { Frame } from '../explore/written.ts';
import { runAndReport } from '../report/write.ts';
import { OF_DATA } from '../workloads/adapter/index.ts';
import { isCustom } from '../workloads/custom/history.ts';
import { messagePoints, servicePoints, syscallPoints } from './points.ts';
import type { Heard, Point } from './points.ts';
import type { Played, State } from './sweep.ts';

export type PlayerOptions = Pick<RunOptions, 'nodes' | 'resultsIn' | 'signal' | 'progress'>;

/** Long enough for the timers of most projects to fire twice. */
const RECORD_MS = 3_000;
const RECORD_MS_MAX = 300_000;
const HEARD_MAX = 20_000;
/** The clients work this long before the first trial of a run. */
const CALM_MS = 700;
/** Between two lines of progress in a run. */
const QUIET_MS = 20_000;
/** The claims that are judged only after the recovery. */
const OF_THE_END = new Set([
  'no-lost-items',
  'no-duplicates',
  'all-processed',
  ...OF_DATA.map(({ name }) => name),
]);

export class Player {
  readonly #target: Target;
  readonly #options: PlayerOptions & { readonly categories: CheckerCategories };
  readonly #shared = new SharedCluster(['pass', 'inconclusive']);
  #runs = 0;

  constructor(target: Target, options: PlayerOptions & { readonly categories: CheckerCategories }) {
    this.#target = target;
    this.#options = options;
  }

  /** Removes the project. @returns all that was ever left behind */
  close(): Promise<readonly string[]> {
    return this.#shared.close();
  }

  /** Watches a clean run, and then one in which all connections begin anew. @throws NotSteadyError */
  async record(frame: Frame, seed: number): Promise<Pick<State, 'points' | 'slowestMs' | 'notes'>> {
    const layout = this.#target.createLayout(this.#options.nodes);
    const [heard, onFiles, notes] = [[] as Heard[], [] as Point[], [] as string[]];
    let [slowestMs, isCustomOnly] = [0, false];
    const clean = await this.#run([], frame, seed, async ({ lab }) => {
      this.#options.progress('recording a clean run');
      ({ slowestMs, isCustomOnly } = await listen(lab, heard, false));
      const trace = async ({ victim }: Point): Promise<readonly Point[]> => {
        const { syscalls } = lab.cluster.nodes.find(({ name }) => name === victim) ?? {};
        const calls = await syscalls?.record(RECORD_MS + slowestMs).catch((error: unknown) => {
          notes.push(`the system calls of ${victim} are not swept: ${errorMessage(error)}`);
        });
        const shown = (file: string): string =>
          file.replaceAll(/[^/]+/g, (name) => lab.secrets.redact(name).replaceAll(REDACTED, '*'));
        return syscallPoints(
          victim,
          (calls ?? []).map(({ call, file }) => ({ call, file: shown(file) })),
        );
      };
      onFiles.push(...(await Promise.all(servicePoints(layout).map(trace))).flat());
    });
    const { verdict, reasons } = clean.results;
    if (verdict !== 'pass' && !isDecided(clean.results))
      throw new NotSteadyError(
        [`the run without a fault is no pass (${verdict})`, ...reasons.slice(0, 5)].join('\n'),
      );
    // The lab's own clients surely use the project, but may bypass its proxies.
    if (isCustomOnly && heard.length + onFiles.length === 0)
      throw new NotSteadyError('the workload caused no message and no write, so faults would prove nothing');
    if (isCustomOnly && heard.every(({ from }) => layout.nodes.includes(from)))
      notes.push('the lab has heard no message of the workload; check that it uses this copy of the project');
    // If this breaks the project, so will the trials of its handshakes.
    await this.#run([], frame, seed, async ({ lab }) => void (await listen(lab, heard, true)));
    const { points, omitted } = messagePoints(heard, layout);
    if (omitted > 0) notes.push(`${omitted} rare kinds of message are not swept`);
    return { points: [...points, ...servicePoints(layout), ...onFiles], slowestMs, notes };
  }

  /** Each step waits for the recovery and the calls of the one before. @param goesOn asked between the steps */
  async play(
    given: readonly StepFields[],
    frame: Frame,
    seed: number,
    goesOn: () => boolean,
  ): Promise<Played> {
    const outcomes: Played['outcomes'][number][] = [];
    /** by step: when the project had recovered from it */
    const ends: number[] = [];
    let hasHung = false;
    const steps = given.map((step, i) => ({ ...step, after: i === 0 ? CALM_MS : 0 }));
    const { results, directory } = await this.#run(steps, frame, seed, async (nemesis, planned) => {
      let [hasDeath, saidAt] = [false, 0];
      const untilEnded = watchCalls(nemesis.lab, Duration.parse(frame.claims?.['calls-end']));
      nemesis.lab.history.listen((op) => {
        hasDeath ||= LAB_EVENTS.died.is(op) && op.value.isExcused !== true;
        if (FAULT_EVENT.is(op) && op.value.phase === 'unproven') outcomes[op.value.id] = 'not reached';
      });
      for (const step of planned) {
        if (hasDeath || hasHung || (step.id > 0 && !goesOn())) break;
        if (nemesis.lab.history.now() > saidAt + QUIET_MS) {
          saidAt = nemesis.lab.history.now();
          this.#options.progress(`trial ${step.id + 1} of ${planned.length} in this run`);
        }
        const isSupported = nemesis.findUnsupportedReason([step]) === null;
        outcomes.push(isSupported ? 'held' : 'unsupported');
        if (isSupported) await play(nemesis, [step]);
        hasHung = !(await untilEnded());
        ends.push(nemesis.lab.history.now());
      }
    });
    const failed = failedIn(results).toSorted(this.#options.categories.compare);
    // A call that hangs may have begun before the fault that stranded it, which was the last one.
    const violations = results.checks.flatMap((check) =>
      hasHung && check.checker === 'calls-end' ? [] : check.violations,
    );
    const firstAt = Math.min(...violations.map(({ at }) => at ?? Infinity));
    const worst = results.checks.find(({ checker }) => checker === failed[0]);
    const errors = (results.diagnosis?.nodes ?? []).flatMap(({ node, firstError: one }) =>
      one ? { node, ...one } : [],
    );
    const [error] = errors.toSorted((a, b) => a.at - b.at);
    const hasEnded = results.aborts.length === 0 && !failed.includes('limits');
    // A user's check is called what it claims.
    const isJudgedLate = results.checks.some(
      ({ checker, claim }) => OF_THE_END.has(checker) || checker === claim,
    );
    return {
      verdict: results.verdict,
      failed: results.verdict === 'fail' ? failed : [],
      outcomes: failed.length > 0 || isDecided(results) ? outcomes : outcomes.map(() => 'not reached'),
      blamed: Math.min(outcomes.length - 1, ends.filter((at) => at < firstAt).length),
      isWhole: hasEnded || (results.aborts.length === 0 && !isJudgedLate),
      reasons: worst
        ? [`${worst.claim}: ${worst.detail}`, ...worst.violations.slice(0, 1).map(({ what }) => what)]
        : results.reasons,
      symptom: `${worst?.checker} ${kindOf(worst?.violations[0]?.what ?? '')}`,
      logged: error === undefined ? null : `${error.node}: ${error.text}`,
      report: path.join(directory, FILES.report),
    };
  }

  async #run(
    steps: readonly StepFields[],
    frame: Frame,
    seed: number,
    act: (nemesis: Parameters<typeof play>[0], planned: readonly ScheduledStep[]) => Promise<void>,
  ): Promise<Run> {
    const [target, { nodes, signal, progress }] = [this.#target, this.#options];
    const fields = toScenarioFields('sweep', { steps, words: 'the trials of a sweep', seed }, frame);
    const scenario = target.parse(fields, { file: 'sweep', nodes });
    const fixed = { target, scenario, nodes, seed, rounds: 1, durationMs: null };
    const schedule = scheduleOf(fixed);
    // An adapter's keys are the same in every run, so its checks need a project without data.
    const key = OF_DATA.some(({ name }) => name in scenario.claims) ? String((this.#runs += 1)) : '';
    const options: RunOptions = {
      ...this.#options,
      ...fixed,
      scenario: { ...scenario, schedule: () => ({ ...schedule, steps: [] }) },
      // The proxies record the messages, and then break them.
      preparation: { faults: [], hasAllProxies: true },
      backend: 'containers',
      progress: (line) => line.startsWith('building') && progress(line),
      act: (nemesis) => act(nemesis, schedule.steps),
    };
    const run = await this.#shared.run(options, key, runAndReport);
    signal.throwIfAborted();
    return run;
  }
}

/** Whether it was inconclusive only for want of a fault: one was not proven, or no `stop` met an open call. */
function isDecided({ checks, aborts, verdict }: Results): boolean {
  const isOpen = ({ checker, verdict: own }: Results['checks'][number]): boolean =>
    own === 'unknown' && checker !== 'graceful-stop';
  return ['pass', 'inconclusive'].includes(verdict) && aborts.length === 0 && !checks.some(isOpen);
}

/**
 * A later fault could end a call that hangs, and so hide it. @returns a function that waits for the calls that a
 * successful one has overtaken, and says whether they have ended in time
 */
export function watchCalls(
  { history, signal }: Pick<RunContext, 'history' | 'signal'>,
  limitMs: number,
): () => Promise<boolean> {
  const calls = new CallTracker();
  let lastOkAt = 0;
  history.listen((op) => {
    const call = calls.add(op);
    if (call?.outcome === 'ok') lastOkAt = Math.max(lastOkAt, call.invokedAt);
  });
  return async () => {
    const before = lastOkAt;
    const haveEnded = async (): Promise<true | null> =>
      calls.open.every(({ invokedAt }) => invokedAt >= before) || null;
    return (await poll(haveEnded, { everyMs: 10, budgetMs: limitMs, signal })) !== null;
  };
}

/** Notes all requests until each kind of call has been made in full. @returns what it saw of the calls */
async function listen(
  { cluster, history, secrets, signal }: RunContext,
  heard: Heard[],
  isFresh: boolean,
): Promise<{ slowestMs: number; isCustomOnly: boolean }> {
  const limit = heard.length + HEARD_MAX;
  const selectCondition: LinkConditionSelector = (link) => ({
    fresh: isFresh,
    decide: async (request) => {
      if (heard.length < limit)
        heard.push({ ...link, ...request, text: secrets.redact(request.text.slice(0, 500)), isFresh });
      return null;
    },
  });
  const fault = cluster.network?.link?.({ kind: 'link', means: 'recording' }, selectCondition);
  await fault?.inject();
  const [calls, begun, ended] = [new CallTracker(), new Set<string>(), new Set<string>()];
  const [startedAt, seen] = [history.now(), { slowestMs: 0, isCustomOnly: true }];
  history.listen((op) => {
    const call = calls.add(op);
    if (op.type === 'invoke') begun.add(op.f);
    if (call === null) return;
    ended.add(call.f);
    seen.isCustomOnly &&= isCustom(call);
    seen.slowestMs = Math.max(seen.slowestMs, call.endedAt - call.invokedAt);
  });
  const isDone = async (): Promise<true | null> =>
    (history.now() - startedAt >= RECORD_MS && begun.size > 0 && (isFresh || begun.size === ended.size)) ||
    null;
  await poll(isDone, { everyMs: 100, budgetMs: isFresh ? RECORD_MS : RECORD_MS_MAX, signal });
  await fault?.lift();
  return { ...seen, slowestMs: Math.round(seen.slowestMs) };
}
