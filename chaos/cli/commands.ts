/** Performs each command and returns its exit code. */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { UsageError } from '../core/util/usage-error.ts';
import type {
  Choices,
  Command,
  ExploreCommand,
  GateCommand,
  ReplayCommand,
  RunCommand,
  ShrinkCommand,
  SweepCommand,
} from './command-options.ts';
import { connectEngine } from '../backends/docker/engine.ts';
import { checkVariantNames, explore } from '../explore/command.ts';
import { BUILT_IN_VARIANTS } from './cli.ts';
import { diagnose } from './machine-check.ts';
import { clean } from './clean.ts';
import { packEvidence, performVerify } from '../pack/commands.ts';
import type { Gate, Results } from '../core/run/results.ts';
import { oneLine, told, toldShrunk } from '../report/text.ts';
import { runOf, runsOf } from '../core/run/gate.ts';
import type { GateOptions } from '../core/run/gate.ts';
import { recordedIn } from '../core/run/replay.ts';
import type { GateEntry, Target } from '../core/target.ts';
import { findRun, newRunId, readResults } from '../core/run/run-directory.ts';
import { scheduleOf } from '../core/run/run.ts';
import type { ProgressOptions } from '../report/progress.ts';
import { isFinal, runAndReport, runGateAndReport } from '../report/write.ts';
import type { RunOptions } from '../core/run/run.ts';
import { failedIn } from '../core/run/results.ts';
import { shrinkRun } from '../core/search/shrink-run.ts';
import { addToJson } from '../core/util/json-output.ts';
import { PROGRAM } from '../core/util/program.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import * as targets from '../compose/commands.ts';
import { readCheckedTarget } from '../compose/checked.ts';
import { readTarget, targetOf as composeTarget } from '../compose/open.ts';
import { readDescription } from '../compose/target.ts';
import { scaffold } from '../compose/scaffold.ts';
import { STABLE_MS, sweep } from '../sweep/command.ts';
import { isTargetModule } from '../core/target-module.ts';
import { readText } from '../core/util/files.ts';

/** @returns the exit code */
export async function perform(command: Command, signal: AbortSignal): Promise<number> {
  switch (command.command) {
    case 'gate':
      return performGate(command, await targetOf(command), signal);
    case 'run':
      return performRun(command, await targetOf(command), signal);
    case 'target-check':
      return targets.checkTarget(command.target);
    case 'target-schema':
      return targets.printSchema(command.of);
    case 'new':
      return targets.performNew(command.compose, command.out, { ...command, ...optionsOf('', signal) });
    case 'explore':
      return performExplore(command, signal);
    case 'sweep':
      return performSweep(command, signal);
    case 'replay':
      return performReplay(command, signal);
    case 'shrink':
      return performShrink(command, signal);
    case 'export':
      return targets.performExport(findRun(command.run, command.results), command.workload);
    case 'pack':
      return packEvidence(command);
    case 'verify':
      return performVerify(command, command.target === undefined ? null : await readTarget(command.target));
    case 'list':
      print(list(await targetOf(command)));
      return 0;
    case 'doctor':
      return diagnose(command.target, print, signal);
    case 'clean':
      return clean({ force: command.force }, print);
    case 'help':
      process.stdout.write(command.text);
      return 0;
  }
}

/** @throws UsageError if the target lacks what the command asks for; BadFileError */
async function targetOf(
  { command, target: file, backend, nodes, strictTiming }: Pick<Command, 'command'> & Partial<Choices>,
  read = readTarget,
): Promise<Target> {
  if (file === undefined)
    throw new UsageError(`${command} needs --target FILE; \`${PROGRAM} new\` writes one`);
  const target = await read(file);
  const { backends = ['containers'], nodesMin = 1 } = target;
  if (backend !== undefined && !backends.includes(backend))
    throw new UsageError(`this target runs only with --cluster ${backends.join(' or ')}`);
  if ((nodes ?? nodesMin) < nodesMin)
    throw new UsageError(`--nodes must be at least ${nodesMin}, not ${nodes}`);
  if (strictTiming === true && target.countStrictRounds === undefined)
    throw new UsageError('this target has no time budgets; leave out --strict-timing');
  return target;
}

async function performGate(command: GateCommand, target: Target, signal: AbortSignal): Promise<number> {
  if (target.gate.length === 0)
    throw new UsageError(`${command.target} has no gate; use run with a scenario`);
  const options = { ...gateOptionsOf(command, target, signal), verbose: command.verbose };
  const scenarioCount = runsOf(options).flatMap(({ parts }) => parts).length;
  if (scenarioCount === 0) throw new UsageError('this shard has no scenario; use fewer shards');

  print(describePlan(command, scenarioCount));
  const { results, directory } = (await failedInSimulation(options)) ?? (await runGateAndReport(options));
  addToJson({ ...results, directory });
  return EXIT_CODES[results.verdict];
}

/** The simulator is exact and needs seconds, so it goes first. @returns its gate if that has failed or was stopped */
async function failedInSimulation(options: ProgressOptions): Promise<Gate | null> {
  if (options.backend === 'simulated' || options.target.backends?.includes('simulated') !== true) return null;
  if (options.backend === 'containers') await connectEngine();
  // The real nodes run what the simulator must skip.
  const allowSkip = options.target.gate.map(({ scenario }) => scenario.name);
  const simulated = { backend: 'simulated', roundsOf: () => 1, allowSkip, isPreliminary: true } as const;
  const gate = await runGateAndReport({ ...options, ...simulated });
  return isFinal(gate) ? gate : null;
}

function describePlan({ backend, scope }: GateCommand, scenarioCount: number): string {
  const gate = scope === 'quick' ? 'the quick gate' : 'the gate';
  const scenarios = scenarioCount === 1 ? '1 scenario' : `${scenarioCount} scenarios`;
  const nodes = backend === 'simulated' ? 'simulated nodes' : backend;
  const warning = backend === 'containers' ? ' A first run may also build images, which takes minutes.' : '';
  return `Running ${gate}: ${scenarios} on ${nodes}.${warning}`;
}

async function performRun(command: RunCommand, target: Target, signal: AbortSignal): Promise<number> {
  const { variables, durationMs } = command;
  const { scenario: named, ...entry } = entryOf(target, command);
  if (durationMs !== null && named.isRandom !== true)
    throw new UsageError(`only random scenarios take --duration; use --rounds to make ${named.name} longer`);
  const scenario = variables === undefined ? named : named.withVariables?.(variables);
  if (scenario === undefined) throw new UsageError(`${named.name} takes no --var`);
  const planned = runOf({ ...entry, scenario }, gateOptionsOf(command, target, signal));
  const options = {
    ...planned,
    ...optionsOf(command.results, signal),
    rounds: Math.max(command.rounds, planned.rounds),
    durationMs,
  };
  return told(await runAndReport(options));
}

function gateOptionsOf(command: GateCommand | RunCommand, target: Target, signal: AbortSignal): GateOptions {
  const resultsIn = path.resolve(command.results);
  const roundsOf: GateOptions['roundsOf'] = (scenario) =>
    (command.strictTiming && target.countStrictRounds?.(scenario, command.backend)) || 1;
  return { ...command, target, signal, resultsIn, roundsOf };
}

function entryOf(target: Target, { scenario: name, nodes }: RunCommand): GateEntry {
  const entries = entriesOf(target);
  const found = (name === null ? target.gate : entries).find(
    ({ scenario }) => scenario.name === (name ?? scenario.name),
  );
  if (found !== undefined) return found;
  if (name !== null && (existsSync(name) || /\.(ya?ml|json)$/.test(name)))
    return { scenario: target.parse(readText(name), { file: name, nodes }) };
  const names = new Set(entries.map(({ scenario }) => scenario.name));
  const problem = name === null ? 'the target has no gate' : `unknown scenario ${name}`;
  throw new UsageError(`${problem}; name a file, or one of ${[...names].join(', ')}`);
}

/** The gate first, then the other scenarios. */
function entriesOf({ gate, scenarios }: Target): readonly GateEntry[] {
  const others = [...(scenarios?.values() ?? [])].filter(
    (one) => !gate.some(({ scenario }) => scenario === one),
  );
  return [...gate, ...others.map((scenario) => ({ scenario }))];
}

async function performExplore(command: ExploreCommand, signal: AbortSignal): Promise<number> {
  const options = { ...command, ...optionsOf(command.results, signal) };
  if (command.target === undefined) {
    // Drafting starts the project and writes files, so a misspelt name is refused first.
    checkVariantNames(command.kinds, BUILT_IN_VARIANTS);
    options.target = await drafted(options);
  }
  const { exitCode, explored } = await explore(await targetOf(options, readCheckedTarget), options);
  addToJson(explored);
  return exitCode;
}

async function performSweep(command: SweepCommand, signal: AbortSignal): Promise<number> {
  const options = { ...command, ...optionsOf(command.results, signal) };
  const { variables, resume } = command;
  const file = command.target ?? (await drafted(options));
  if (isTargetModule(file)) throw new UsageError('sweep needs a target file, not a module');
  const { lines, ...swept } = await sweep(composeTarget(await readDescription(file), STABLE_MS), {
    ...options,
    resume: resume !== undefined && existsSync(resume) ? realpathSync(resume) : resume,
    frame: Object.keys(variables).length === 0 ? {} : { variables },
  });
  print(['', ...lines, `verdict: ${swept.verdict.toUpperCase()}`].join('\n'));
  addToJson(swept);
  return EXIT_CODES[swept.verdict];
}

/** Writes a target for the compose files. @returns its file */
async function drafted(
  options: (ExploreCommand | SweepCommand) & Pick<RunOptions, 'signal' | 'progress'>,
): Promise<string> {
  const { command, compose, out, progress } = options;
  const file = path.join(out, 'target.yml');
  if (existsSync(file))
    throw new UsageError(`${file} exists; ${command} it with --target, or choose another --out`);
  progress(`wrote ${(await scaffold(compose, out, options)).join(' and ')}`);
  return file;
}

async function performReplay(command: ReplayCommand, signal: AbortSignal): Promise<number> {
  const directory = findRun(command.run, command.results);
  const target = await targetOfRun(command, readResults(directory));
  const options = { ...optionsOf(command.results, signal), ...recordedIn(directory), target };
  return told(await runAndReport(options));
}

async function performShrink(command: ShrinkCommand, signal: AbortSignal): Promise<number> {
  const directory = findRun(command.run, command.results);
  const results = readResults(directory);
  const { verdict } = results;
  const failed = failedIn(results);
  if (verdict !== 'fail' || failed.length === 0)
    throw new UsageError(`only a failed run can be shrunk; the verdict of this one is ${verdict}`);
  const target = await targetOfRun(command, results);
  const resultsIn = path.join(path.resolve(command.results), `shrink-${newRunId()}`);
  const options = {
    ...optionsOf(command.results, signal),
    ...recordedIn(directory),
    target,
    resultsIn,
  };
  const shrunk = await shrinkRun({ ...options, failed, runsMax: command.runs }, runAndReport);
  print(
    `reduced ${scheduleOf(options).steps.length} steps to ${shrunk.steps.length}, in ${shrunk.runs.length} runs`,
  );
  const errors = shrunk.runs.filter((run) => run.results.verdict === 'error');
  const exitCode = toldShrunk(shrunk.smallest !== null, errors);
  if (shrunk.smallest === null) return exitCode;
  for (const step of shrunk.steps) print(`  ${oneLine(JSON.stringify(step))}`);
  const smallest = oneLine(path.relative(process.cwd(), shrunk.smallest.directory));
  print(`${PROGRAM} replay ${smallest} --target ${command.target}`);
  return exitCode;
}

function list(target: Target): string {
  const markOf = (entry: GateEntry): string =>
    entry.quick ? 'quick' : target.gate.includes(entry) ? 'gate' : '';
  return entriesOf(target)
    .map(
      (entry) =>
        `${entry.scenario.name.padEnd(18)} ${markOf(entry).padEnd(6)} ${oneLine(entry.scenario.says)}`,
    )
    .join('\n');
}

/**
 * Reading a target runs its adapter module on this machine, and the run may come from a stranger's pack. So the user
 * must name the target.
 */
async function targetOfRun(
  { command, target: file }: ReplayCommand | ShrinkCommand,
  results: Results,
): Promise<Target> {
  const target = file === undefined ? null : await targetOf({ command, target: file });
  if (target?.name === results.target) return target;

  const name = oneLine(results.target);
  throw new UsageError(
    `${command} needs --target FILE for the target ${name}. A target runs code, so name one that you trust`,
  );
}

function optionsOf(
  results: string,
  signal: AbortSignal,
): Pick<RunOptions, 'resultsIn' | 'signal' | 'progress'> {
  const startedAt = performance.now();
  return {
    resultsIn: path.resolve(results),
    signal,
    progress: (line) =>
      print(`${((performance.now() - startedAt) / 1000).toFixed(1).padStart(6)} s  ${oneLine(line)}`),
  };
}

function print(line: string): void {
  console.log(line);
}
