/** Parses the simulator's command line into a command, or into a one-line error. */
import { availableParallelism } from 'node:os';
import { CommanderError, Option, Command as Program } from 'commander';
import type { DrawOptions } from './draw.ts';
import { PART_NAMES } from './scale.ts';
import { createWholeNumberOption, createWholeNumberParser } from '../chaos/core/util/whole-number.ts';

const DESCRIPTION =
  'Runs real protocol cores in virtual time, and checks the promises P1 to P6 and P8. The seed draws the cluster, ' +
  'its links, disks and clocks, and a schedule of writes and faults. It gives the same trace on every machine.';
const EXIT_CODES = `
Exit: 0 pass, 1 not converged in time, 2 a promise is broken, 3 bad arguments,
4 the core or the simulator failed. Of several seeds, the highest code counts.`;
const SEED_MAX = 2 ** 46;

/** The options that say how to draw a schedule. */
export type Drawing = Readonly<
  Partial<Record<'nodes' | 'seconds' | 'writes' | 'beat' | 'fullMeshMax', number> & { wire: true }>
>;
type OneSchedule = Drawing & { seed: number; schedule?: string; save?: string };

export type Command = Readonly<
  | { do: 'help'; text: string }
  | ({ do: 'run'; print?: true; json?: true } & OneSchedule)
  | ({ do: 'shrink'; runs: number } & OneSchedule)
  | ({ do: 'swarm'; from: number; seeds: number; jobs: number; failures: number } & Drawing)
  | { do: 'liars'; from: number; seeds: number }
  | { do: 'scale'; only: readonly string[]; most: number }
>;

/** @returns what to do, or what is wrong */
export function parseCommand(args: readonly string[]): Command | string {
  let text = '';
  let parsed: Command | string = 'no command was given';
  const program = new Program('npm run sim --')
    .description(DESCRIPTION)
    .addHelpText('afterAll', EXIT_CODES)
    .exitOverride()
    .configureOutput({ writeOut: (part) => void (text += part), writeErr: () => {} });
  const add = (name: Command['do'], description: string, options: readonly Option[]): Program => {
    const command = program.command(name, { isDefault: name === 'run' }).description(description);
    for (const option of options) command.addOption(option);
    return command.setOptionValue('do', name).action(() => void (parsed = command.opts<Command>()));
  };
  add('run', 'play one seed and print a report (default command)', [
    createWholeNumberOption('--seed <n>', 'draws the schedule', 0, SEED_MAX).default(1).conflicts('schedule'),
    ...drawingOptions(),
    new Option('--schedule <file>', 'play this schedule instead of drawing one'),
    new Option('--save <file>', 'write the schedule as JSON'),
    new Option('--print', 'print the schedule'),
    new Option('--json', 'print the report as JSON'),
  ]);
  add('swarm', 'play many seeds, on all cores', [
    ...seedOptions(1_000),
    ...drawingOptions(),
    createWholeNumberOption('--jobs <n>', 'threads', 1, 64).default(availableParallelism()),
    createWholeNumberOption('--failures <n>', 'stop after so many failed seeds', 1, 1_000_000).default(10),
  ]);
  const shrink = add('shrink', 'find the smallest schedule that still fails like this seed', [
    ...drawingOptions(),
    new Option('--schedule <file>', 'shrink this schedule instead of drawing one'),
    new Option('--save <file>', 'where to write the result; default: in the temporary directory'),
    createWholeNumberOption('--runs <n>', 'maximum number of runs', 1, 1_000_000).default(2_000),
  ]).argument('[seed]', 'a seed that fails', createWholeNumberParser(0, SEED_MAX));
  shrink.hook('preAction', () => {
    if ((shrink.args.length === 0) === (shrink.getOptionValue('schedule') === undefined))
      shrink.error('shrink needs either a seed or --schedule FILE');
    shrink.setOptionValue('seed', shrink.processedArgs[0] ?? 0);
  });
  add('liars', 'let some members lie; the others must lose nothing, and converge', seedOptions(200));
  add('scale', 'count messages and bytes of large clusters; each part takes minutes or more', [
    new Option('--only <parts...>', 'measure only these').choices(PART_NAMES).default(PART_NAMES, 'all'),
    createWholeNumberOption('--most <n>', 'the largest number of nodes', 30, 10_000).default(10_000),
  ]);
  try {
    program.parse(args, { from: 'user' });
    return parsed;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return { do: 'help', text };
    if (error.code === 'commander.help') return 'unknown command, see --help';
    return error.message.replace(/^error: /, '').replaceAll('\n', ' ');
  }
}

function drawingOptions(): readonly Option[] {
  return [
    createWholeNumberOption(
      '--nodes <n>',
      'default 5 to 9, by seed; above 32, gossip is a partial mesh',
      2,
      10_000,
    ),
    createWholeNumberOption('--seconds <n>', 'virtual seconds with faults; default 60', 5, 3_600),
    createWholeNumberOption('--writes <n>', 'writes per virtual second; default by seed', 1, 1_000),
    createWholeNumberOption(
      '--beat <ms>',
      'heartbeat of every link; default 250, above 500 nodes 1000',
      50,
      10_000,
    ),
    createWholeNumberOption(
      '--full-mesh-max <n>',
      'a larger cluster keeps bounded views; default never',
      9,
      31,
    ),
    new Option('--wire', 'encode, decode and verify every message; by default, one small run in five does'),
  ].map((option) => option.conflicts('schedule'));
}

function seedOptions(seeds: number): readonly Option[] {
  return [
    createWholeNumberOption('--seeds <n>', 'how many seeds', 1, 100_000_000).default(seeds),
    createWholeNumberOption('--from <n>', 'the first seed', 0, SEED_MAX).default(1),
  ];
}

export function wishesOf({ nodes, seconds, writes, beat, wire, fullMeshMax }: Drawing): DrawOptions {
  return {
    nodes: nodes ?? null,
    faultsMs: seconds === undefined ? null : seconds * 1_000,
    writesPerSecond: writes ?? null,
    beatMs: beat ?? null,
    wire: wire ?? null,
    fullMeshMax: fullMeshMax ?? null,
  };
}

/** The options as text for the replay command, each after a space. */
export function flagsOf({ nodes, seconds, writes, beat, wire, fullMeshMax }: Drawing): string {
  return Object.entries({ nodes, seconds, writes, beat, wire, 'full-mesh-max': fullMeshMax })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => (value === true ? ` --${name}` : ` --${name} ${value}`))
    .join('');
}
