/**
 * Records what a compose project does without faults: its messages, its system calls on files, and the first start of
 * its services. A sweep (see ../sweep.ts) derives its fault points and its time limits from these recordings.
 *
 * Whatever the lab does to the project in order to record it is a fault too. A failure after that is reported like the
 * failure of a trial, and its suspects are the trials that do the same to the project.
 */
import path from 'node:path';
import type { TargetCluster } from '../../compose/cluster.ts';
import type { RecordedSyscall } from '../../core/cluster.ts';
import type { FaultKind } from '../../core/fault-kind.ts';
import { NotSteadyError } from '../../core/run-context.ts';
import { parseAbort } from '../../core/run/abort.ts';
import type { Run, RunResults } from '../../core/run/results.ts';
import { RUN_FILES } from '../../core/run/run-directory.ts';
import type { Layout } from '../../core/scenario/scenario.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { createStartUpFault, startUp, traceStart } from '../../faults/start-up.ts';
import { DATA_CHECKERS } from '../../workloads/adapter/index.ts';
import { listUncomparedEffects } from '../../workloads/effects/checkers.ts';
import { CallLog, listErrorExamples } from '../run/call-log.ts';
import type { SweepLimits } from '../run/limits.ts';
import { LoadMeter } from '../run/load-meter.ts';
import { PRIORITIES } from '../run/project-pool.ts';
import type { PooledProject, ProjectPool } from '../run/project-pool.ts';
import { collectSymptoms, findMockProblem, findStrayFailure } from '../run/run-evaluation.ts';
import { createRunOptions, findRunProblem, WARM_UP_MS } from '../run/run-factory.ts';
import type { SweepRunPlan, SweepRunSettings } from '../run/run-factory.ts';
import type { RunFailure } from '../run/trial-run.ts';
import type { StrayFailure, SweepState } from '../state.ts';
import { createTrial, getPoint } from '../trial.ts';
import type { Trial } from '../trial.ts';
import { findService, isMock, listSparedHosts } from './links.ts';
import type { RecordedRequest } from './message-types.ts';
import { MIN_RECORDING_MS, observeClients, redactFileCalls, SLOW_COMMAND_MS } from './observation.ts';
import type { Observation } from './observation.ts';
import {
  listApplicationServices,
  listClosedLinkPoints,
  listLinkPoints,
  listMessagePoints,
  listServicePoints,
  listSyscallPoints,
  listUnparsedLinks,
} from './points.ts';
import type { FaultPoint, PointSelection } from './points.ts';
import { listRacePoints } from './race-points.ts';
import { recordRequests, redactRequest } from './request-recorder.ts';
import { createObservedStartPoint, listStartUpPoints } from './start-up-points.ts';

/** The parts of a sweep's state that come from the run without faults. */
export type Recording = Pick<
  SweepState,
  'profile' | 'points' | 'unrecordedServices' | 'callErrors' | 'omissions' | 'notes'
> & {
  /** The runs in which the project has not survived what the lab did in order to record it. */
  readonly failures: readonly RunFailure[];
};

export interface StartUpRecordingResult extends PointSelection {
  /** Null if the project has survived the recording. */
  readonly failure: RunFailure | null;
}

export interface RecorderOptions {
  readonly seed: number;
  /** Receives a crash or a loss of data that has occurred outside any trial. */
  readonly onStrayFailure: (failure: StrayFailure) => void;
}

/** A run on a new project whose clients the lab has observed. */
interface ObservedRun {
  readonly run: Run;
  readonly callLog: CallLog;
  /** Null unless the run has passed. */
  readonly observation: Observation | null;
  readonly needsNewProjects: boolean;
  /** What the checks of effects leave out. Each text completes the heading "Not checked". */
  readonly uncomparedEffects: readonly string[];
  readonly isSpoiltByTls: boolean;
}

/** What the second run has observed, in which the lab closes all connections. */
interface HandshakeRecording {
  /** How many copies of the project can run at once. The load is measured in this run, where nothing is traced. */
  readonly copyLimit: number;
  readonly failure: RunFailure | null;
}

/** The variant whose trial closes the connections of one link. */
const DISCONNECT_VARIANT = 'disconnect';
/** The variant whose trial starts a service as a recording does. */
const OBSERVE_VARIANT = 'observe';
/** The error about a failed fault-free run shows at most this many reasons. */
const MAX_REPORTED_REASONS = 5;

export class Recorder {
  readonly #pool: ProjectPool;
  readonly #limits: SweepLimits;
  readonly #settings: SweepRunSettings;
  readonly #options: RecorderOptions;
  readonly #layout: Layout;

  constructor(pool: ProjectPool, limits: SweepLimits, settings: SweepRunSettings, options: RecorderOptions) {
    this.#pool = pool;
    this.#limits = limits;
    this.#settings = settings;
    this.#options = options;
    this.#layout = settings.target.createLayout(settings.nodes);
  }

  /**
   * Records the running project. A second run closes all connections first, so that their handshakes are recorded too.
   *
   * @throws NotSteadyError if the project does not work without faults, or if its workload has no visible effect.
   */
  async recordProject(): Promise<Recording> {
    this.#settings.reportProgress('building and starting the project');
    const firstRun = await this.#observeUntilTlsIsSettled();
    if (firstRun.observation !== null) return this.#completeRecording(firstRun.observation, firstRun, []);

    const firstFailure = this.#findFailureOfRecording(firstRun);
    if (firstFailure === null) throw createNotSteadyError(firstRun.run);

    this.#settings.reportProgress(
      `the recording has failed, so the project now runs without proxies: ${firstFailure.evidence.details[0]}`,
    );
    const control = await this.#observe({ isControl: true });
    if (control.observation === null) throw createNotSteadyError(control.run);

    const secondRun = await this.#observe({ isControl: false });
    if (secondRun.observation !== null)
      return this.#completeRecording(secondRun.observation, secondRun, [firstFailure]);

    const secondFailure = this.#findFailureOfRecording(secondRun);
    if (secondFailure === null) throw createNotSteadyError(secondRun.run);
    return this.#giveUpRecording(control.observation, [firstFailure, secondFailure]);
  }

  /** Records the first start of a service, and returns its fault points, or why the recording has decided nothing. */
  recordStartUp(
    serviceName: string,
    laterPoints: readonly FaultPoint[],
  ): Promise<StartUpRecordingResult | string> {
    const { target, signal } = this.#settings;
    const callLog = new CallLog();
    const startRequests: RecordedRequest[] = [];
    const firstCallRequests: RecordedRequest[] = [];
    let fileCalls: readonly RecordedSyscall[] | null = null;
    let recording: AsyncDisposable | null = null;
    let secrets: Secrets | null = null;

    // This kind replaces the fault `start-up`. It starts the service in the same way, but keeps what it observes.
    const recordingKind: FaultKind = {
      ...startUp,
      outlastsFirstCalls: () => false,
      create: (spec, cluster) =>
        createStartUpFault(spec.nodes ?? [], cluster, async (nodes) => {
          recording = await recordRequests(cluster, (request) => {
            if (fileCalls === null) startRequests.push(request);
            else if (cluster.setupResult !== undefined) firstCallRequests.push(request);
          });
          fileCalls = await traceStart(nodes, cluster);
          return [{ claim: `the start of ${serviceName} was recorded`, holds: true }];
        }),
    };
    const settings = { ...this.#settings, target: { ...target, faults: [...target.faults, recordingKind] } };
    const plan = this.#createPlan(async ({ lab: context }) => {
      secrets = context.secrets;
      await context.time.wait(WARM_UP_MS, context.signal);
      await recording?.[Symbol.asyncDispose]();
    });

    return this.#pool.use({ choice: 'empty', priority: PRIORITIES.trial, signal }, async (project) => {
      project.isSpoilt = true;
      const options = createRunOptions(settings, {
        ...plan,
        description: `the first start of ${serviceName} is recorded`,
        steps: [{ 'start-up': serviceName, after: 0 }],
        onOperation: (op) => callLog.add(op),
      });
      const run = await this.#pool.run(project, options);

      if (this.#hasProjectFailed(run) && recording !== null) {
        const point = createObservedStartPoint(serviceName);
        const failure = this.#toFailure(run, callLog, [createTrial(point, OBSERVE_VARIANT)]);
        return { points: [point], omittedCount: 0, failure };
      }

      this.#reportStrayFailure(run, `the lab recorded the first start of ${serviceName}`);
      const problem = findRunProblem(withoutItemCoverage(run.results)) ?? run.results.unproven;
      const knownSecrets = secrets;
      if (problem !== null || knownSecrets === null) return problem ?? 'the clients did not start';

      const redactedRecording = {
        requests: startRequests.map((request) => redactRequest(request, knownSecrets)),
        firstCallRequests: firstCallRequests.map((request) => redactRequest(request, knownSecrets)),
        fileCalls: redactFileCalls(fileCalls ?? [], knownSecrets),
      };
      return {
        ...listStartUpPoints(serviceName, redactedRecording, laterPoints, this.#layout),
        failure: null,
      };
    });
  }

  /** Executes a run without faults, and returns why the project has not passed, or null if it has. */
  async checkHealth(project: PooledProject): Promise<string | null> {
    // A failure on a used project or on a copy of the volumes may only show that the lab cannot reuse that data.
    const isEmptyProject = project.cluster === null && project.snapshot === undefined;
    const plan = this.#createPlan(async () => undefined);
    const run = await this.#run(project, plan);
    if (isEmptyProject) this.#reportStrayFailure(run, 'a new project ran without any fault');
    return findRunProblem(withoutItemCoverage(run.results));
  }

  /**
   * A run in which opening TLS may have disturbed the project is no evidence of anything, and is repeated with fewer
   * opened links. Each repetition gives up at least one link.
   */
  async #observeUntilTlsIsSettled(): Promise<ObservedRun> {
    const observedRun = await this.#observe({ isControl: false });
    if (!observedRun.isSpoiltByTls) return observedRun;

    this.#settings.reportProgress(
      'recording the project again, without opening the TLS that it does not accept',
    );
    return this.#observeUntilTlsIsSettled();
  }

  /** @param options.isControl Whether the lab leaves the project alone, and only observes the calls of its clients. */
  #observe({ isControl }: { readonly isControl: boolean }): Promise<ObservedRun> {
    const request = { choice: 'empty', priority: PRIORITIES.trial, signal: this.#settings.signal } as const;

    return this.#pool.use(request, async (project) => {
      const callLog = new CallLog();
      const uncomparedEffects: string[] = [];
      let observation = null as Observation | null;
      const plan = this.#createPlan(async ({ lab: context }) => {
        observation = await observeClients(context, callLog, {
          ...this.#settings,
          layout: this.#layout,
          isControl,
        });
      });
      const run = await this.#run(project, {
        ...plan,
        preparation: { hasAllProxies: !isControl },
        onOperation: (op) => {
          callLog.add(op);
          uncomparedEffects.push(...listUncomparedEffects(op));
        },
      });

      if (findRunProblem(withoutItemCoverage(run.results)) !== null) observation = null;
      const isSpoiltByTls = this.#pool.tlsPolicy.concludeRun({ hasPassed: observation !== null });
      const isReusable = observation !== null && !isControl && !isSpoiltByTls;
      const needsNewProjects = isReusable && (await this.#dependsOnEmptyProject(project, run.results));
      project.isSpoilt = !isReusable || needsNewProjects;
      return { run, callLog, observation, needsNewProjects, uncomparedEffects, isSpoiltByTls };
    });
  }

  /** Records the handshakes too, and derives the points. */
  async #completeRecording(
    observation: Observation,
    { needsNewProjects, uncomparedEffects }: ObservedRun,
    earlierFailures: readonly RunFailure[],
  ): Promise<Recording> {
    const notes = this.#checkWorkloadEffect(observation);

    // Each run of a slow command opens its own connections, so their handshakes are known already.
    const hasSlowCommand =
      this.#settings.target.hasCommand === true && observation.profile.slowestCallMs > SLOW_COMMAND_MS;
    const request = { choice: 'any', priority: PRIORITIES.trial, signal: this.#settings.signal } as const;
    const { copyLimit, failure } = hasSlowCommand
      ? { copyLimit: 1, failure: null }
      : await this.#pool.use(request, (project) => {
          project.isSpoilt = needsNewProjects;
          return this.#recordHandshakes(project, observation);
        });

    const { points, omissions } = this.#derivePoints(observation, failure);
    const earlierPoints = earlierFailures.flatMap(({ suspects }) => suspects.map(getPoint));
    const benefitsFromSnapshot = observation.profile.benefitsFromSnapshot && !needsNewProjects;
    return {
      points: [...points, ...earlierPoints],
      omissions: [...omissions, ...uncomparedEffects],
      profile: { ...observation.profile, copyLimit, needsNewProjects, benefitsFromSnapshot },
      unrecordedServices: [...listApplicationServices(observation.requests, this.#layout)],
      callErrors: listErrorExamples(observation.calls).map((text) => ({ trial: null, text })),
      notes,
      failures: failure === null ? earlierFailures : [...earlierFailures, failure],
    };
  }

  /** A project that cannot be recorded gets only the trials that may explain why. Its sweep must never pass. */
  #giveUpRecording(control: Observation, failures: readonly [RunFailure, RunFailure]): Recording {
    const [{ evidence, suspects }] = failures;
    this.#options.onStrayFailure({
      checker: evidence.checker,
      text:
        'The project works on its own, but has failed twice behind the proxies and traces of the recording, which ' +
        `may close a connection: ${evidence.details[0]}. The report of that run is ${evidence.report}`,
    });
    return {
      points: suspects.map(getPoint),
      omissions: ['all other faults, because the project could not be recorded'],
      profile: { ...control.profile, copyLimit: 1, needsNewProjects: true, benefitsFromSnapshot: false },
      unrecordedServices: [],
      callErrors: [],
      notes: [],
      failures,
    };
  }

  /** Returns null if the lab had done nothing to the project yet, or if the run shows no failure of the project. */
  #findFailureOfRecording({ run, callLog }: ObservedRun): RunFailure | null {
    const { results, directory } = run;
    const layout = this.#layout;

    // A service that waits for another gets its proxy only when it runs, which closes its early connections.
    const links = results.diagnosis?.links ?? [];
    const hasLateProxy = links.some((link) => links.some((other) => other.from === link.to));
    if (callLog.steadyAt === null && !hasLateProxy) return null;

    const failedNodes = results.checks.flatMap(({ violations }) => violations.map(({ node }) => node));
    const nodes = new Set([...failedNodes, ...layout.servers, ...layout.nodes]);
    const services = new Set(Array.from(nodes, (node) => findService(node ?? '', layout) ?? []).flat());
    const suspects = [...services]
      .filter((name) => !isMock(name, layout))
      .map((name) => createTrial(createObservedStartPoint(name), OBSERVE_VARIANT));
    if (this.#hasProjectFailed(run)) return this.#toFailure(run, callLog, suspects);

    const abort = results.aborts.map(parseAbort).find(({ kind }) => kind === 'inconclusive');
    if (abort === undefined) return null;
    const evidence = {
      checker: 'recovery',
      symptom: 'recovery behind proxies',
      subject: null,
      details: [abort.message],
      report: path.join(directory, RUN_FILES.report),
    };
    return { evidence, suspects, history: suspects };
  }

  #hasProjectFailed({ results }: Run): boolean {
    const layout = this.#layout;
    const mockProblem = findMockProblem(results, (nodeName) => isMock(findService(nodeName, layout), layout));
    return results.verdict === 'fail' && mockProblem === null;
  }

  #toFailure({ results, directory }: Run, callLog: CallLog, suspects: readonly Trial[]): RunFailure {
    const reportPath = path.join(directory, RUN_FILES.report);
    const symptoms = collectSymptoms({ results, reportPath, callLog }, this.#limits.categories);
    return { ...symptoms, suspects, history: suspects };
  }

  /**
   * Checks that a user's workload really uses this project, and not another running copy. The check is skipped for the
   * lab's built-in clients, because their requests may bypass the recording proxies.
   *
   * @returns Warnings for the report.
   */
  #checkWorkloadEffect({ requests, fileCallsByNode, calls }: Observation): string[] {
    // The name of a user's call has the form `<workload>.<call>`, and the name `adapter` is reserved.
    const hasBuiltInCalls = calls.some((call) => call.f.startsWith('adapter.') || !call.f.includes('.'));
    if (hasBuiltInCalls) return [];

    const hasWrites = [...fileCallsByNode.values()].some(
      (trace) => typeof trace !== 'string' && trace.length > 0,
    );
    if (requests.length === 0 && !hasWrites)
      throw new NotSteadyError(
        'The workload caused no network traffic and no file write in the project, so faults would prove nothing. ' +
          'Check that the workload sends its requests to the address that the lab gives it.',
      );

    const hasOnlyInternalRequests = requests.every((request) => this.#layout.nodes.includes(request.from));
    if (!hasOnlyInternalRequests) return [];
    return [
      'The lab saw no request from the workload. Check that the workload uses the address that the lab gives it, ' +
        'and not another running copy of the project.',
    ];
  }

  /**
   * Returns whether the checks hold only for the first run on a project. The lab's built-in clients write the same keys
   * in every run. A user's check may compare the data with the calls of one run, which a second run reveals.
   */
  async #dependsOnEmptyProject(project: PooledProject, firstResults: RunResults): Promise<boolean> {
    if (DATA_CHECKERS.some(({ name }) => this.#limits.claimNames.includes(name))) return true;

    // A user's check is recognised by its `claim` text, which only repeats the checker's name.
    const hasUserCheck = firstResults.checks.some(({ checker, claim }) => checker === claim);
    return hasUserCheck && (await this.checkHealth(project)) !== null;
  }

  /**
   * Appends the handshakes to the observed requests. Closing the connections is a fault like any other, so this run has
   * the checks and the limits of a trial.
   */
  async #recordHandshakes(
    project: PooledProject,
    { requests, profile }: Observation,
  ): Promise<HandshakeRecording> {
    const callLog = new CallLog();
    let copyLimit = 1;
    let hasClosedConnections = false;
    this.#settings.reportProgress('closing all connections to record their handshakes');

    const plan = this.#createPlan(async ({ lab: { cluster, time, signal, secrets } }) => {
      const handshakes: RecordedRequest[] = [];
      await using _recording = await recordRequests(cluster, (request) => handshakes.push(request), {
        closesConnections: true,
        isWorkloadIdle: () => callLog.isIdle,
      });
      hasClosedConnections = true;
      const loadMeter = await LoadMeter.start(cluster as TargetCluster);
      await time.wait(MIN_RECORDING_MS, signal);
      copyLimit = await loadMeter.computeCopyLimit();
      requests.push(...handshakes.map((request) => redactRequest(request, secrets)));
    });
    const run = await this.#run(project, {
      ...plan,
      description: 'all open connections are closed',
      commonFields: this.#limits.createTrialFields(profile, { isLong: false }),
      onOperation: (op) => callLog.add(op),
    });

    const points = hasClosedConnections ? listClosedLinkPoints(requests, this.#layout) : [];
    if (!this.#hasProjectFailed(run) || points.length === 0) {
      this.#reportStrayFailure(run, 'the lab closed all connections to record their handshakes');
      return { copyLimit, failure: null };
    }

    const suspects = points.map((point) => createTrial(point, DISCONNECT_VARIANT));
    return { copyLimit, failure: this.#toFailure(run, callLog, suspects) };
  }

  /** @param situation Completes the sentence "This was seen when". */
  #reportStrayFailure({ results, directory }: Run, situation: string): void {
    const reportPath = path.join(directory, RUN_FILES.report);
    const failure = findStrayFailure({ results, reportPath }, this.#limits.categories);
    if (failure === undefined) return;
    this.#options.onStrayFailure({ ...failure, text: `This was seen when ${situation}: ${failure.text}` });
  }

  #derivePoints(
    { requests, fileCallsByNode, silentLinks }: Observation,
    failure: RunFailure | null,
  ): Pick<Recording, 'points' | 'omissions'> {
    const layout = this.#layout;
    const messages = listMessagePoints(requests, layout);
    const races = listRacePoints(requests, layout);
    const points = [
      ...messages.points,
      ...races.points,
      ...listServicePoints(requests, layout),
      ...(failure?.suspects.map(getPoint) ?? listLinkPoints(requests, layout)),
    ];

    const omissions = [...races.omissions];
    if (messages.omittedCount > 0)
      omissions.push(
        `${messages.omittedCount} types of message that are known only by their size, and were rare`,
      );
    for (const linkName of silentLinks)
      omissions.push(`the later messages on [${linkName}], which carried none after the first calls`);
    for (const serviceName of layout.mocks ?? [])
      omissions.push(`the service ${serviceName} itself, because it is a mock`);
    for (const host of listSparedHosts(requests, layout))
      omissions.push(
        `the calls to ${host}, because a fault could repeat an unsafe request at that real host. Faults elsewhere ` +
          'can still make a service repeat its work, so prefer a mock',
      );
    for (const linkName of listUnparsedLinks(requests, layout))
      omissions.push(
        `errors of the server and repeated writes on [${linkName}], whose traffic is encrypted or in a protocol ` +
          'that the lab does not know. Its messages are identified only by their first words or their size',
      );

    for (const [nodeName, trace] of fileCallsByNode) {
      if (typeof trace === 'string') {
        omissions.push(`the system calls of ${nodeName}, which could not be traced: ${trace}`);
        continue;
      }

      const syscalls = listSyscallPoints(nodeName, trace);
      points.push(...syscalls.points);
      if (syscalls.omittedCount > 0)
        omissions.push(
          `${syscalls.omittedCount} kinds of write of ${nodeName} to files whose names keep changing`,
        );
    }
    return { points, omissions };
  }

  #createPlan(runSteps: SweepRunPlan['runSteps']): SweepRunPlan {
    const commonFields = this.#limits.createRecordingFields();
    return {
      description: 'no fault is injected',
      steps: [],
      commonFields,
      seed: this.#options.seed,
      runSteps,
    };
  }

  #run(project: PooledProject, plan: SweepRunPlan): Promise<Run> {
    return this.#pool.run(project, createRunOptions(this.#settings, plan));
  }
}

function createNotSteadyError({ results }: Run): NotSteadyError {
  const headline = 'The project did not pass even without faults. Fix this before you sweep:';
  return new NotSteadyError([headline, ...results.reasons.slice(0, MAX_REPORTED_REASONS)].join('\n'));
}

/** A run without faults may be too short for a meaningful check of its items, which does not matter for a recording. */
function withoutItemCoverage(results: RunResults): RunResults {
  const hasTooFewItems = (check: RunResults['checks'][number]): boolean =>
    check.verdict === 'unknown' && (check.numbers?.['accepted'] ?? 0) > 0;
  return { ...results, checks: results.checks.filter((check) => !hasTooFewItems(check)) };
}
