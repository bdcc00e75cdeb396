/** The command line of the lab: text in, a command or one clear sentence out. */
import { parseArgs } from 'node:util';
import { errorMessage } from './kernel/error-message.ts';
import type { AdversariesOptions } from './adversaries/command.ts';
import type {
  MutantsCommand,
  CountersignCommand,
  GateCommand,
  PackCommand,
  ReplayCommand,
  RunCommand,
  ShrinkCommand,
  TargetCommand,
  VerifyCommand,
} from './command-options.ts';
import type { LabBackend } from './kernel/cluster.ts';
import { UsageError } from '../sim/usage-error.ts';
import { PROGRAM } from './kernel/program.ts';
import { KEY_FILE } from './pack/key.ts';

export type Command =
  | RunCommand
  | GateCommand
  | ReplayCommand
  | ShrinkCommand
  | MutantsCommand
  | ({ readonly command: 'adversaries' } & AdversariesOptions)
  | { readonly command: 'compare'; readonly runs: readonly string[]; readonly results: string }
  | PackCommand
  | CountersignCommand
  | TargetCommand
  | { readonly command: 'target-check'; readonly target: string }
  | { readonly command: 'target-schema'; readonly of: 'target' | 'experiment' }
  | { readonly command: 'new'; readonly compose: string | null; readonly out: string }
  | { readonly command: 'peers'; readonly out: string; readonly seed: number; readonly results: string }
  | VerifyCommand
  | { readonly command: 'list' | 'doctor' }
  | { readonly command: 'clean' | 'heal'; readonly force: boolean }
  | { readonly command: 'help'; readonly topic: CommandName | null };

const OPTIONS = {
  help: { type: 'boolean', short: 'h', says: 'show this help' },
  cluster: {
    type: 'string',
    says: 'containers|processes|simulated: where the nodes run (default containers; processes without Docker)',
  },
  target: {
    type: 'string',
    says: 'FILE: break the compose project that this file describes (docs/TARGETS.md)',
  },
  nodes: { type: 'string', says: 'N: number of nodes, 3 to 20 (default 5)' },
  rounds: { type: 'string', says: 'N: how often the fault is injected, 1 to 100 (default 1)' },
  duration: {
    type: 'string',
    says: '90s|20m|2h: how long the scenario random injects faults (default 60s)',
  },
  from: { type: 'string', says: 'IMAGE: the image that rolling-upgrade starts with' },
  seed: { type: 'string', says: 'N: decides which nodes are hit, and when (default random; printed)' },
  results: { type: 'string', says: 'DIR: directory for reports (default chaos-results)' },
  plan: { type: 'boolean', says: 'print the steps and the exact rules, and run nothing' },
  'strict-timing': {
    type: 'boolean',
    says: 'fail on any missed time budget, not only beyond three times it',
  },
  quick: { type: 'boolean', says: 'only the few scenarios that every change must pass' },
  runs: { type: 'string', says: 'N: maximum number of runs, 1 to 200 (default 20)' },
  only: { type: 'string', says: 'TEXT: only those with TEXT in their name' },
  weakened: {
    type: 'boolean',
    says: 'remove the defence from the nodes, as processes; each attack must then do harm',
  },
  key: {
    type: 'string',
    says: `FILE: Ed25519 key that signs the pack, created on first use (default ${KEY_FILE})`,
  },
  out: {
    type: 'string',
    says: 'PATH: where to write (pack: <run>.evidence.tar.gz; new: resilience; peers: docs/PEERS.md)',
  },
  trust: {
    type: 'string',
    multiple: true,
    says: 'FINGERPRINT: refuse packs that this key has neither packed nor countersigned',
  },
  tsa: { type: 'string', says: 'URL: get an RFC 3161 time stamp from this authority; needs --tsa-cert' },
  'tsa-cert': {
    type: 'string',
    says: 'FILE: the certificate of the time stamp authority, or of its issuer; demands a stamp',
  },
  'whole-gate': { type: 'boolean', says: 'exit with 2 unless the pack has every scenario of the gate' },
  force: { type: 'boolean', says: 'also remove resources of running runs' },
} as const;

type OptionName = keyof typeof OPTIONS;

interface Description {
  readonly says: string;
  /** its arguments, as the help shows them */
  readonly takes: string;
  readonly argumentsMin: number;
  readonly argumentsMax: number;
  readonly options: readonly OptionName[];
}

const COMMANDS = {
  gate: {
    says: 'run all scenarios of the resilience gate, one after the other (default command)',
    takes: '',
    argumentsMin: 0,
    argumentsMax: 0,
    options: ['cluster', 'target', 'nodes', 'seed', 'results', 'plan', 'quick', 'strict-timing'],
  },
  run: {
    says: 'run one scenario, or with --target one experiment, by its name or file',
    takes: '<scenario>',
    argumentsMin: 1,
    argumentsMax: 1,
    options: [
      'cluster',
      'target',
      'nodes',
      'rounds',
      'duration',
      'from',
      'seed',
      'results',
      'plan',
      'strict-timing',
    ],
  },
  list: { says: 'list all scenarios', takes: '', argumentsMin: 0, argumentsMax: 0, options: [] },
  replay: {
    says: 'repeat a run: same scenario, backend, nodes and seed; an experiment needs --target',
    takes: '<run>',
    argumentsMin: 1,
    argumentsMax: 1,
    options: ['target', 'results', 'plan'],
  },
  shrink: {
    says: 'find the fewest and shortest faults with which a failed run still fails',
    takes: '<run>',
    argumentsMin: 1,
    argumentsMax: 1,
    options: ['target', 'results', 'runs'],
  },
  compare: {
    says: 'show runs side by side: verdicts, claims and times',
    takes: '<run> <run> ...',
    argumentsMin: 2,
    argumentsMax: 8,
    options: ['results'],
  },
  mutants: {
    says: 'run sabotaged nodes, or plant defects in a --target; the lab must catch each',
    takes: '',
    argumentsMin: 0,
    argumentsMax: 0,
    options: ['only', 'target', 'nodes', 'seed', 'results'],
  },
  adversaries: {
    says: 'let lying members and holders of the cluster key attack three honest nodes',
    takes: '',
    argumentsMin: 0,
    argumentsMax: 0,
    options: ['only', 'cluster', 'weakened', 'results'],
  },
  new: {
    says: 'write a target and a first experiment for a compose project of your own',
    takes: '[compose file]',
    argumentsMin: 0,
    argumentsMax: 1,
    options: ['out'],
  },
  target: {
    says: 'check a target, and start nothing; `target schema [experiment]` prints a JSON Schema',
    takes: 'check <file>',
    argumentsMin: 1,
    argumentsMax: 2,
    options: [],
  },
  peers: {
    says: 'run the gates of all shipped targets, and write the page that compares them',
    takes: '',
    argumentsMin: 0,
    argumentsMax: 0,
    options: ['out', 'seed', 'results'],
  },
  pack: {
    says: 'pack the evidence of a run or a gate into one signed archive',
    takes: '<run>',
    argumentsMin: 1,
    argumentsMax: 1,
    options: ['results', 'key', 'out', 'tsa', 'tsa-cert'],
  },
  verify: {
    says: 'check a pack offline: signature and hashes, then every checker again on its history',
    takes: '<pack>',
    argumentsMin: 1,
    argumentsMax: 1,
    options: ['trust', 'tsa-cert', 'whole-gate'],
  },
  countersign: {
    says: 'verify a pack, and add your signature to its in-toto statement',
    takes: '<pack>',
    argumentsMin: 1,
    argumentsMax: 1,
    options: ['trust', 'key'],
  },
  doctor: {
    says: 'check what this machine supports',
    takes: '',
    argumentsMin: 0,
    argumentsMax: 0,
    options: [],
  },
  clean: {
    says: 'remove what killed runs left behind',
    takes: '',
    argumentsMin: 0,
    argumentsMax: 0,
    options: ['force'],
  },
  heal: { says: 'the old name of clean', takes: '', argumentsMin: 0, argumentsMax: 0, options: ['force'] },
  help: {
    says: 'show this help, or the help of one command',
    takes: '[command]',
    argumentsMin: 0,
    argumentsMax: 1,
    options: [],
  },
} as const satisfies Readonly<Record<string, Description>>;

export type CommandName = keyof typeof COMMANDS;

const NAMES = Object.keys(COMMANDS).filter(isCommand);
const DEFAULT_COMMAND = 'gate';
/** What changes for `gate`, `run` and `mutants` with `--target`. */
const WITH_TARGET = { argumentsMin: 0, options: ['target', 'nodes', 'seed', 'results'] } as const;

const EXITS = `exit codes: 0 pass, 1 fail, 2 inconclusive (a fault is not proven, or too little was seen),
            3 error of the lab or wrong usage, 130 interrupted`;

/** @param topic null: all commands */
export function usageOf(topic: CommandName | null): string {
  if (topic !== null) return [`${lineOf(topic)}\n`, ...optionsOf(COMMANDS[topic].options), EXITS].join('\n');
  return [`${PROGRAM} [command] [options]\n`, ...NAMES.map(lineOf), '', EXITS].join('\n');
}

function lineOf(name: CommandName): string {
  const { takes, says } = COMMANDS[name];
  return `  ${`${name} ${takes}`.padEnd(26)} ${says}`;
}

function optionsOf(options: readonly OptionName[]): readonly string[] {
  return [...options, 'help' as const]
    .map((name) => `    ${`--${name}`.padEnd(12)} ${OPTIONS[name].says}`)
    .concat('');
}

/** Throws UsageError. */
export function parseCommand(
  args: readonly string[],
  scenarios: readonly string[],
  randomSeed: () => number,
): Command {
  const { values, positionals } = parsed(args);
  const [command = DEFAULT_COMMAND, ...rest] = positionals;
  if (!isCommand(command))
    throw new UsageError(`unknown command ${command}; commands are ${NAMES.join(', ')}`);
  if (values.help === true) return { command: 'help', topic: positionals.length === 0 ? null : command };
  const results = values.results ?? 'chaos-results';
  const seed = (): number => integer('--seed', values.seed, 0, 0xffff_ffff) ?? randomSeed();
  if (values.target !== undefined && (command === 'gate' || command === 'run' || command === 'mutants')) {
    checkArguments(
      `${command} --target`,
      { ...COMMANDS[command], ...WITH_TARGET },
      rest,
      Object.keys(values),
    );
    const [nodes, experiment] = [integer('--nodes', values.nodes, 1, 20), rest[0] ?? null];
    const seeds = { seed: seed(), isSeedGiven: values.seed !== undefined };
    return { command: `target-${command}`, target: values.target, experiment, nodes, ...seeds, results };
  }
  checkArguments(command, COMMANDS[command], rest, Object.keys(values));
  const plan = values.plan === true;
  const trust = values.trust === undefined ? null : fingerprintOf(values.trust);
  const target = values.target ?? null;
  const [first = ''] = rest;
  switch (command) {
    case 'gate':
      return {
        command,
        backend: backendOf(values.cluster),
        nodes: integer('--nodes', values.nodes, 3, 20) ?? 5,
        seed: seed(),
        quick: values.quick === true,
        ...(values['strict-timing'] && { strictTiming: true }),
        results,
        plan,
      };
    case 'run':
      if (!scenarios.includes(first) && !/\.(ya?ml|json)$/.test(first))
        throw new UsageError(`unknown scenario ${first}; scenarios are ${scenarios.join(', ')}`);
      return {
        command,
        scenario: first,
        backend: backendOf(values.cluster),
        nodes: integer('--nodes', values.nodes, 3, 20) ?? 5,
        rounds: integer('--rounds', values.rounds, 1, 100) ?? 1,
        durationMs: values.duration === undefined ? null : durationOf(values.duration),
        from: values.from,
        ...(values['strict-timing'] && { strictTiming: true }),
        seed: seed(),
        results,
        plan,
      };
    case 'new':
      return { command, compose: rest[0] ?? null, out: values.out ?? 'resilience' };
    case 'target':
      return aboutTarget(rest);
    case 'peers':
      return { command, out: values.out ?? 'docs/PEERS.md', seed: seed(), results };
    case 'replay':
      return { command, run: first, target, results, plan };
    case 'shrink':
      return { command, run: first, target, results, runs: integer('--runs', values.runs, 1, 200) ?? 20 };
    case 'mutants':
      return {
        command,
        only: values.only ?? null,
        nodes: integer('--nodes', values.nodes, 3, 20) ?? 5,
        seed: seed(),
        results,
      };
    case 'adversaries': {
      const isWeakened = values.weakened === true;
      const backend = backendOf(values.cluster ?? (isWeakened ? 'processes' : undefined));
      if (backend === 'simulated')
        throw new UsageError('adversaries attack real nodes; see `npm run sim -- liars`');
      if (isWeakened && backend !== 'processes') throw new UsageError('weakened nodes run as processes only');
      return { command, only: values.only ?? null, backend, isWeakened, results };
    }
    case 'compare':
      return { command, runs: rest, results };
    case 'pack': {
      const tsa = tsaOf(values.tsa, values['tsa-cert']);
      return { command, run: first, results, key: values.key ?? KEY_FILE, out: values.out ?? null, tsa };
    }
    case 'verify':
      return {
        command,
        pack: first,
        trust,
        tsaCertificate: values['tsa-cert'] ?? null,
        needsWholeGate: values['whole-gate'] === true,
      };
    case 'countersign':
      if (trust === null)
        throw new UsageError('countersign needs --trust: anybody can pack a history that fits its verdict');
      return { command, pack: first, trust, key: values.key ?? KEY_FILE };
    case 'clean':
    case 'heal':
      return { command, force: values.force === true };
    case 'list':
    case 'doctor':
      return { command };
    case 'help':
      if (rest.length > 0 && !isCommand(first)) throw new UsageError(`unknown command ${first}`);
      return { command, topic: isCommand(first) ? first : null };
  }
}

export function namesCluster(args: readonly string[]): boolean {
  return parsed(args).values.cluster !== undefined;
}

function aboutTarget([verb, what]: readonly string[]): Command {
  if (verb === 'check' && what !== undefined) return { command: 'target-check', target: what };
  if (verb === 'schema' && (what === undefined || what === 'experiment'))
    return { command: 'target-schema', of: what ?? 'target' };
  throw new UsageError('use target check <file>, target schema or target schema experiment');
}

function isCommand(name: string): name is CommandName {
  return Object.hasOwn(COMMANDS, name);
}

function parsed(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], allowPositionals: true, strict: true, options: OPTIONS });
  } catch (error) {
    const [sentence = 'bad arguments'] = errorMessage(error).split(/\. |\n/);
    throw new UsageError(sentence, { cause: error });
  }
}

function checkArguments(
  command: string,
  description: Description,
  rest: readonly string[],
  given: readonly string[],
): void {
  const { takes, argumentsMin, argumentsMax, options } = description;
  const foreign = given.find((name) => !options.some((option) => option === name));
  if (foreign !== undefined) throw new UsageError(`${command} has no option --${foreign}`);
  if (rest.length > argumentsMax) {
    const spare = rest.slice(argumentsMax).join(' ');
    throw new UsageError(
      argumentsMax === 1
        ? `${command} takes one ${takes}, not also ${spare}`
        : `${command} takes no ${spare}`,
    );
  }
  if (rest.length < argumentsMin) throw new UsageError(`${command} needs ${takes}`);
}

/** Accepts upper case, colons and spaces, as `openssl` prints them or a person types them. */
function fingerprintOf([text = '', ...others]: readonly string[]): string {
  if (others.length > 0) throw new UsageError('--trust may be given only once');
  const fingerprint = text.toLowerCase().replaceAll(/[:\s]/g, '');
  if (!/^[0-9a-f]{64}$/.test(fingerprint))
    throw new UsageError('--trust must be a fingerprint of 64 hexadecimal digits');
  return fingerprint;
}

function tsaOf(url: string | undefined, certificate: string | undefined): PackCommand['tsa'] {
  if (url === undefined && certificate === undefined) return null;
  if (url === undefined || certificate === undefined)
    throw new UsageError('a time stamp needs both --tsa and --tsa-cert');
  if (!/^https?:\/\//.test(url)) throw new UsageError('--tsa must be an http or https URL');
  return { url, certificate };
}

function backendOf(text: string | undefined): LabBackend {
  if (text === undefined || text === 'containers') return 'containers';
  if (text === 'processes' || text === 'simulated') return text;
  throw new UsageError(`--cluster must be containers, processes or simulated, not ${text}`);
}

function integer(name: string, text: string | undefined, min: number, max: number): number | null {
  if (text === undefined) return null;
  const value = Number(text);
  if (!/^\d{1,10}$/.test(text) || value < min || value > max)
    throw new UsageError(`${name} must be a whole number from ${min} to ${max}, not ${text}`);
  return value;
}

const UNITS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };
const DURATION_MAX_MS = 24 * 3_600_000;

function durationOf(text: string): number {
  const [, digits = '', unit = ''] = /^(\d{1,6})([smh])$/.exec(text) ?? [];
  const ms = Number(digits) * (UNITS[unit] ?? 0);
  if (ms < 1_000 || ms > DURATION_MAX_MS)
    throw new UsageError(`--duration must be like 90s, 20m or 2h, up to 24h, not ${text}`);
  return ms;
}
