/** The command line of the lab: text in, a command or one clear sentence out. Commander parses it. */
import { CommanderError, InvalidArgumentError, Option, Command as Program } from 'commander';
import manifest from '../package.json' with { type: 'json' };
import { UsageError } from '../core/util/usage-error.ts';
import { whole } from '../core/util/whole-number.ts';
import type { Command, Choices, SweepCommand } from './command-options.ts';
import { FaultGenerator } from '../core/search/generator.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import type { GateChoices } from '../core/run/gate.ts';
import type { GateScope } from '../core/run/results.ts';
import type { LabBackend } from '../core/cluster.ts';
import { PROGRAM } from '../core/util/program.ts';
import { SIGNING_KEY_FILE } from '../pack/key.ts';

/** What `explore` draws for a target without faults of its own. */
export const BUILT_IN_VARIANTS = new FaultGenerator(BUILT_IN_FAULTS, { purpose: 'explore' }).variantNames;

const OPTIONS = {
  cluster: new Option(
    '--cluster <backend>',
    'where the nodes run, if the target offers a choice (default: containers; processes without Docker)',
  ).choices(['containers', 'processes', 'simulated']),
  target: new Option(
    '--target <file>',
    'the system to break: a target file, or a module that exports a Target',
  ),
  nodes: whole('--nodes <n>', "number of nodes; default: the target's", 1, 20),
  rounds: whole('--rounds <n>', 'how often the fault is injected', 1, 100).default(1),
  duration: new Option(
    '--duration <time>',
    'how long a random scenario injects faults (default: 60s), explore searches (5m), or sweep goes on (no limit)',
  ).argParser(durationOf),
  seed: whole('--seed <n>', 'decides which nodes are hit, and when; default random', 0, 0xffff_ffff),
  results: new Option('--results <directory>', 'for reports').default('chaos-results'),
  json: new Option('--json', 'print the result as one JSON document, and all else to stderr'),
  strictTiming: new Option('--strict-timing', 'enforce the time budgets on real nodes, over many rounds'),
  full: new Option(
    '--full',
    "run the default target's whole gate, not only its quick scenarios; --target and --shard imply it",
  ),
  quick: new Option('--quick', 'removed; the gate responds with what to type instead').hideHelp(),
  verbose: new Option('--verbose', 'also print every step, as in steps.log, and the tables of the report'),
  shard: new Option(
    '--shard <index/count>',
    'only this part of the gate or the sweep, such as 2/3, for one of several CI jobs',
  ).argParser(shardOf),
  failFast: new Option('--fail-fast', 'stop at the first scenario or finding that prevents a pass'),
  allowSkip: new Option(
    '--allow-skip <scenarios...>',
    'when CI is set, the gate passes only if all unsupported scenarios are named here',
  ),
  runs: whole('--runs <n>', 'maximum number of runs', 1, 200).default(20),
  repeats: whole('--repeats <n>', 'how often a shrunk failure is played again', 1, 50).default(5),
  faults: new Option(
    '--faults <kinds...>',
    `only these faults; a plug-in may add to ${BUILT_IN_VARIANTS.join(', ')} (default: all)`,
  ),
  var: new Option(
    '--var <name=value...>',
    'values for the variables of the target (explore, sweep) or of the scenario (run)',
  ),
  module: new Option(
    '--module <file>',
    "the workload: a module that exports `workloads`, as a target's does",
  ),
  command: new Option(
    '--command <line>',
    'the workload: a command such as "npm test", run again and again',
  ).conflicts('module'),
  only: new Option('--only <points...>', 'only these points (default: all)').choices([
    'message',
    'syscall',
    'service',
  ]),
  resume: new Option('--resume <directory>', 'go on with that sweep, such as chaos-results/latest'),
  key: new Option('--key <file>', 'Ed25519 key that signs, created on first use').default(SIGNING_KEY_FILE),
  out: new Option('--out <path>', 'where to write (pack: <run>.evidence.tar.gz; others: resilience)'),
  profile: new Option('--profile <name>', 'as for docker compose; may be repeated').argParser(appended),
  envFile: new Option('--env-file <file>', 'as for docker compose; may be repeated').argParser(appended),
  start: new Option('--no-start', 'guess from the files alone'),
  startLimit: new Option(
    '--start-limit <time>',
    'how long the services may take to start, up to 10m',
  ).argParser(durationOf),
  trust: new Option('--trust <fingerprint>', 'refuse packs that this key has not signed').argParser(
    fingerprintOf,
  ),
  workload: new Option('--workload <name>', 'registers, one of them (register-a), set or bank').default(
    'registers',
  ),
  wholeGate: new Option('--whole-gate', 'exit with 2 unless the pack has every scenario of the gate'),
  force: new Option('--force', 'also remove resources of running runs'),
};

/** The values of the options, by the names in `OPTIONS`. */
type Given = Readonly<
  {
    results: string;
    key: string;
    workload: string;
    rounds: number;
    runs: number;
    repeats: number;
    faults?: string[];
    only?: SweepCommand['only'];
    var?: string[];
    cluster?: LabBackend;
    allowSkip?: string[];
    shard?: GateChoices['shard'];
    profile?: string[];
    envFile?: string[];
    start?: boolean;
    startLimit?: number;
  } & Partial<Record<'nodes' | 'duration' | 'seed', number>> &
    Partial<Record<'target' | 'defaultTarget' | 'out' | 'trust' | 'module' | 'command' | 'resume', string>> &
    Partial<
      Record<
        'json' | 'strictTiming' | 'full' | 'quick' | 'verbose' | 'failFast' | 'wholeGate' | 'force',
        true
      >
    >
>;

interface Definition {
  readonly says: string;
  readonly options?: readonly (keyof typeof OPTIONS)[];
  /** @param seed the given one, or a random one. @throws UsageError */
  readonly read: (given: Given, args: readonly string[], seed: number) => Command;
}

const OF_A_RUN = ['cluster', 'target', 'nodes', 'seed', 'results', 'json', 'strictTiming'] as const;

/** By name and arguments, in Commander's syntax. */
const COMMANDS: Readonly<Record<string, Definition>> = {
  gate: {
    says: "run a target's resilience gate (default command)",
    options: [...OF_A_RUN, 'full', 'quick', 'verbose', 'shard', 'failFast', 'allowSkip'],
    read: ({ failFast, allowSkip, shard, verbose, ...given }, _, seed) => ({
      command: 'gate',
      ...runOf(given, seed),
      scope: chooseScope({ ...given, shard }),
      failFast,
      allowSkip,
      shard,
      verbose,
    }),
  },
  'run [scenario]': {
    says: 'run one scenario, by its name or file',
    options: [...OF_A_RUN, 'rounds', 'duration', 'var'],
    read: (given, [scenario = null], seed) => ({
      command: 'run',
      ...runOf(given, seed),
      scenario:
        scenario ??
        (given.target === undefined && given.defaultTarget !== undefined
          ? refuse('run needs a scenario; `list` names them')
          : null),
      rounds: given.rounds,
      durationMs: given.duration ?? null,
      variables: given.var && Object.fromEntries(given.var.map(variableOf)),
    }),
  },
  list: {
    says: 'list all scenarios; the quick gate runs those marked quick, and the whole gate adds those marked gate',
    options: ['target'],
    read: (given) => ({ command: 'list', target: chooseTarget(given) }),
  },
  'explore [compose-files...]': {
    says: 'search for faults that break a claim; shrink a failure, and write it as a scenario and a jest test',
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
    read: (given, compose, seed) => ({
      command: 'explore',
      ...runOf(given, seed),
      target: compose.length > 0 ? given.target : chooseTarget(given),
      compose:
        compose.length > 0 && (given.target ?? given.cluster) !== undefined
          ? refuse('compose files go with neither --target nor --cluster')
          : compose,
      budgetMs: given.duration ?? 300_000,
      kinds: given.faults,
      variables: Object.fromEntries((given.var ?? []).map(variableOf)),
      repeats: given.repeats,
      out: given.out ?? 'resilience',
    }),
  },
  'sweep [compose-files...]': {
    says: 'record every message, flush and service of a clean run, break each once, and write a test for each finding',
    options: [
      'target',
      'module',
      'command',
      'only',
      'duration',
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
    read: ({ module, command, only, duration, shard, resume, failFast, ...given }, compose, seed) => {
      const workload = module === undefined ? (command === undefined ? undefined : { command }) : { module };
      if (given.target === undefined && workload === undefined)
        refuse('sweep needs --target, --module or --command');
      if (given.target !== undefined && (workload !== undefined || compose.length > 0))
        refuse('a target names its own compose files, and its `module` or `command`');
      const variables = Object.fromEntries((given.var ?? []).map(variableOf));
      const choices = {
        only,
        duration,
        shard,
        resume,
        failFast,
        repeats: given.repeats,
        out: given.out ?? 'resilience',
      };
      return {
        command: 'sweep',
        ...runOf(given, seed),
        target: given.target,
        ...choices,
        compose,
        workload,
        variables,
      };
    },
  },
  'replay <run>': {
    says: 'repeat a run: same scenario, backend, nodes and seed',
    options: ['target', 'results', 'json'],
    read: (given, [run = '']) => ({
      command: 'replay',
      run,
      target: chooseTarget(given),
      results: given.results,
    }),
  },
  'shrink <run>': {
    says: 'find the fewest and shortest faults with which a failed run still fails',
    options: ['target', 'results', 'runs'],
    read: (given, [run = '']) => ({
      command: 'shrink',
      run,
      target: chooseTarget(given),
      results: given.results,
      runs: given.runs,
    }),
  },
  'export <run>': {
    says: "print the history of a target's run in Jepsen's format, for other checkers",
    options: ['workload', 'results'],
    read: ({ workload, results }, [run = '']) => ({ command: 'export', run, workload, results }),
  },
  'new [compose-files...]': {
    says: 'start a copy of your compose project once, and write a target and a first scenario for it',
    options: ['out', 'profile', 'envFile', 'start', 'startLimit'],
    read: (
      { out = 'resilience', profile: profiles, envFile: envFiles, start, startLimit: startLimitMs },
      compose,
    ) => ({
      command: 'new',
      compose,
      out,
      profiles,
      envFiles,
      start,
      startLimitMs,
    }),
  },
  'target <check|schema> [file]': {
    says: 'check a target, and start nothing; `target schema [scenario]` prints a JSON Schema',
    options: ['json'],
    read: ({ json }, [verb, what]) => {
      if (verb === 'schema' && json) refuse('a schema is JSON already; leave out --json');
      if (verb === 'check' && what !== undefined) return { command: 'target-check', target: what };
      if (verb === 'schema' && (what === undefined || what === 'scenario'))
        return { command: 'target-schema', of: what ?? 'target' };
      return refuse('use target check <file>, target schema or target schema scenario');
    },
  },
  'pack <run>': {
    says: 'pack the evidence of a run or a gate into one signed archive',
    options: ['results', 'key', 'out'],
    read: ({ results, key, out = null }, [run = '']) => ({
      command: 'pack',
      run,
      results,
      key,
      out,
    }),
  },
  'verify <pack>': {
    says: 'check a pack offline: signature and hashes, then every checker again on its history',
    options: ['trust', 'wholeGate', 'target'],
    read: ({ trust = null, wholeGate = false, ...given }, [pack = '']) => ({
      command: 'verify',
      pack,
      trust,
      target: chooseTarget(given),
      needsSameTarget: given.target !== undefined,
      needsWholeGate: wholeGate,
    }),
  },
  doctor: {
    says: 'start a small compose service, try each kind of fault on it, and say what to do about problems',
    options: ['json'],
    read: (given) => ({ command: 'doctor', target: chooseTarget(given) }),
  },
  clean: {
    says: 'remove what killed runs left behind',
    options: ['force'],
    read: ({ force = false }) => ({ command: 'clean', force }),
  },
};

export const EXITS = `
Exit codes: 0 pass, 1 fail, 2 inconclusive (a fault is not proven, or too little was seen)
            or unsupported, 3 error of the lab or wrong usage, 130 interrupted`;

/** @throws UsageError */
export function parseCommand(args: readonly string[], randomSeed: () => number): Command {
  let [text, found]: [string, Command | null] = ['', null];
  const program = programOf(
    (more) => (text += more),
    (read, given, words) => (found = read(given, words, given.seed ?? randomSeed())),
  );
  // Commander's own default command would take a mistyped command for an argument of the gate.
  const leadingCount = args[0] === '--default-target' ? 2 : 0;
  const isGate = /^-(?!(h|-help|V|-version)$)/.test(args[leadingCount] ?? '-');
  try {
    if (args.length === 0) program.help();
    program.parse(isGate ? args.toSpliced(leadingCount, 0, 'gate') : args, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.code === 'commander.help' && error.exitCode !== 0) refuse('unknown command; see --help');
    if (error.exitCode !== 0) refuse(error.message.replace(/^error: /, '').replaceAll('\n', ' '));
  }
  return found ?? { command: 'help', text };
}

/** All commands with their options. The reference page is generated from it. */
export function programOf(
  writeOut: (help: string) => void = () => undefined,
  onCommand?: (read: Definition['read'], given: Given, args: readonly string[]) => void,
): Program {
  const program = new Program(PROGRAM)
    .version(manifest.version)
    .option(
      '--default-target <file>',
      'for scripts, as the first option: the target if the command names none',
    )
    .addHelpText('afterAll', EXITS)
    .configureOutput({ writeOut, writeErr: () => undefined })
    .exitOverride();
  for (const [usage, { says, options = [], read }] of Object.entries(COMMANDS)) {
    const command = program.command(usage).description(says);
    for (const name of options) command.addOption(OPTIONS[name]);
    command.action(() => onCommand?.(read, command.optsWithGlobals<Given>(), command.args));
  }
  return program;
}

function runOf(given: Given, seed: number): Choices {
  const { cluster = 'containers', nodes = null, results, strictTiming } = given;
  return {
    target: chooseTarget(given),
    backend: cluster,
    nodes,
    seed,
    results,
    ...(given.seed !== undefined && { isSeedGiven: true }),
    ...(strictTiming && { strictTiming }),
  };
}

function chooseTarget({ target, defaultTarget }: Given): string | undefined {
  return target ?? defaultTarget;
}

/** Only the default target has a quick gate. Shards divide the whole gate, so that together they leave nothing out. */
function chooseScope({ full, quick, target, shard }: Given): GateScope {
  if (quick)
    refuse('--quick no longer exists: the quick gate is the default, and --full runs the whole gate');
  return full || target !== undefined || shard !== undefined ? 'full' : 'quick';
}

function variableOf(text: string): readonly [name: string, value: string] {
  const [, name, value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  return name === undefined ? refuse(`--var must be like name=value, not ${text}`) : [name, value];
}

function appended(text: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, text];
}

function refuse(why: string): never {
  throw new UsageError(why);
}

function shardOf(text: string): GateChoices['shard'] {
  const [index = 0, count = 0] = /^\d{1,3}\/\d{1,3}$/.test(text) ? text.split('/').map(Number) : [];
  if (index >= 1 && index <= count) return { index, count };
  throw new InvalidArgumentError('It must be like 2/3: the second of three parts.');
}

function durationOf(text: string): number {
  const [, digits, unit] = /^(\d+)([smh])$/.exec(text) ?? [];
  const seconds = Number(digits) * (unit === 'h' ? 3_600 : unit === 'm' ? 60 : 1);
  if (seconds >= 1 && seconds <= 24 * 3_600) return seconds * 1_000;
  throw new InvalidArgumentError('It must be like 90s, 20m or 2h, up to 24h.');
}

/** Accepts upper case, colons and spaces, as `openssl` prints them or a person types them. */
function fingerprintOf(text: string, earlier: string | undefined): string {
  if (earlier !== undefined) throw new InvalidArgumentError('The option may be given only once.');
  const fingerprint = text.toLowerCase().replaceAll(/[:\s]/g, '');
  if (/^[0-9a-f]{64}$/.test(fingerprint)) return fingerprint;
  throw new InvalidArgumentError('It must have 64 hexadecimal digits.');
}
