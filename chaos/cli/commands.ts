/**
 * Performs the commands that ./cli.ts has parsed. Each function loads the target (the system under test), calls the
 * part of the lab that does the work, prints the result, and returns the exit code.
 *
 * A scenario lists the faults to inject and the claims to check, and a run is one execution of a scenario. A target's
 * gate is the set of scenarios that every change must pass.
 */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { UsageError } from '../core/util/usage-error.ts';
import type {
  CommonRunOptions,
  Command,
  ExploreCommand,
  GateCommand,
  ReplayCommand,
  RunCommand,
  ShrinkCommand,
  MergeCommand,
  SweepCommand,
} from './command-options.ts';
import { connectEngine } from '../backends/docker/engine.ts';
import { checkVariantNames, explore } from '../search/explore.ts';
import { BUILT_IN_FAULT_VARIANTS } from './cli.ts';
import { checkMachine } from './machine-check.ts';
import { cleanUpAbandonedRuns } from './clean.ts';
import { packEvidence, runVerifyCommand } from '../pack/commands.ts';
import type { CompletedGate, RunResults } from '../core/run/results.ts';
import { toSafeLine, printRunResults, printShrinkOutcome } from '../report/text.ts';
import { chooseJobCount, runShardsSideBySide } from './gate-jobs.ts';
import { findGateShards, mergeGateShards } from '../core/run/gate-merge.ts';
import type { GateShard } from '../core/run/gate-merge.ts';
import { hasPreliminarySimulation } from '../core/run/gate-shards.ts';
import { createGateRunOptions, planGateRuns, stopsLaterGate } from '../core/run/gate.ts';
import type { GateOptions } from '../core/run/gate.ts';
import { readReplayOptions } from '../core/run/replay.ts';
import type { GateEntry, Target } from '../core/target.ts';
import { findRun, makeRunDirectory, createRunId, readResults } from '../core/run/run-directory.ts';
import { createRunSchedule } from '../core/run/run.ts';
import type { ProgressOptions } from '../report/progress.ts';
import { reportMergedGate, runAndReport, runGateAndReport } from '../report/reporting.ts';
import type { RunOptions } from '../core/run/run.ts';
import { listFailedCheckers } from '../core/run/results.ts';
import { shrinkRun } from '../search/confirm/run-shrinker.ts';
import { addToJson } from '../core/util/json-output.ts';
import { LAB_COMMAND } from '../core/util/program.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import * as targetCommands from '../compose/commands.ts';
import { readCheckedTarget } from '../compose/checked-target.ts';
import { readTarget, createComposeTarget as createTargetFromDescription } from '../compose/compose-target.ts';
import { readTargetDescription } from '../compose/target.ts';
import { scaffold, updateWorkload } from '../compose/scaffold.ts';
import { Confinement } from '../core/confinement.ts';
import { SweepMemory } from '../search/plan/memory.ts';
import { DEFAULT_REPEATS, runSweep } from '../search/sweep.ts';
import { SWEEP_STABLE_TIMES } from '../search/run/limits.ts';
import { mergeSummaries, readShardSummaries } from '../search/report/merge.ts';
import { writeSweepReports } from '../search/report/report-files.ts';
import { isTargetModule } from '../core/target-module.ts';
import { readText } from '../core/util/files.ts';

/** The widths of the columns that the command `list` prints. */
const NAME_COLUMN_WIDTH = 18;
const GATE_COLUMN_WIDTH = 6;

/** The width of the elapsed seconds at the start of a progress line. */
const SECONDS_COLUMN_WIDTH = 6;

/**
 * Performs a command, and returns its exit code.
 *
 * @param signal Aborted when the user interrupts the lab.
 */
export async function performCommand(command: Command, signal: AbortSignal): Promise<number> {
  switch (command.command) {
    case 'gate':
      return performGate(command, await loadTargetForCommand(command), signal);
    case 'run':
      return performRun(command, await loadTargetForCommand(command), signal);
    case 'target-check':
      return targetCommands.checkTarget(command.target);
    case 'target-schema':
      return targetCommands.printSchema(command.fileKind);
    case 'new': {
      // This command writes no reports, so it has no results directory.
      const options = { ...command, ...createRuntimeOptions('', signal) };
      return targetCommands.createStarterFiles(command.compose, command.out, options);
    }
    case 'explore':
      return performExplore(command, signal);
    case 'sweep':
      return performSweep(command, signal);
    case 'merge':
      return performMerge(command);
    case 'replay':
      return performReplay(command, signal);
    case 'shrink':
      return performShrink(command, signal);
    case 'export':
      return targetCommands.exportHistory(findRun(command.run, command.results), command.workload);
    case 'pack':
      return packEvidence(command);
    case 'verify': {
      const target = command.target === undefined ? null : await readTarget(command.target);
      return runVerifyCommand(command, target);
    }
    case 'list':
      print(formatScenarioList(await loadTargetForCommand(command)));
      return 0;
    case 'doctor':
      return checkMachine(command.target, print, signal);
    case 'clean':
      return cleanUpAbandonedRuns({ force: command.force }, print);
    case 'help':
      process.stdout.write(command.text);
      return 0;
  }
}

/**
 * Loads the target that a command names, and checks that the target supports the command's options.
 *
 * @throws UsageError if the command names no target, or the target does not support an option
 * @throws BadFileError if the target's file is invalid
 */
async function loadTargetForCommand(
  options: Pick<Command, 'command'> & Partial<CommonRunOptions>,
  loadFile = readTarget,
): Promise<Target> {
  const { command: commandName, target: targetFile, backend, nodes: nodeCount, strictTiming } = options;
  if (targetFile === undefined)
    throw new UsageError(
      `${commandName} needs --target FILE, which describes the system under test; \`${LAB_COMMAND} new\` ` +
        'creates such a file',
    );

  const target = await loadFile(targetFile);

  const supportedBackends = target.backends ?? ['containers'];
  if (backend !== undefined && !supportedBackends.includes(backend))
    throw new UsageError(`this target runs only with --cluster ${supportedBackends.join(' or ')}`);

  const minNodeCount = target.minNodes ?? 1;
  const hasTooFewNodes = nodeCount !== undefined && nodeCount !== null && nodeCount < minNodeCount;
  if (hasTooFewNodes) throw new UsageError(`--nodes must be at least ${minNodeCount}, not ${nodeCount}`);

  if (strictTiming === true && target.countStrictRounds === undefined)
    throw new UsageError(
      'this target defines no time limits for --strict-timing to enforce; leave out --strict-timing',
    );

  return target;
}

async function performGate(command: GateCommand, target: Target, signal: AbortSignal): Promise<number> {
  if (target.gate.length === 0)
    throw new UsageError(
      `${command.target} has no gate (a list of scenarios that must pass); add \`gate\` to the target, or run ` +
        'a single scenario with the command `run`',
    );

  const options = { ...toGateOptions(command, target, signal), verbose: command.verbose };
  // Several scenarios may share one run. The `parts` of a run are its scenarios.
  const plannedRuns = planGateRuns(options);
  const scenarioCount = plannedRuns.flatMap((plannedRun) => plannedRun.parts).length;
  if (scenarioCount === 0)
    throw new UsageError('this shard has no scenario to run; use a smaller count in --shard');

  const jobCount = await chooseJobCount(command, target);
  print(describeGatePlan(command, scenarioCount));
  if (jobCount > 1) {
    const shards = await runShardsSideBySide(command, target, jobCount, { signal, print });
    return performGateMerge(shards, command, target);
  }

  const failedSimulation = await runGateInSimulatorFirst(options);
  return concludeGate(failedSimulation ?? (await runGateAndReport(options)));
}

async function performGateMerge(
  shards: readonly GateShard[],
  { backend, results }: GateCommand | MergeCommand,
  target: Target,
): Promise<number> {
  const gate = mergeGateShards(shards, { target, backend, resultsDirectory: path.resolve(results) });
  await reportMergedGate(gate, target);
  return concludeGate(gate);
}

/** Adds the gate's results to the document that the option --json prints, and returns the exit code. */
function concludeGate({ results, directory }: CompletedGate): number {
  addToJson({ ...results, directory });
  return EXIT_CODES[results.verdict];
}

/**
 * Runs the gate in the simulator before it runs on real nodes, if the target supports that. The simulator is
 * deterministic and needs only seconds, so it finds failures early.
 *
 * @returns the result of the simulated gate if it has failed or was interrupted, or null if the real gate should run
 */
async function runGateInSimulatorFirst(options: ProgressOptions): Promise<CompletedGate | null> {
  if (!hasPreliminarySimulation(options.target, options.backend)) return null;

  // A missing Docker engine should be reported now, and not only after the simulation.
  if (options.backend === 'containers') await connectEngine();

  // The simulator may skip any scenario that it does not support, because the real nodes run all scenarios afterwards.
  const allScenarioNames = options.target.gate.map((entry) => entry.scenario.name);
  const simulatedGate = await runGateAndReport({
    ...options,
    backend: 'simulated',
    getRoundCount: () => 1,
    allowSkip: allScenarioNames,
    isPreliminary: true,
  });
  return stopsLaterGate(simulatedGate.results) ? simulatedGate : null;
}

function describeGatePlan({ backend, scope }: GateCommand, scenarioCount: number): string {
  const gateText = scope === 'quick' ? 'the quick gate' : 'the gate';
  const scenariosText = scenarioCount === 1 ? '1 scenario' : `${scenarioCount} scenarios`;
  const nodesText = backend === 'simulated' ? 'simulated nodes' : backend;
  const warning = backend === 'containers' ? ' A first run may also build images, which takes minutes.' : '';
  return `Running ${gateText}: ${scenariosText} on ${nodesText}.${warning}`;
}

async function performRun(command: RunCommand, target: Target, signal: AbortSignal): Promise<number> {
  const { variables, durationMs } = command;
  const entry = selectScenarioEntry(target, command);
  const baseScenario = entry.scenario;
  if (durationMs !== null && baseScenario.isRandom !== true)
    throw new UsageError(
      `only random scenarios accept --duration; use --rounds to make ${baseScenario.name} longer`,
    );

  // Only a scenario that accepts variables has the method `applyVariables`.
  const scenario = variables === undefined ? baseScenario : baseScenario.applyVariables?.(variables);
  if (scenario === undefined)
    throw new UsageError(`the scenario ${baseScenario.name} has no variables; leave out --var`);

  // The scenario runs with the same options as in the gate, except for those that the user has overridden.
  const optionsInGate = createGateRunOptions({ ...entry, scenario }, toGateOptions(command, target, signal));
  const completedRun = await runAndReport({
    ...optionsInGate,
    ...createRuntimeOptions(command.results, signal),
    rounds: Math.max(command.rounds, optionsInGate.rounds),
    durationMs,
  });
  return printRunResults(completedRun);
}

function toGateOptions(command: GateCommand | RunCommand, target: Target, signal: AbortSignal): GateOptions {
  // A scenario runs for one round (one pass through its faults), unless --strict-timing needs more rounds to measure
  // the target's time budgets.
  const chooseRoundCount: GateOptions['getRoundCount'] = (scenario) => {
    if (!command.strictTiming) return 1;
    const strictRoundCount = target.countStrictRounds?.(scenario, command.backend) ?? 0;
    return strictRoundCount === 0 ? 1 : strictRoundCount;
  };

  return {
    ...command,
    target,
    signal,
    resultsDirectory: path.resolve(command.results),
    getRoundCount: chooseRoundCount,
  };
}

/**
 * Returns the scenario that the command `run` selects: a scenario of the target with that name, or else a scenario
 * file. Without a name, the result is the first scenario of the gate.
 *
 * @throws UsageError if there is no such scenario
 */
function selectScenarioEntry(target: Target, command: RunCommand): GateEntry {
  const nameOrFile = command.scenario;
  const entries = listScenarioEntries(target);

  const matchingEntry =
    nameOrFile === null ? target.gate[0] : entries.find((entry) => entry.scenario.name === nameOrFile);
  if (matchingEntry !== undefined) return matchingEntry;

  if (nameOrFile !== null && isScenarioFileName(nameOrFile)) {
    const scenario = target.parse(readText(nameOrFile), { file: nameOrFile, nodes: command.nodes });
    return { scenario };
  }

  const knownNames = new Set(entries.map((entry) => entry.scenario.name));
  const problem =
    nameOrFile === null
      ? 'no scenario was given, and the target has no gate to take a scenario from'
      : `unknown scenario ${nameOrFile}`;
  throw new UsageError(
    `${problem}; pass a scenario file, or one of these names: ${[...knownNames].join(', ')}`,
  );
}

/**
 * Returns whether the name refers to a file. A name with a YAML or JSON extension counts even if the file is missing,
 * so that the error mentions the file.
 */
function isScenarioFileName(name: string): boolean {
  return existsSync(name) || /\.(ya?ml|json)$/.test(name);
}

/** Lists all scenarios of the target: first the scenarios of its gate, and then the others. */
function listScenarioEntries(target: Target): readonly GateEntry[] {
  const gateScenarios = new Set(target.gate.map((entry) => entry.scenario));
  const allScenarios = Array.from(target.scenarios?.values() ?? []);
  const otherScenarios = allScenarios.filter((scenario) => !gateScenarios.has(scenario));
  const otherEntries = otherScenarios.map((scenario) => ({ scenario }));
  return [...target.gate, ...otherEntries];
}

async function performExplore(command: ExploreCommand, signal: AbortSignal): Promise<number> {
  const options = { ...command, ...createRuntimeOptions(command.results, signal) };
  if (command.target === undefined) {
    // Generating a target starts the project and writes files, so a misspelt fault name is rejected first.
    checkVariantNames(command.kinds, BUILT_IN_FAULT_VARIANTS);
    options.target = await generateTargetFile(options);
  }

  const target = await loadTargetForCommand(options, readCheckedTarget);
  const outcome = await explore(target, options);
  addToJson(outcome.result);
  return outcome.exitCode;
}

/**
 * Performs a sweep, which first records a run without faults. It then tries a fault at each point of that run, such as
 * each message or each flush to disk.
 */
async function performSweep(command: SweepCommand, signal: AbortSignal): Promise<number> {
  const options = { ...command, ...createRuntimeOptions(command.results, signal) };
  const targetFile = command.target ?? (await generateTargetFile(options));
  if (isTargetModule(targetFile))
    throw new UsageError('sweep needs a target file, not a module; pass a YAML file to --target');

  const targetDescription = await readTargetDescription(targetFile);
  const target = createTargetFromDescription(targetDescription, SWEEP_STABLE_TIMES);

  const { variables } = command;
  const hasVariables = Object.keys(variables).length > 0;
  const { lines: reportLines, ...sweepResult } = await runSweep(target, {
    ...options,
    targetFile,
    resume: resolveResumeDirectory(command.resume),
    resumeArguments: listResumeArguments(command, targetFile),
    // These are the settings that every scenario of the sweep gets.
    commonFields: hasVariables ? { variables } : {},
  });

  const verdictLine = `verdict: ${sweepResult.verdict.toUpperCase()}`;
  print(['', ...reportLines, verdictLine].join('\n'));
  addToJson(sweepResult);
  return EXIT_CODES[signal.aborted ? 'interrupted' : sweepResult.verdict];
}

async function performMerge(command: MergeCommand): Promise<number> {
  const gateShards = findGateShards(command.directories);
  if (gateShards.length === 0) return performSweepMerge(command);
  return performGateMerge(gateShards, command, await loadTargetForCommand(command));
}

function performSweepMerge({ directories, results, memory }: MergeCommand): number {
  const summary = mergeSummaries(readShardSummaries(directories));
  if (memory !== undefined) SweepMemory.update(memory, summary.trials);
  const directory = makeRunDirectory(path.resolve(results), `merge-${createRunId()}`);

  print([...writeSweepReports(summary, directory), `verdict: ${summary.verdict.toUpperCase()}`].join('\n'));
  return EXIT_CODES[summary.verdict];
}

/** Lists the arguments that select the same target and the same trials again. */
function listResumeArguments(command: SweepCommand, targetFile: string): readonly string[] {
  const {
    only = [],
    links = [],
    services = [],
    shard,
    nodes,
    jobs,
    repeats,
    acceptUnreached = [],
    baseline,
    memory,
    variables,
    outputDirectory,
  } = command;
  const valuesByOption = {
    '--target': [targetFile],
    '--out': [outputDirectory],
    '--only': only,
    '--link': links,
    '--service': services,
    '--shard': shard === undefined ? [] : [`${shard.index}/${shard.count}`],
    '--nodes': nodes === null ? [] : [String(nodes)],
    '--jobs': jobs === undefined ? [] : [String(jobs)],
    '--repeats': repeats === DEFAULT_REPEATS ? [] : [String(repeats)],
    '--accept-unreached': acceptUnreached,
    '--baseline': baseline === undefined ? [] : [baseline],
    '--memory': memory === undefined ? [] : [memory],
    // A variable may be a secret, so the user has to fill in its value.
    '--var': Object.keys(variables).map((name) => `${name}=VALUE`),
  };
  const givenOptions = Object.entries(valuesByOption).filter(([, values]) => values.length > 0);
  return ['sweep', ...givenOptions.flatMap(([option, values]) => [option, ...values])];
}

/** Resolves a symbolic link such as chaos-results/latest. A path that does not exist is returned unchanged. */
function resolveResumeDirectory(directory: string | undefined): string | undefined {
  if (directory === undefined || !existsSync(directory)) return directory;
  return realpathSync(directory);
}

/** Generates a target file for the command's Compose project, and returns the path of the file. */
async function generateTargetFile(
  options: (ExploreCommand | SweepCommand) & Pick<RunOptions, 'signal' | 'reportProgress'>,
): Promise<string> {
  const targetFile = path.join(options.outputDirectory, 'target.yml');
  const workload = options.command === 'sweep' ? options.workload : undefined;

  // Users repeat their first command with another option, such as the `--assertion` that the sweep has suggested.
  const isRepeatedCommand = existsSync(targetFile) && options.compose.length === 0 && workload !== undefined;
  if (isRepeatedCommand && updateWorkload(targetFile, workload)) {
    options.reportProgress(`using ${targetFile}, which an earlier sweep of this workload has written`);
    return targetFile;
  }

  if (existsSync(targetFile))
    throw new UsageError(
      `${targetFile} already exists; to use it, run ${options.command} with --target ${targetFile}, or ` +
        'choose another directory with --out',
    );

  const confinement = new Confinement(options.reportProgress);
  const writtenFiles = await scaffold(options.compose, options.outputDirectory, {
    ...options,
    confinement,
  }).catch((error: unknown) => {
    if (confinement.blockedHosts.length > 0)
      options.reportProgress(
        'if the project cannot start without those hosts, draft its target file with `new`',
      );
    throw error;
  });
  options.reportProgress(`wrote ${writtenFiles.join(' and ')}`);
  return targetFile;
}

async function performReplay(command: ReplayCommand, signal: AbortSignal): Promise<number> {
  const runDirectory = findRun(command.run, command.results);
  const target = await loadTargetForStoredRun(command, readResults(runDirectory));

  const options = {
    ...createRuntimeOptions(command.results, signal),
    ...readReplayOptions(runDirectory),
    target,
  };
  const completedRun = await runAndReport(options);
  return printRunResults(completedRun);
}

/** Removes steps from a failed run for as long as it still fails, and prints the smallest failing list of steps. */
async function performShrink(command: ShrinkCommand, signal: AbortSignal): Promise<number> {
  const runDirectory = findRun(command.run, command.results);
  const storedResults = readResults(runDirectory);
  const { verdict } = storedResults;
  const failedCheckers = listFailedCheckers(storedResults);
  if (verdict !== 'fail' || failedCheckers.length === 0)
    throw new UsageError(
      `only a run with a failed check can be shrunk, and this run has the verdict ${verdict}; choose another run`,
    );

  const target = await loadTargetForStoredRun(command, storedResults);
  const shrinkDirectory = path.join(path.resolve(command.results), `shrink-${createRunId()}`);
  const options = {
    ...createRuntimeOptions(command.results, signal),
    ...readReplayOptions(runDirectory),
    target,
    resultsDirectory: shrinkDirectory,
  };
  const shrinkResult = await shrinkRun(
    { ...options, failedCheckers, maxRuns: command.maxRuns },
    runAndReport,
  );

  const originalStepCount = createRunSchedule(options).steps.length;
  print(
    `reduced ${originalStepCount} steps to ${shrinkResult.steps.length}, in ${shrinkResult.runs.length} runs`,
  );

  const smallestRun = shrinkResult.smallestRun;
  const runsWithLabError = shrinkResult.runs.filter((run) => run.results.verdict === 'error');
  const exitCode = printShrinkOutcome(smallestRun !== null, runsWithLabError);
  if (smallestRun === null) return exitCode;

  for (const step of shrinkResult.steps) print(`  ${toSafeLine(JSON.stringify(step))}`);
  const smallestRunPath = toSafeLine(path.relative(process.cwd(), smallestRun.directory));
  print(`${LAB_COMMAND} replay ${smallestRunPath} --target ${command.target}`);
  return exitCode;
}

/** Formats one line per scenario, with its name, the gate that it belongs to, and its description. */
function formatScenarioList(target: Target): string {
  const lines = listScenarioEntries(target).map((entry) => {
    const nameColumn = entry.scenario.name.padEnd(NAME_COLUMN_WIDTH);
    const gateColumn = getGateLabel(entry, target).padEnd(GATE_COLUMN_WIDTH);
    // `says` is the scenario's description. `toSafeLine` makes untrusted text safe to print in a terminal.
    const description = toSafeLine(entry.scenario.says);
    return `${nameColumn} ${gateColumn} ${description}`;
  });
  return lines.join('\n');
}

/** Returns `quick` for a scenario of the quick gate, `gate` for the gate's other scenarios, and otherwise ''. */
function getGateLabel(entry: GateEntry, target: Target): string {
  if (entry.isInQuickGate) return 'quick';
  return target.gate.includes(entry) ? 'gate' : '';
}

/**
 * Loads the target that the user has named for a stored run, and checks that the run belongs to that target.
 *
 * The target is never taken from the stored run itself. Loading a target executes its code on this machine, and the run
 * may come from an untrusted archive.
 */
async function loadTargetForStoredRun(
  command: ReplayCommand | ShrinkCommand,
  storedResults: RunResults,
): Promise<Target> {
  const { command: commandName, target: targetFile } = command;

  if (targetFile !== undefined) {
    const target = await loadTargetForCommand({ command: commandName, target: targetFile });
    if (target.name === storedResults.target) return target;
  }

  const expectedName = toSafeLine(storedResults.target);
  throw new UsageError(
    `${commandName} needs --target FILE for the target ${expectedName}. A target file can run code, so pass ` +
      'only a file that you trust',
  );
}

/**
 * Creates the options that every long command needs: the absolute results directory, the abort signal, and a function
 * that prints progress lines with the seconds since this call.
 */
function createRuntimeOptions(
  resultsDirectory: string,
  signal: AbortSignal,
): Pick<RunOptions, 'resultsDirectory' | 'signal' | 'reportProgress'> {
  const startedAt = performance.now();
  const printProgress = (line: string): void => {
    const elapsedSeconds = (performance.now() - startedAt) / 1000;
    const secondsColumn = elapsedSeconds.toFixed(1).padStart(SECONDS_COLUMN_WIDTH);
    print(`${secondsColumn} s  ${toSafeLine(line)}`);
  };

  return { resultsDirectory: path.resolve(resultsDirectory), signal, reportProgress: printProgress };
}

function print(line: string): void {
  console.log(line);
}
