/**
 * Implements the `sweep` command of the command line and of the `Lab` API.
 *
 * A sweep searches a compose project for bugs. It first records a run without faults to find the fault points, such as
 * the project's message types, its system calls on files, and its services. It then runs trials, each of which injects
 * one fault at one point. A trial that makes a checker fail leads to a finding, which is written out as a scenario file
 * and a jest test.
 *
 * Read these files next:
 *
 * - ./plan/recorder.ts records the project, and ./plan/sweep-plan.ts decides which trials run next.
 * - ./run/loop.ts runs them with ./run/trial-runner.ts, and appends the results to ./record.ts.
 * - ./confirm/findings.ts and ./plan/progress.ts draw the conclusions from that record.
 * - ./report/summary.ts turns the conclusions into texts, from which ./report/report-files.ts writes the reports.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import type { SweepOptions, SweepResult } from '../api/types.ts';
import { NotSteadyError } from '../core/run-context.ts';
import { makeRunDirectory, createRunId, writeJson } from '../core/run/run-directory.ts';
import type { Layout } from '../core/scenario/scenario.ts';
import { BLOCKED_HOSTS_TEXT, Confinement } from '../core/confinement.ts';
import type { Target } from '../core/target.ts';
import { describeUnopenedLinks } from '../core/tls-policy.ts';
import { formatDuration } from '../core/util/duration.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { Duration, parseText } from '../core/util/files.ts';
import { formatLabCommand } from '../core/util/program.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { announceWait } from '../core/util/waits.ts';
import { POINT_KINDS } from '../core/variants.ts';
import { Baseline, normalizePointName } from './confirm/baseline.ts';
import { isOpen } from './confirm/findings.ts';
import type { Finding } from './confirm/findings.ts';
import { SweepVariants } from './plan/catalogue.ts';
import { SweepMemory } from './plan/memory.ts';
import { Recorder } from './plan/recorder.ts';
import { findSelectionProblem, isPointSelected } from './plan/selection.ts';
import { createSweepSearch } from './plan/sweep-plan.ts';
import { listAcceptedPoints } from './report/coverage.ts';
import type { SweepSearch } from './plan/sweep-plan.ts';
import { createObservation, SearchRecord } from './record.ts';
import type { Attempt, RecordEntry } from './record.ts';
import type { CommonScenarioFields } from './report/failure-files.ts';
import { formatFindingHeadline } from './report/finding-text.ts';
import { writeSweepReports, writeSweepSummary } from './report/report-files.ts';
import { writeReproduction } from './report/reproduction-files.ts';
import type { ReproductionOptions } from './report/reproduction-files.ts';
import { createEmptySummary, createSweepSummary, summarizeTrials } from './report/summary.ts';
import type { Remark, SweepSummary } from './report/summary.ts';
import { formatTrialCounts } from './report/sweep-report.ts';
import { takeOverSweep } from './run/leftovers.ts';
import { SweepLimits } from './run/limits.ts';
import { findPersistentProblem } from './run/loop.ts';
import { ProjectPool } from './run/project-pool.ts';
import type { SweepRunSettings } from './run/run-factory.ts';
import { TrialRunner } from './run/trial-runner.ts';
import { SWEEP_STATE_VERSION, SweepState } from './state.ts';
import { getPoint, getTrialKey } from './trial.ts';
import type { Trial } from './trial.ts';

export interface SweepCommandOptions
  extends Omit<SweepRunSettings, 'target'>, Omit<ReproductionOptions, 'target'>, SweepOptions {
  readonly seed: number;
  /** The user's claims and variables, which apply to every run of the sweep. */
  readonly commonFields?: CommonScenarioFields;
  /** The arguments with which the command line continues this sweep, apart from `--resume`. */
  readonly resumeArguments?: readonly string[];
}

const STATE_FILE = 'sweep.json';
const RECORD_FILE = 'attempts.jsonl';
/** How often a failure is run again to measure how reliably it reproduces. */
export const DEFAULT_REPEATS = 5;
/** The runs are cancelled this long before the time is over, which leaves time to remove the projects. */
const CLEAN_UP_MS = 10_000;
/** A short sweep reserves at most this share of its time for the clean-up. */
const MAX_CLEAN_UP_SHARE = 0.1;

/**
 * Runs or resumes a sweep, and writes its report. An interrupted sweep also returns a result.
 *
 * @throws UsageError if the sweep cannot be resumed, or if an option does not fit the project.
 * @throws BadFileError if the claims, the variables, the baseline or the memory are invalid.
 * @throws BackendUnavailableError if containers cannot be started.
 */
export function runSweep(target: Target, options: SweepCommandOptions): Promise<SweepResult> {
  return new SweepCommand(target, options).run();
}

/** Connects the parts of one sweep. */
class SweepCommand {
  readonly #target: Target;
  readonly #options: SweepCommandOptions;
  readonly #startedAt = performance.now();
  readonly #layout: Layout;
  readonly #variants: SweepVariants;
  readonly #limits: SweepLimits;
  readonly #baseline: Baseline;
  readonly #savedState: SweepState | null;
  readonly #record: SearchRecord;
  /** Null if the sweep remembers nothing. */
  readonly #memoryFile: string | null;
  /** What earlier sweeps have remembered, if the option `changed` is set. */
  readonly #memory: SweepMemory | null;
  readonly #budgetMs: number;
  readonly #cancelController = new AbortController();
  /** Aborted when the time is over. */
  readonly #deadline: AbortSignal;
  readonly #settings: SweepRunSettings;
  readonly #confinement: Confinement;
  readonly #pool: ProjectPool;
  /** Errors and warnings that concern the sweep itself, as opposed to its findings. */
  readonly #remarks: Remark[] = [];
  /** Whether an error has ended the search. */
  #hasError = false;
  /** Null until the project has been recorded. */
  #search: (SweepSearch & { readonly runner: TrialRunner }) | null = null;

  constructor(target: Target, options: SweepCommandOptions) {
    const { nodes, resume: resumeDirectory, reportProgress } = options;
    if ((options.jobs ?? 1) > 1 && target.hasJunitFile === true)
      throw new UsageError(
        'with several jobs, all copies of the command would write the same JUnit file. Use one job, or name the ' +
          'failed assertions with --assertion instead of --junit',
      );

    if (options.allowPartial === true && options.duration === undefined)
      throw new UsageError('--allow-partial lets a sweep pass when its time is over, so it needs --duration');

    this.#layout = target.createLayout(nodes);
    const selectionProblem = findSelectionProblem(options, this.#layout);
    if (selectionProblem !== null) throw new UsageError(selectionProblem);

    this.#baseline =
      options.baseline === undefined ? new Baseline() : Baseline.read(options.baseline, target);
    this.#target = target;
    this.#options = options;
    this.#variants = new SweepVariants(target.faults);
    this.#limits = new SweepLimits(target, nodes, options.commonFields);
    this.#savedState = resumeDirectory === undefined ? null : readState(resumeDirectory, target.name);

    const defaultMemoryFile =
      options.outputDirectory === null
        ? null
        : path.join(options.outputDirectory, `${target.name}.passed.json`);
    this.#memoryFile = options.memory ?? defaultMemoryFile;
    if (options.changed === true && this.#memoryFile === null)
      throw new UsageError(
        'the option `changed` needs the option `memory`, the file that lists what has passed',
      );
    // An invalid file is refused now, and not when the results are saved.
    const memory = this.#memoryFile === null ? null : SweepMemory.read(this.#memoryFile);
    this.#memory = options.changed === true ? memory : null;

    const durationMs = parseDurationMs(options.duration);
    this.#budgetMs = durationMs - Math.min(CLEAN_UP_MS, MAX_CLEAN_UP_SHARE * durationMs);
    this.#deadline =
      durationMs === Infinity
        ? new AbortController().signal
        : AbortSignal.timeout(Math.round(this.#budgetMs));

    const signal = AbortSignal.any([options.signal, this.#deadline, this.#cancelController.signal]);
    const resultsDirectory =
      resumeDirectory ?? makeRunDirectory(options.resultsDirectory, `sweep-${createRunId()}`);
    this.#settings = { target, nodes, resultsDirectory, signal, reportProgress };
    this.#record = SearchRecord.open(path.join(resultsDirectory, RECORD_FILE));
    // The lookup throws for a fault that the target no longer has.
    for (const trial of this.#record.attempts.flatMap(({ trials }) => trials))
      this.#variants.getVariant(trial);
    this.#confinement = new Confinement(reportProgress);
    this.#pool = new ProjectPool({
      confinement: this.#confinement,
      allowsSeveralCopies: (options.jobs ?? 1) > 1,
      takesTurns: this.#takesTurns,
      onIdleExit: (project, death) => this.#search?.runner.handleIdleExit(project, death),
    });
    this.#pool.tlsPolicy.isExcluded = (link) => this.#baseline.namesEncryptedMessage(link);
  }

  async run(): Promise<SweepResult> {
    let leftovers: readonly string[];
    try {
      await takeOverSweep(this.#settings.resultsDirectory, this.#settings.reportProgress);
      this.#confinement.announce(this.#target);
      await this.#recordAndSearch();
    } catch (error) {
      this.#handleError(error);
    } finally {
      this.#cancelRuns();
      leftovers = await this.#pool.close();
    }

    const { blockedHosts } = this.#confinement;
    if (blockedHosts.length > 0)
      this.#remarks.push({ text: BLOCKED_HOSTS_TEXT, quote: blockedHosts.join(', ') });
    for (const leftover of leftovers)
      this.#remarks.push({
        text: `The clean-up has failed. Run the lab's command "clean" to remove this: ${leftover}`,
      });
    return this.#writeReport({ hasLeftovers: leftovers.length > 0 });
  }

  /** Rethrows the error unless the sweep was cut short, the project does not work, or there are findings to report. */
  #handleError(error: unknown): void {
    if (error instanceof NotSteadyError) {
      this.#hasError = true;
      const lines = error.message.split('\n').map((text) => ({ text, isLocal: true }));
      this.#remarks.push({ text: 'The project could not be recorded. The local report says why.' }, ...lines);
      return;
    }
    if (this.#options.signal.aborted || this.#deadline.aborted) return;

    if (this.#listNewBugs().length === 0 || error instanceof UsageError) throw error;
    this.#hasError = true;
    this.#remarks.push({ text: 'The sweep has stopped because of an error', quote: getErrorMessage(error) });
  }

  async #recordAndSearch(): Promise<void> {
    const { reportProgress } = this.#settings;
    const seed = this.#savedState?.seed ?? this.#options.seed;
    const recorder = new Recorder(this.#pool, this.#limits, this.#settings, {
      seed,
      onStrayFailure: (strayFailure) => this.#observe({ strayFailure }),
    });
    const state = this.#savedState ?? (await this.#recordState(recorder, seed));
    this.#pool.tlsPolicy.restore(state.tlsLinks ?? []);

    const jobs = this.#options.jobs ?? state.profile.copyLimit;
    this.#pool.setSize(jobs);
    const { loop, plan } = this.#createSearch(state, recorder, jobs);
    if (this.#savedState !== null) this.#checkResumption(plan.progress.hasWorkLeft);

    const estimateRemainingTime = (): string =>
      formatDuration(plan.estimateRemainingMs(loop.runningWork), 'rough');
    const jobText = jobs === 1 ? 'one copy' : `${jobs} copies`;
    reportProgress(
      `${plan.progress.pendingTrials.length} trials will take about ${estimateRemainingTime()} on ${jobText} of the ` +
        `project; seed ${seed}`,
    );

    using _wait = announceWait(() => {
      const activity = loop.findings.some(isOpen)
        ? 'the confirmation of a failure'
        : `the trials, about ${estimateRemainingTime()} more`;
      return `${activity}. ${formatTrialCounts(summarizeTrials(plan.progress))}`;
    });
    await loop.run(plan);
  }

  async #recordState(recorder: Recorder, seed: number): Promise<SweepState> {
    using _wait = announceWait(() => 'the recording of the project');
    const { failures, ...recording } = await recorder.recordProject();
    const tlsLinks = this.#pool.tlsPolicy.links;
    const omissions = [...recording.omissions, ...describeUnopenedLinks(tlsLinks)];
    const header = { version: SWEEP_STATE_VERSION, target: this.#target.name, seed } as const;
    const state = { ...header, ...recording, omissions, tlsLinks };

    for (const failure of failures) this.#observe({ failure });
    writeJson(this.#settings.resultsDirectory, STATE_FILE, state);
    return state;
  }

  async #recordStartUp(
    recorder: Recorder,
    service: string,
    state: SweepState,
  ): Promise<readonly RecordEntry[]> {
    const recording = await recorder.recordStartUp(service, state.points);
    if (typeof recording === 'string')
      return [{ type: 'start', service, points: [], omittedCount: 0, problem: recording }];

    const { failure, ...selection } = recording;
    if (failure === null) return [{ type: 'start', service, ...selection, problem: null }];
    return [
      { type: 'start', service, ...selection, problem: 'the project has failed' },
      this.#toAttempt({ failure }),
    ];
  }

  /** Records a failure that has appeared outside the runs of the search. */
  #observe(observed: Parameters<typeof createObservation>[0]): void {
    (this.#search?.loop ?? this.#record).append(this.#toAttempt(observed));
  }

  #toAttempt(observed: Parameters<typeof createObservation>[0]): Attempt {
    return createObservation(observed, {
      seed: this.#savedState?.seed ?? this.#options.seed,
      endedAtMs: this.#getElapsedMs(),
    });
  }

  #getElapsedMs(): number {
    return performance.now() - this.#startedAt;
  }

  #createSearch(state: SweepState, recorder: Recorder, jobs: number): SweepSearch {
    const options = this.#options;
    const variants = this.#variants;
    const { categories } = this.#limits;

    const runner = new TrialRunner({
      settings: this.#settings,
      pool: this.#pool,
      limits: this.#limits,
      profile: state.profile,
      variants,
      categories,
      getKnownPoints: () => search.plan.progress.points,
      onLateFailure: (failure) => this.#observe({ failure }),
    });
    const search: SweepSearch = createSweepSearch(this.#record, {
      state,
      variants,
      categories,
      isSelected: (trial) => isTrialSelected(trial, options) && this.#isPlaceSelected(trial),
      startedServices: state.unrecordedServices.filter((name) => this.#isStartSelected(name)),
      baseline: this.#baseline,
      memory: this.#memory,
      jobs,
      activeJobs: this.#takesTurns ? 1 : jobs,
      repeats: options.repeats ?? DEFAULT_REPEATS,
      failFast: options.failFast ?? false,
      rotatesTrials: options.allowPartial ?? false,
      budgetMs: this.#budgetMs,
      getElapsedMs: () => this.#getElapsedMs(),
      runTrials: (request) => runner.runTrials(request),
      prepareSnapshot: () => this.#prepareSnapshot(recorder),
      recordStartUp: (serviceName) => this.#recordStartUp(recorder, serviceName, state),
      cancelRuns: () => this.#cancelRuns(),
      reportProgress: options.reportProgress,
    });

    this.#search = { ...search, runner };
    return search;
  }

  #isPlaceSelected(trial: Trial): boolean {
    return isPointSelected(getPoint(trial), this.#options, this.#layout);
  }

  /** A start has trials on the service's links, whose other ends are not known before it is recorded. */
  #isStartSelected(serviceName: string): boolean {
    const { only } = this.#options;
    const aim = { to: [serviceName, ...this.#layout.services.keys()] };
    const point = { kind: 'start-up', name: serviceName, victim: serviceName, aim, traits: [] } as const;
    return (only?.includes('start-up') ?? true) && isPointSelected(point, this.#options, this.#layout);
  }

  /** A command connects to the ports that the compose file publishes, and may not tolerate a second run of itself. */
  get #takesTurns(): boolean {
    return this.#target.hasCommand === true && this.#options.jobs === undefined;
  }

  #checkResumption(hasWorkLeft: boolean): void {
    // Accepting a point or a finding changes the verdict of a sweep that has no work left.
    const { acceptUnreached = [], baseline } = this.#options;
    const mayChangeVerdict = acceptUnreached.length > 0 || baseline !== undefined;
    if (!hasWorkLeft && !mayChangeVerdict)
      throw new UsageError(
        `the sweep in ${this.#settings.resultsDirectory} has already run all selected trials. Omit --resume to ` +
          'start a new sweep.',
      );

    if (this.#record.entries.length > 0)
      this.#remarks.push({
        text: 'Some results are from before --resume. If the project has changed, start a new sweep.',
      });
  }

  /** A snapshot only saves time, so the sweep goes on without one if anything fails. */
  async #prepareSnapshot(recorder: Recorder): Promise<void> {
    const { signal } = this.#settings;
    const problem = await this.#pool
      .prepareSnapshot(signal, (project) => recorder.checkHealth(project))
      .catch(getErrorMessage);
    if (signal.aborted) return;

    this.#settings.reportProgress(
      problem === null
        ? 'new projects start from a copy of the volumes'
        : `new projects start with empty volumes, because a copy of the volumes does not work: ${problem}`,
    );
  }

  #cancelRuns(): void {
    this.#cancelController.abort(new Error('the sweep has ended'));
  }

  #listNewBugs(): readonly Finding[] {
    return this.#search?.loop.findings.filter(({ status }) => status === 'new') ?? [];
  }

  #writeReport({ hasLeftovers }: { readonly hasLeftovers: boolean }): SweepResult {
    const directory = this.#settings.resultsDirectory;
    this.#remember();
    const searchSummary = this.#summarize();
    const summary = hasLeftovers ? ({ ...searchSummary, verdict: 'error' } as const) : searchSummary;
    writeSweepSummary(summary, directory);

    const findings = this.#listNewBugs().map((finding) => ({
      checker: finding.evidence.checker,
      headline: formatFindingHeadline(finding, this.#variants),
      fault:
        finding.cause === null
          ? 'the cause is not known'
          : this.#variants.describeTrials(finding.cause.trials),
      repeated: finding.cause?.repeated ?? { failed: 0, of: 0 },
      foundAtMs: finding.foundAtMs,
    }));
    return {
      verdict: summary.verdict,
      findings,
      lines: writeSweepReports(summary, directory, this.#options.resumeArguments),
      directory,
    };
  }

  get #acceptedPoints(): readonly string[] {
    return [
      ...(this.#options.acceptUnreached ?? []).map(normalizePointName),
      ...this.#baseline.unreachedPoints,
    ];
  }

  /** The verdict does not depend on the memory, so a read-only checkout gets only a remark. */
  #remember(): void {
    const file = this.#memoryFile;
    if (file === null || this.#search === null) return;

    try {
      const { progress } = this.#search.plan;
      const acceptedPoints = listAcceptedPoints({ acceptedPoints: this.#acceptedPoints, progress });
      SweepMemory.update(file, summarizeTrials(progress), acceptedPoints);
    } catch (error) {
      this.#remarks.push({
        text: 'The points that have passed could not be saved',
        quote: getErrorMessage(error),
      });
    }
  }

  /** Summarises the results, and writes the files that repeat each finding. */
  #summarize(): SweepSummary {
    const { seed, shard = { index: 1, count: 1 }, signal, allowPartial, changed, duration } = this.#options;
    const origin = { shard, durationMs: this.#getElapsedMs() };
    const isInterrupted = signal.aborted;
    if (this.#search === null) {
      const lateRemarks = this.#deadline.aborted
        ? [{ text: 'The time was over before the project had been recorded. Raise --duration.' }]
        : [];
      const remarks = [...this.#remarks, ...lateRemarks];
      return createEmptySummary({ ...origin, target: this.#target.name, seed }, { remarks, isInterrupted });
    }

    const { plan, runner } = this.#search;
    const { progress } = plan;
    const context = { runner, progress, resultsDirectory: this.#settings.resultsDirectory };
    const reproductionOptions = { ...this.#options, target: this.#target };
    return createSweepSummary({
      ...origin,
      progress,
      isInterrupted,
      baseline: this.#baseline,
      memory: this.#memory,
      acceptedPoints: this.#acceptedPoints,
      allowsPartial: (allowPartial === true || changed === true) && duration !== undefined && !this.#hasError,
      claimNames: this.#limits.claimNames,
      selectedKinds: this.#options.only ?? POINT_KINDS,
      isPlaceSelected: (trial) => this.#isPlaceSelected(trial),
      remarks: [...this.#remarks, ...(progress.hasWorkLeft ? this.#describeRemainingWork() : [])],
      instructionsByFinding: new Map(
        progress.findings.map((finding) => [
          finding,
          writeReproduction(finding, context, reproductionOptions),
        ]),
      ),
    });
  }

  #describeRemainingWork(): readonly Remark[] {
    const { resumeArguments } = this.#options;
    const directory = this.#settings.resultsDirectory;
    const instruction =
      resumeArguments === undefined
        ? `pass the option { resume: ${JSON.stringify(directory)} }`
        : `run: ${formatLabCommand([...resumeArguments, '--resume', directory])}`;
    return [
      { text: `Some trials have not run, because ${this.#explainEarlyEnd()}.` },
      { text: `To continue, ${instruction}`, isLocal: true },
    ];
  }

  #explainEarlyEnd(): string {
    const { signal, failFast = false, duration } = this.#options;

    if (signal.aborted) return 'the sweep was interrupted';
    if (failFast && this.#listNewBugs().length > 0) return 'the sweep stops at its first finding';
    const hasGivenUp = findPersistentProblem(this.#record.attempts) !== null;
    return duration === undefined || hasGivenUp
      ? 'the problems above have stopped them'
      : 'they did not fit into the time limit';
  }
}

/** Converts the option `duration`, which is a number of milliseconds or a text like `5m`. The default is no limit. */
function parseDurationMs(duration: SweepOptions['duration']): number {
  if (duration === undefined) return Infinity;

  const durationMs = Number(duration);
  const isNonZeroNumber = !Number.isNaN(durationMs) && durationMs !== 0;
  return isNonZeroNumber ? durationMs : Duration.parse(duration);
}

/** Returns whether the options `only` and `shard` select this trial. */
function isTrialSelected(trial: Trial, options: SweepOptions): boolean {
  const { only: selectedKinds, shard = { index: 1, count: 1 } } = options;
  // A trial on an error path belongs to the shard that has revealed it.
  const firstTrial = { steps: trial.steps.slice(0, 1) };
  const { kind, name } = getPoint(firstTrial);
  if (selectedKinds?.includes(getPoint(trial).kind) === false) return false;

  // The trials of a message stay together, because each of them helps to show that the message can be reached.
  const shardKey = kind === 'message' ? name : getTrialKey(firstTrial);
  // Shards are numbered from 1.
  return crc32(shardKey) % shard.count === shard.index - 1;
}

/**
 * Reads the state that an earlier sweep of the same target has saved in `directory`.
 *
 * @throws UsageError if there is no such state.
 */
function readState(directory: string, targetName: string): SweepState {
  const file = path.join(directory, STATE_FILE);
  let state: SweepState;
  try {
    state = parseText(readFileSync(file, 'utf8'), SweepState, file);
  } catch (error) {
    // The first problem is enough. A file of another version would have dozens.
    throw new UsageError(`cannot resume: ${getErrorMessage(error).split('\n')[0]}`);
  }

  if (state.target !== targetName)
    throw new UsageError(
      `cannot resume: ${file} is a sweep of the target ${state.target}, not of ${targetName}`,
    );
  return state;
}
