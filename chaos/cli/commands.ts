/** Performs each command and returns its exit code. */
import path from 'node:path';
import { UsageError } from '../core/util/usage-error.ts';
import type { Command, GateCommand, ReplayCommand, RunCommand, ShrinkCommand } from './command-options.ts';
import { explore } from '../explore/command.ts';
import { diagnose } from './machine-check.ts';
import { clean } from './clean.ts';
import { performPack, performVerify } from '../pack/commands.ts';
import { isOfTarget } from '../core/run/results.ts';
import type { Results } from '../core/run/results.ts';
import { oneLine, told, toldShrunk } from '../report/text.ts';
import { runOf } from '../core/run/gate.ts';
import type { GateOptions } from '../core/run/gate.ts';
import { recordedIn } from '../core/run/replay.ts';
import type { Target } from '../core/target.ts';
import { checkersOf } from '../core/run/judgement.ts';
import { findRun, newRunId, readResults } from '../core/run/run-directory.ts';
import { scheduleOf } from '../core/run/run.ts';
import { runAndReport, runGateAndReport } from '../report/write.ts';
import type { RunOptions } from '../core/run/run.ts';
import { failedIn, shrinkRun } from '../core/run/shrink.ts';
import { addToJson } from '../core/util/json-output.ts';
import { IS_PACKAGED, PROGRAM } from '../core/util/program.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { GATE, readOwnScenario, SCENARIOS } from '../lattice/scenarios/index.ts';
import { budgets, STRICT_SAMPLES } from '../lattice/checkers/budgets.ts';
import { LATTICE } from '../lattice/target.ts';
import { rollingUpgrade } from '../lattice/scenarios/rolling-upgrade.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import * as targets from '../compose/commands.ts';
import { readTarget } from '../compose/open.ts';

/** Without a target, these start the lattice's node, which the package lacks. */
const NEED_A_TARGET: readonly Command['command'][] = ['gate', 'run', 'replay', 'shrink'];

/** @returns the exit code */
export async function perform(command: Command, signal: AbortSignal): Promise<number> {
  if (IS_PACKAGED && NEED_A_TARGET.includes(command.command) && !('target' in command && command.target))
    throw new UsageError(`${command.command} needs --target FILE; \`${PROGRAM} new\` writes one`);
  switch (command.command) {
    case 'gate':
      return performGate(command, signal);
    case 'run':
      return performRun(command, signal);
    case 'target-check':
      return targets.checkTarget(command.target);
    case 'target-schema':
      return targets.printSchema(command.of);
    case 'new':
      return targets.performNew(command.compose, command.out, { ...command, ...optionsOf('', signal) });
    case 'explore': {
      const { exitCode, explored } = await explore({ ...command, ...optionsOf(command.results, signal) });
      addToJson(explored);
      return exitCode;
    }
    case 'replay':
      return performReplay(command, signal);
    case 'shrink':
      return performShrink(command, signal);
    case 'export':
      return targets.performExport(findRun(command.run, command.results), command.workload);
    case 'pack':
      return performPack(command);
    case 'verify':
      return performVerify(command);
    case 'list':
      print(list());
      return 0;
    case 'doctor':
      return diagnose(print, signal);
    case 'clean':
      return clean({ force: command.force }, print);
    case 'help':
      process.stdout.write(command.text);
      return 0;
  }
}

async function performGate(command: GateCommand, signal: AbortSignal): Promise<number> {
  const target = command.target === undefined ? LATTICE : await readTarget(command.target);
  if (target.gate.length === 0)
    throw new UsageError(`${command.target} has no gate; use run with an experiment`);
  const { results, directory } = await runGateAndReport(gateOptionsOf(command, target, signal));
  addToJson({ ...results, directory });
  return EXIT_CODES[results.verdict];
}

async function performRun(command: RunCommand, signal: AbortSignal): Promise<number> {
  const target = command.target === undefined ? null : await readTarget(command.target);
  const entry =
    target === null ? { scenario: scenarioOf(command) } : targets.entryOf(target, command.scenario);
  const { name } = entry.scenario;
  if (command.durationMs !== null && name !== 'random' && name !== 'ledger-random')
    throw new UsageError(
      `only random and ledger-random take --duration; use --rounds to make ${name} longer`,
    );
  const planned = runOf(entry, gateOptionsOf(command, target ?? LATTICE, signal));
  const options = {
    ...planned,
    ...optionsOf(command.results, signal),
    rounds: Math.max(command.rounds, planned.rounds),
    durationMs: command.durationMs,
  };
  return told(await runAndReport(options));
}

function gateOptionsOf(command: GateCommand | RunCommand, target: Target, signal: AbortSignal): GateOptions {
  const resultsIn = path.resolve(command.results);
  return { ...command, target, signal, resultsIn, roundsOf: (scenario) => roundsOf(scenario, command) };
}

/** Strict timing needs many samples, and a round gives at least one of each time. The simulator is always exact. */
function roundsOf(scenario: Scenario, { strictTiming, backend }: GateCommand | RunCommand): number {
  const hasBudgets = checkersOf(LATTICE, scenario).includes(budgets);
  return strictTiming === true && backend !== 'simulated' && hasBudgets ? STRICT_SAMPLES : 1;
}

function scenarioOf({ scenario: given, from, rounds }: RunCommand): Scenario {
  const scenario = given ?? '';
  const isUpgrade = scenario === 'rolling-upgrade';
  if (from !== undefined) {
    if (!isUpgrade) throw new UsageError('only rolling-upgrade takes --from');
    if (rounds > 1) throw new UsageError('a cluster can be upgraded only once; leave out --rounds');
    return rollingUpgrade(from);
  }
  if (isUpgrade) print('Without --from IMAGE there is no other version, so this is a rolling-restart.');
  if (!SCENARIOS.has(scenario) && !/\.(ya?ml|json)$/.test(scenario))
    throw new UsageError(`unknown scenario ${scenario}; scenarios are ${[...SCENARIOS.keys()].join(', ')}`);
  return SCENARIOS.get(isUpgrade ? 'rolling-restart' : scenario) ?? readOwnScenario(scenario);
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
    `reduced ${scheduleOf(options).steps.length} steps to ${shrunk.schedule.steps.length}, in ${shrunk.runs} runs`,
  );
  const exitCode = toldShrunk(shrunk.smallest !== null, shrunk.errors);
  if (shrunk.smallest === null) return exitCode;
  for (const step of shrunk.schedule.steps) print(`  ${oneLine(JSON.stringify(step))}`);
  const smallest = oneLine(path.relative(process.cwd(), shrunk.smallest.directory));
  print(`${PROGRAM} replay ${smallest}${command.target === null ? '' : ` --target ${command.target}`}`);
  return exitCode;
}

function list(): string {
  const gate = new Map(GATE.map(({ scenario, quick }) => [scenario.name, quick ? 'quick' : 'gate']));
  return [...SCENARIOS.values()]
    .map(({ name, says }) => `${name.padEnd(18)} ${(gate.get(name) ?? '').padEnd(6)} ${says}`)
    .join('\n');
}

/**
 * Reading a target runs its adapter module on this machine, and the run may come from a stranger's pack. So the user
 * must name the target.
 */
async function targetOfRun(
  { command, target }: ReplayCommand | ShrinkCommand,
  results: Results,
): Promise<Target> {
  if (isOfTarget(results) === (target !== null)) return target === null ? LATTICE : readTarget(target);
  throw new UsageError(
    target === null
      ? `${command} of an experiment needs --target FILE. A target runs code, so name one that you trust`
      : `${command} of a scenario has no option --target`,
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
