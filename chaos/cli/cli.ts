/**
 * Defines the commands and options of the lab's command line, and parses the arguments with Commander. The result is
 * either a `Command` object, which ./commands.ts performs, or a UsageError with a one-sentence explanation.
 *
 * The help texts use some terms of the lab. A target is the system under test, and a scenario describes the faults to
 * inject and the claims to check. The gate is the set of scenarios that every change must pass. A sweep records a run,
 * and then tries a fault at each point of it, such as each message or disk flush. A pack is a signed archive of
 * results.
 */
import { CommanderError, InvalidArgumentError, Option, Command as Program } from 'commander';
import { parseDurationMs } from '../core/util/duration.ts';
import manifest from '../package.json' with { type: 'json' };
import { UsageError } from '../core/util/usage-error.ts';
import { createWholeNumberOption } from '../core/util/whole-number.ts';
import type { Command, CommonRunOptions, SweepCommand } from './command-options.ts';
import { FaultGenerator } from '../core/random/generator.ts';
import { POINT_KINDS } from '../core/variants.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import type { GateFlags } from '../core/run/gate.ts';
import type { GateScope } from '../core/run/results.ts';
import type { LabBackend } from '../core/cluster.ts';
import { LAB_COMMAND } from '../core/util/program.ts';
import { SIGNING_KEY_FILE } from '../pack/key.ts';

/** The names of the faults from which `explore` picks if the target does not add its own faults. */
export const BUILT_IN_FAULT_VARIANTS = new FaultGenerator(BUILT_IN_FAULTS, { purpose: 'explore' })
  .variantNames;

/** Where `explore`, `sweep` and `new` write their files, unless the user passes `--out`. */
const DEFAULT_OUTPUT_DIRECTORY = 'resilience';
const DEFAULT_EXPLORE_BUDGET_MS = 300_000;

const MAX_DURATION_OPTION_MS = 24 * 3_600_000;

/** Matches any option except those for the help and the version: -h, --help, -V and --version. */
const COMMAND_OPTION_PATTERN = /^-(?!(h|-help|V|-version)$)/;

/** All options of all commands. Each key is the name under which Commander reports the option's value. */
const OPTIONS = {
  cluster: new Option(
    '--cluster <backend>',
    'where the nodes run, if the target offers a choice (default: containers; processes without Docker)',
  ).choices(['containers', 'processes', 'simulated']),
  target: new Option(
    '--target <file>',
    'the system under test: a target file, or a module that exports a Target',
  ),
  nodes: createWholeNumberOption('--nodes <n>', 'number of nodes (default: set by the target)', 1, 20),
  rounds: createWholeNumberOption('--rounds <n>', 'how many times the fault is injected', 1, 100).default(1),
  duration: new Option(
    '--duration <time>',
    'the time limit of sweep (default: none) or explore (5m), or how long a random scenario injects faults (60s)',
  ).argParser(parseDurationOption),
  seed: createWholeNumberOption(
    '--seed <n>',
    'seed that determines which nodes get faults, and when (default: random)',
    0,
    0xffff_ffff,
  ),
  results: new Option('--results <directory>', 'directory for the results and reports of runs').default(
    'chaos-results',
  ),
  json: new Option(
    '--json',
    'print the result as one JSON document on stdout, and all other output on stderr',
  ),
  strictTiming: new Option(
    '--strict-timing',
    'enforce the time limits (such as for recovery) on real nodes, over many rounds',
  ),
  full: new Option(
    '--full',
    "run the default target's whole gate, not only its quick scenarios; --target and --shard imply it",
  ),
  verbose: new Option('--verbose', 'also print every step, as in steps.log, and the tables of the report'),
  shard: new Option(
    '--shard <index/count>',
    'run only this part of the gate or the sweep, such as 2/3, to split the work among CI jobs',
  ).argParser(parseShard),
  failFast: new Option('--fail-fast', 'stop at the first scenario or finding that prevents a pass'),
  allowSkip: new Option(
    '--allow-skip <scenarios...>',
    'when CI is set, the gate passes only if all unsupported scenarios are named here',
  ),
  runs: createWholeNumberOption('--runs <n>', 'maximum number of runs', 1, 200).default(20),
  repeats: createWholeNumberOption(
    '--repeats <n>',
    'how many times a minimized failure is run again, to check that it reproduces',
    1,
    50,
  ).default(5),
  faults: new Option(
    '--faults <kinds...>',
    `inject only these faults: any of ${BUILT_IN_FAULT_VARIANTS.join(', ')}, or those of a plug-in (default: all)`,
  ),
  var: new Option(
    '--var <name=value...>',
    'values for the variables of the target (explore, sweep) or of the scenario (run)',
  ),
  module: new Option(
    '--module <file>',
    'the workload: a module that exports `workloads`, like the `module` of a target file',
  ),
  command: new Option(
    '--command <line>',
    'the workload: a command such as "npm test", which is run repeatedly',
  ).conflicts('module'),
  assertion: new Option(
    '--assertion <regex>',
    'with --command: a failure whose output matches is a bug',
  ).argParser(parsePattern),
  expectedError: new Option(
    '--expected-error <regex>',
    'with --command: a failure whose output matches may happen during a fault',
  ).argParser(parsePattern),
  junit: new Option(
    '--junit <path>',
    'with --command: the JUnit XML file that the command writes, or a directory of such files',
  ),
  only: new Option(
    '--only <points...>',
    'inject faults only at these kinds of points (default: all)',
  ).choices(POINT_KINDS),
  link: new Option(
    '--link <links...>',
    'inject faults only on these links, such as "api -> db" or "* -> db"',
  ),
  service: new Option('--service <names...>', 'inject faults only into these services and their links'),
  jobs: createWholeNumberOption(
    '--jobs <n>',
    'how many copies of the system run at once (default: as many as this machine can carry; 1 for a command)',
    1,
    16,
  ),
  acceptUnreached: new Option(
    '--accept-unreached <points...>',
    'let the sweep pass although it could not reach the fault points with these names',
  ),
  baseline: new Option(
    '--baseline <file>',
    'a file that lists accepted findings and unreached points; only new ones keep the sweep from passing',
  ),
  allowPartial: new Option(
    '--allow-partial',
    'with --duration: pass if the trials that fit into the time find nothing new; the seed selects those trials',
  ),
  changed: new Option(
    '--changed',
    'test new and changed fault points first, then what has waited longest; with --duration, the rest may be left out',
  ),
  memory: new Option(
    '--memory <file>',
    'the file that remembers which fault points have passed (default for sweep: TARGET.passed.json in --out)',
  ),
  resume: new Option(
    '--resume <directory>',
    'continue the sweep whose results are in this directory, such as chaos-results/latest',
  ),
  key: new Option('--key <file>', 'Ed25519 private key that signs the pack; created on first use').default(
    SIGNING_KEY_FILE,
  ),
  out: new Option(
    '--out <path>',
    'output path (default: <run>.evidence.tar.gz for pack, the directory resilience for other commands)',
  ),
  profile: new Option(
    '--profile <name>',
    'Compose profile to enable, as for docker compose; may be repeated',
  ).argParser(collectValues),
  envFile: new Option(
    '--env-file <file>',
    'environment file, as for docker compose; may be repeated',
  ).argParser(collectValues),
  start: new Option('--no-start', 'do not start the project; infer the target from the compose files alone'),
  startLimit: new Option(
    '--start-limit <time>',
    'how long the services may take to start, up to 2h',
  ).argParser(parseDurationOption),
  trust: new Option(
    '--trust <fingerprint>',
    'refuse the pack unless the key with this fingerprint has signed it',
  ).argParser(parseFingerprint),
  workload: new Option(
    '--workload <name>',
    'the workload to export: registers, a single register (such as register-a), set or bank',
  ).default('registers'),
  wholeGate: new Option(
    '--whole-gate',
    'exit with code 2 unless the pack contains every scenario and fault of the gate',
  ),
  includePrivate: new Option(
    '--include-private',
    "pack the local files, whose logs and responses may contain secrets and customers' data",
  ),
  force: new Option('--force', 'also remove the resources of runs that are still in progress'),
};

/**
 * The parsed values of the options. See `OPTIONS` for their meanings. A command gets only the options that it lists.
 */
interface OptionValues {
  // These options have default values.
  readonly results: string;
  readonly key: string;
  readonly workload: string;
  readonly rounds: number;
  readonly runs: number;
  readonly repeats: number;

  // These options take a value, and are absent unless the user passes them.
  readonly target?: string;
  /** The value of `--default-target`, which is an option of the whole program and so is not in `OPTIONS`. */
  readonly defaultTarget?: string;
  readonly cluster?: LabBackend;
  readonly nodes?: number;
  readonly seed?: number;
  /** The duration in milliseconds. */
  readonly duration?: number;
  /** The time limit in milliseconds. */
  readonly startLimit?: number;
  readonly faults?: string[];
  readonly only?: SweepCommand['only'];
  readonly link?: string[];
  readonly service?: string[];
  readonly jobs?: number;
  readonly acceptUnreached?: string[];
  readonly memory?: string;
  readonly var?: string[];
  readonly allowSkip?: string[];
  readonly shard?: GateFlags['shard'];
  readonly profile?: string[];
  readonly envFile?: string[];
  readonly out?: string;
  readonly trust?: string;
  readonly module?: string;
  readonly command?: string;
  readonly assertion?: string;
  readonly expectedError?: string;
  readonly junit?: string;
  readonly resume?: string;
  readonly baseline?: string;

  // These options are flags.
  /** False if the user passes `--no-start`. */
  readonly start?: boolean;
  readonly json?: true;
  readonly strictTiming?: true;
  readonly full?: true;
  readonly verbose?: true;
  readonly failFast?: true;
  readonly allowPartial?: true;
  readonly changed?: true;
  readonly wholeGate?: true;
  readonly includePrivate?: true;
  readonly force?: true;
}

/**
 * Checks the options and the positional arguments of one command, and converts them to a `Command` object.
 *
 * @param seed The value of `--seed`, or a random seed if the user has not passed that option.
 * @throws UsageError if the options and arguments do not fit together
 */
type CommandFactory = (values: OptionValues, args: readonly string[], seed: number) => Command;

interface CommandDefinition {
  readonly description: string;
  readonly options?: readonly (keyof typeof OPTIONS)[];
  readonly createCommand: CommandFactory;
}

/** The options that the commands `gate` and `run` share. */
const RUN_OPTION_NAMES = ['cluster', 'target', 'nodes', 'seed', 'results', 'json', 'strictTiming'] as const;

/** All commands. Each key is the command's name followed by its arguments, in Commander's syntax. */
const COMMANDS: Readonly<Record<string, CommandDefinition>> = {
  gate: {
    description:
      "run a target's resilience gate: the scenarios that every change must pass (default command)",
    options: [...RUN_OPTION_NAMES, 'full', 'verbose', 'shard', 'jobs', 'failFast', 'allowSkip'],
    createCommand: createGateCommand,
  },
  'run [scenario]': {
    description: 'run one scenario, by its name or file',
    options: [...RUN_OPTION_NAMES, 'rounds', 'duration', 'var'],
    createCommand: createRunCommand,
  },
  list: {
    description:
      'list all scenarios; the quick gate runs those marked quick, and the whole gate adds those marked gate',
    options: ['target'],
    createCommand: (values) => ({ command: 'list', target: chooseTarget(values) }),
  },
  'explore [compose-files...]': {
    description:
      'search for faults that violate a claim; minimize a failure, and write it as a scenario and a test',
    options: [
      'target',
      'duration',
      'faults',
      'var',
      'repeats',
      'out',
      'cluster',
      'nodes',
      'seed',
      'results',
      'json',
    ],
    createCommand: createExploreCommand,
  },
  'sweep [compose-files...]': {
    description:
      'record every message, disk flush and service of a fault-free run, inject a fault at each, and write a ' +
      'test for each failure',
    options: [
      'target',
      'module',
      'command',
      'assertion',
      'expectedError',
      'junit',
      'only',
      'link',
      'service',
      'acceptUnreached',
      'baseline',
      'jobs',
      'duration',
      'allowPartial',
      'changed',
      'memory',
      'shard',
      'resume',
      'failFast',
      'repeats',
      'var',
      'out',
      'nodes',
      'seed',
      'results',
      'json',
    ],
    createCommand: createSweepCommand,
  },
  'merge <directories...>': {
    description: 'combine the shards of a gate or a sweep into one report and one verdict',
    options: ['target', 'cluster', 'memory', 'results'],
    createCommand: (values, directories) => ({
      command: 'merge',
      directories,
      target: chooseTarget(values),
      backend: values.cluster ?? 'containers',
      results: values.results,
      memory: values.memory,
    }),
  },
  'replay <run>': {
    description: 'repeat a run: same scenario, backend, nodes and seed',
    options: ['target', 'results', 'json'],
    createCommand: (values, [run = '']) => ({
      command: 'replay',
      run,
      target: chooseTarget(values),
      results: values.results,
    }),
  },
  'shrink <run>': {
    description: 'find the fewest and shortest faults with which a failed run still fails',
    options: ['target', 'results', 'runs'],
    createCommand: (values, [run = '']) => ({
      command: 'shrink',
      run,
      target: chooseTarget(values),
      results: values.results,
      maxRuns: values.runs,
    }),
  },
  'export <run>': {
    description: "print the history of a target's run in Jepsen's format, for other checkers",
    options: ['workload', 'results'],
    createCommand: (values, [run = '']) => ({
      command: 'export',
      run,
      workload: values.workload,
      results: values.results,
    }),
  },
  'new [compose-files...]': {
    description: 'start a copy of your compose project once, and write a target and a first scenario for it',
    options: ['out', 'profile', 'envFile', 'start', 'startLimit'],
    createCommand: (values, composeFiles) => ({
      command: 'new',
      compose: composeFiles,
      out: values.out ?? DEFAULT_OUTPUT_DIRECTORY,
      profiles: values.profile,
      envFiles: values.envFile,
      start: values.start,
      startLimitMs: values.startLimit,
    }),
  },
  'target <check|schema> [file]': {
    description:
      'validate a target without starting anything; `target schema [scenario]` prints a JSON Schema',
    options: ['json'],
    createCommand: createTargetCommand,
  },
  'pack <run>': {
    description: 'pack the evidence of a run or a gate into one signed archive',
    options: ['results', 'key', 'out', 'includePrivate'],
    createCommand: (values, [run = '']) => ({
      command: 'pack',
      run,
      results: values.results,
      key: values.key,
      out: values.out ?? null,
      includesPrivate: values.includePrivate ?? false,
    }),
  },
  'verify <pack>': {
    description:
      'verify a pack offline: check its signature and hashes, then run every checker again on its history',
    options: ['trust', 'wholeGate', 'target'],
    createCommand: (values, [pack = '']) => ({
      command: 'verify',
      pack,
      trust: values.trust ?? null,
      target: chooseTarget(values),
      needsSameTarget: values.target !== undefined,
      needsWholeGate: values.wholeGate ?? false,
    }),
  },
  doctor: {
    description:
      'check this machine: start a small compose service, try each kind of fault on it, and suggest fixes',
    options: ['json'],
    createCommand: (values) => ({ command: 'doctor', target: chooseTarget(values) }),
  },
  clean: {
    description: 'remove the containers, processes and other resources that killed runs left behind',
    options: ['force'],
    createCommand: (values) => ({ command: 'clean', force: values.force ?? false }),
  },
};

/** The text at the end of every help page. */
export const EXIT_CODES_HELP = `
Exit codes: 0 pass, 1 fail, 2 inconclusive (a fault could not be verified, or a check had too little data)
            or unsupported, 3 lab error or invalid usage, 130 interrupted`;

/**
 * Parses the command-line arguments. If they request the help or the version, the result is the command `help` with the
 * text to print.
 *
 * @param generateSeed Called if the user has not passed `--seed`.
 * @throws UsageError if the arguments are invalid
 */
export function parseCommand(args: readonly string[], generateSeed: () => number): Command {
  // The program's two callbacks set these variables while `program.parse` runs.
  let helpText = '';
  let parsedCommand: Command | null = null;
  const program = createLabProgram(
    (text) => {
      helpText += text;
    },
    (createCommand, values, positionalArguments) => {
      const seed = values.seed ?? generateSeed();
      parsedCommand = createCommand(values, positionalArguments, seed);
    },
  );

  try {
    if (args.length === 0) program.help();
    program.parse(insertDefaultCommand(args), { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;

    // Commander also throws after it has written the help or the version, but with the exit code 0.
    if (error.exitCode !== 0) throw toUsageError(error);
  }

  return parsedCommand ?? { command: 'help', text: helpText };
}

/**
 * Creates the Commander program with all commands and their options. The reference page is also generated from it.
 *
 * @param writeOut Gets the text of the help or the version, which the program does not print itself.
 * @param onCommand Called when the program has recognised a command.
 */
export function createLabProgram(
  writeOut: (text: string) => void = () => undefined,
  onCommand?: (createCommand: CommandFactory, values: OptionValues, args: readonly string[]) => void,
): Program {
  const program = new Program(LAB_COMMAND)
    .version(manifest.version)
    .option(
      '--default-target <file>',
      'for scripts: the target to use if the command has no --target; must be the first option',
    )
    .addHelpText('afterAll', EXIT_CODES_HELP)
    .configureOutput({ writeOut, writeErr: () => undefined })
    .exitOverride();

  for (const [usage, definition] of Object.entries(COMMANDS)) {
    const subcommand = program.command(usage).description(definition.description);
    for (const optionName of definition.options ?? []) subcommand.addOption(OPTIONS[optionName]);

    subcommand.action(() => {
      const values = subcommand.optsWithGlobals<OptionValues>();
      onCommand?.(definition.createCommand, values, subcommand.args);
    });
  }

  return program;
}

/**
 * Inserts the command `gate` if the arguments name no command. Commander's own support for a default command is not
 * used, because it would treat a mistyped command as an argument of `gate`.
 */
function insertDefaultCommand(args: readonly string[]): readonly string[] {
  // The command comes first, or after `--default-target <file>`.
  const commandIndex = args[0] === '--default-target' ? 2 : 0;
  const wordAtCommandIndex = args[commandIndex];

  const isCommandMissing =
    wordAtCommandIndex === undefined || COMMAND_OPTION_PATTERN.test(wordAtCommandIndex);
  return isCommandMissing ? args.toSpliced(commandIndex, 0, 'gate') : args;
}

function toUsageError(error: CommanderError): UsageError {
  // Commander fails with this code if it has no command to run or to describe, and shows the general help instead.
  if (error.code === 'commander.help')
    return new UsageError('unknown command; use --help to list the commands');

  const oneLineMessage = error.message.replace(/^error: /, '').replaceAll('\n', ' ');
  return new UsageError(oneLineMessage);
}

function createGateCommand(values: OptionValues, _args: readonly string[], seed: number): Command {
  return {
    command: 'gate',
    ...createCommonOptions(values, seed),
    scope: chooseGateScope(values),
    failFast: values.failFast,
    allowSkip: values.allowSkip,
    shard: values.shard,
    jobs: values.jobs,
    verbose: values.verbose,
  };
}

function createRunCommand(values: OptionValues, args: readonly string[], seed: number): Command {
  // With an explicit --target, the scenario is optional. The lab then runs the first scenario of that target's gate.
  const scenario = args[0] ?? null;
  const usesDefaultTarget = values.target === undefined && values.defaultTarget !== undefined;
  if (scenario === null && usesDefaultTarget)
    throw new UsageError(`run needs a scenario name or file; \`${LAB_COMMAND} list\` shows the names`);

  return {
    command: 'run',
    ...createCommonOptions(values, seed),
    scenario,
    rounds: values.rounds,
    durationMs: values.duration ?? null,
    variables: values.var === undefined ? undefined : parseVariables(values.var),
  };
}

function createExploreCommand(values: OptionValues, composeFiles: readonly string[], seed: number): Command {
  const hasComposeFiles = composeFiles.length > 0;
  const hasTargetOrCluster = values.target !== undefined || values.cluster !== undefined;
  if (hasComposeFiles && hasTargetOrCluster)
    throw new UsageError(
      'compose files cannot be combined with --target or --cluster; leave out the files or those options',
    );

  return {
    command: 'explore',
    ...createCommonOptions(values, seed),
    // With Compose files, the lab generates a target from them, so the default target does not apply.
    target: hasComposeFiles ? undefined : chooseTarget(values),
    compose: composeFiles,
    budgetMs: values.duration ?? DEFAULT_EXPLORE_BUDGET_MS,
    kinds: values.faults,
    variables: parseVariables(values.var ?? []),
    repeats: values.repeats,
    outputDirectory: values.out ?? DEFAULT_OUTPUT_DIRECTORY,
  };
}

function createSweepCommand(values: OptionValues, composeFiles: readonly string[], seed: number): Command {
  const workload = chooseSweepWorkload(values);
  const hasWorkload = workload !== undefined;
  const hasTarget = values.target !== undefined;
  if (!hasTarget && !hasWorkload) throw new UsageError('sweep needs --target, --module or --command');
  if (hasTarget && (hasWorkload || composeFiles.length > 0))
    throw new UsageError(
      '--target cannot be combined with compose files, --module or --command; set `compose`, and `module` or ' +
        '`command`, in the target file instead',
    );

  return {
    command: 'sweep',
    ...createCommonOptions(values, seed),
    // A sweep never uses the default target.
    target: values.target,
    only: values.only,
    links: values.link,
    services: values.service,
    jobs: values.jobs,
    acceptUnreached: values.acceptUnreached,
    baseline: values.baseline,
    allowPartial: values.allowPartial,
    changed: values.changed,
    memory: values.memory,
    duration: values.duration,
    shard: values.shard,
    resume: values.resume,
    failFast: values.failFast,
    repeats: values.repeats,
    outputDirectory: values.out ?? DEFAULT_OUTPUT_DIRECTORY,
    compose: composeFiles,
    workload,
    variables: parseVariables(values.var ?? []),
  };
}

/** Handles the three forms `target check <file>`, `target schema` and `target schema scenario`. */
function createTargetCommand(values: OptionValues, args: readonly string[]): Command {
  const [subcommand, argument] = args;

  if (subcommand === 'check' && argument !== undefined) return { command: 'target-check', target: argument };

  if (subcommand === 'schema') {
    if (values.json) throw new UsageError('`target schema` always prints JSON; leave out --json');
    if (argument === undefined || argument === 'scenario')
      return { command: 'target-schema', fileKind: argument ?? 'target' };
  }

  throw new UsageError(
    'invalid arguments; use `target check <file>`, `target schema` or `target schema scenario`',
  );
}

/** Collects the options that all commands that start a cluster have in common. */
function createCommonOptions(values: OptionValues, seed: number): CommonRunOptions {
  let options: CommonRunOptions = {
    target: chooseTarget(values),
    backend: values.cluster ?? 'containers',
    nodes: values.nodes ?? null,
    seed,
    results: values.results,
  };

  if (values.seed !== undefined) options = { ...options, isSeedGiven: true };
  if (values.strictTiming) options = { ...options, strictTiming: true };
  return options;
}

function chooseTarget({ target, defaultTarget }: OptionValues): string | undefined {
  return target ?? defaultTarget;
}

/**
 * Decides between the quick gate and the full gate. Only the default target has a quick gate. Shards always divide the
 * full gate, so that all shards together leave no scenario out.
 */
function chooseGateScope({ full, target, shard }: OptionValues): GateScope {
  const needsFullGate = full === true || target !== undefined || shard !== undefined;
  return needsFullGate ? 'full' : 'quick';
}

/** Returns the workload from `--module` or `--command`, or undefined if the user has passed neither option. */
function chooseSweepWorkload(values: OptionValues): SweepCommand['workload'] {
  const { module, command, assertion, expectedError, junit } = values;
  if (command !== undefined) return { command, assertion, 'expected-error': expectedError, junit };

  if ((assertion ?? expectedError ?? junit) !== undefined)
    throw new UsageError(
      '--assertion, --expected-error and --junit need --command; with --target, set `assertion`, ' +
        '`expected-error` and `junit` in the target file instead',
    );
  return module === undefined ? undefined : { module };
}

/** Checks that the text is a regular expression, and returns the text. */
function parsePattern(text: string): string {
  try {
    RegExp(text);
    return text;
  } catch (error) {
    throw new InvalidArgumentError(`${(error as Error).message}.`);
  }
}

/** Parses the `name=value` arguments of `--var`. */
function parseVariables(assignments: readonly string[]): Record<string, string> {
  return Object.fromEntries(assignments.map(parseAssignment));
}

function parseAssignment(text: string): readonly [name: string, value: string] {
  const match = /^([^=]+)=(.*)$/s.exec(text);
  if (match === null) throw new UsageError(`--var must have the form name=value, not ${text}`);

  const [, name = '', value = ''] = match;
  return [name, value];
}

/** Collects the values of an option that may be repeated. */
function collectValues(value: string, previousValues: readonly string[] = []): readonly string[] {
  return [...previousValues, value];
}

/** Parses a shard such as `2/3`. */
function parseShard(text: string): GateFlags['shard'] {
  if (/^\d{1,3}\/\d{1,3}$/.test(text)) {
    const [index = 0, count = 0] = text.split('/').map(Number);
    if (index >= 1 && index <= count) return { index, count };
  }
  throw new InvalidArgumentError(
    'It must have the form index/count, such as 2/3 for the second of three parts.',
  );
}

/** Parses a whole number with a unit, such as `90s`, `20m` or `2h`, and returns it in milliseconds. */
function parseDurationOption(text: string): number {
  const durationMs = parseDurationMs(text, ['s', 'm', 'h']);
  if (!text.includes('.') && durationMs > 0 && durationMs <= MAX_DURATION_OPTION_MS) return durationMs;
  throw new InvalidArgumentError('It must be a duration such as 90s, 20m or 2h, up to 24h.');
}

/** Parses a key's fingerprint. Upper case, colons and spaces are accepted, because `openssl` and people use them. */
function parseFingerprint(text: string, previousValue: string | undefined): string {
  if (previousValue !== undefined) throw new InvalidArgumentError('The option may be given only once.');

  const fingerprint = text.toLowerCase().replaceAll(/[:\s]/g, '');
  if (/^[0-9a-f]{64}$/.test(fingerprint)) return fingerprint;
  throw new InvalidArgumentError('It must have 64 hexadecimal digits.');
}
