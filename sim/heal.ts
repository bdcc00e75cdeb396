/**
 * `npm run sim -- heal`: one member of a cluster was away while the others were written to, and comes back. Prints how
 * many records it receives per missing record, and how long it takes until everybody has everything.
 */
import { parseArgs } from 'node:util';
import { measureHeal, VALUE_BYTES, type HealFindings, type HealTrial } from './heal-measure.ts';
import { subcommand, wholeNumber } from './subcommand.ts';

const HELP = `Usage: npm run sim -- heal [options]

One member is cut off while all members take writes, then comes back: with both lungs, with HTTP only,
with the first member that it asks frozen at that moment, and while writes go on. In virtual time.

  --nodes N,N,…    sizes of the cluster, 2 to 100; default 5,9,20
  --missed R,R,…   records that it missed, 100 to 100000; default 1000
  --value B        bytes of each value, 2 to 65536; default 100
  --line M         MB a second at which a member receives anti-entropy, 1 to 10000; default: no limit
  --seeds S        worlds of each kind, 1 to 100; default 3
  --help

Exit: 0 done, 1 a cluster did not converge within 30 s, 3 bad arguments.`;

const KINDS: Readonly<Record<string, Pick<HealTrial, 'isHttpOnly' | 'freezesDonor' | 'writesPerSecond'>>> = {
  'both lungs': { isHttpOnly: false, freezesDonor: false, writesPerSecond: 0 },
  'HTTP only': { isHttpOnly: true, freezesDonor: false, writesPerSecond: 0 },
  'first one asked freezes': { isHttpOnly: false, freezesDonor: true, writesPerSecond: 0 },
  '50 writes/s go on': { isHttpOnly: false, freezesDonor: false, writesPerSecond: 50 },
};

const UNHEALED = 1;

/** @returns the exit code */
export function heal(args: readonly string[]): number {
  return subcommand({ name: 'heal', help: HELP, parse: () => parse(args), run: measureAll });
}

function measureAll(options: Options): number {
  console.log(
    '| nodes | missed | how it comes back | sent to it / missed | bytes / missed | ms, median | ms, worst |',
  );
  console.log('| ---: | ---: | --- | ---: | ---: | ---: | ---: |');
  const { valueBytes, lineBytesPerMs } = options;
  let isHealed = true;
  for (const nodes of options.nodes)
    for (const missed of options.missed)
      for (const [name, kind] of Object.entries(KINDS)) {
        const found = Array.from({ length: options.seeds }, (_, i) =>
          measureHeal({ seed: i + 1, nodes, returning: 1, missed, valueBytes, lineBytesPerMs, ...kind }),
        );
        isHealed &&= found.every(({ tookMs }) => tookMs !== null);
        console.log(rowOf([`${nodes}`, missed.toLocaleString('en'), name], found));
      }
  return isHealed ? 0 : UNHEALED;
}

function rowOf(head: readonly string[], found: readonly HealFindings[]): string {
  const took = found.map(({ tookMs }) => tookMs ?? Infinity);
  const cells = [
    median(found.map(({ received }) => received.returning)).toFixed(2),
    median(found.map(({ bytes }) => bytes)).toFixed(2),
    median(took).toFixed(0),
    Math.max(...took).toFixed(0),
  ];
  return `| ${[...head, ...cells].join(' | ')} |`;
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? Number.NaN;
}

interface Options {
  readonly nodes: readonly number[];
  readonly missed: readonly number[];
  readonly valueBytes: number;
  readonly lineBytesPerMs: number | null;
  readonly seeds: number;
  readonly help: boolean;
}

function parse(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      nodes: { type: 'string', default: '5,9,20' },
      missed: { type: 'string', default: '1000' },
      value: { type: 'string', default: `${VALUE_BYTES}` },
      line: { type: 'string' },
      seeds: { type: 'string', default: '3' },
      help: { type: 'boolean', default: false },
    },
  });
  return {
    nodes: numbers('--nodes', values.nodes, 2, 100),
    missed: numbers('--missed', values.missed, 100, 100_000),
    valueBytes: wholeNumber('--value', values.value, 2, 65_536),
    lineBytesPerMs: values.line === undefined ? null : 1_000 * wholeNumber('--line', values.line, 1, 10_000),
    seeds: numbers('--seeds', values.seeds, 1, 100)[0] ?? 1,
    help: values.help,
  };
}

function numbers(name: string, text: string, min: number, max: number): readonly number[] {
  return text.split(',').map((part) => wholeNumber(name, part, min, max));
}
