/**
 * The benchmark suite `interfaces`, which measures what users call beside etcd, or beside another version of this
 * project. ../README.md describes the method.
 *
 * In this folder, rows.ts lists the rows of the table, measurements.ts generates and verifies their load, and system.ts
 * defines what the two compared systems must offer.
 */
import { Option } from 'commander';
import { UsageError } from '../../chaos/core/util/usage-error.ts';
import { createWholeNumberOption } from '../../chaos/core/util/whole-number.ts';
import { THIS_CHECKOUT } from '../build.ts';
import { readEtcdVersion } from '../cluster/etcd.ts';
import { createAgainstOption, prepareCheckout } from '../compare/checkout.ts';
import { createComparisonRows, runForBothBuilds, type Pair } from '../compare/pairs.ts';
import { formatNumber } from '../report.ts';
import { runInSandbox, type Sandbox } from '../sandbox.ts';
import type { ResultRow, Suite, SuiteContext } from '../suite.ts';
import { prepareAethel } from './aethel.ts';
import { startEtcdSystem } from './etcd.ts';
import { ROWS, WARM_UP_ROWS, type Row } from './rows.ts';
import type { System } from './system.ts';

/** Beside another version, a row may be 10 % slower. */
const THRESHOLDS_BY_UNIT = { '1/s': { atLeast: 0.9 }, ms: { atMost: 1.1 } } as const;
const WARM_UP_TURN_MS = 2_000;

interface Options {
  readonly against?: string;
  readonly only?: readonly string[];
  readonly rounds: number;
  readonly turnMs: number;
  readonly warmUp: number;
}

type StartSystem = (sandbox: Sandbox) => Promise<System>;
/** The values of each row, with one pair for each round. The side `old` is etcd or the other version. */
type PairsByRow = ReadonlyMap<Row, Pair<number>[]>;

export const interfacesSuite: Suite<Options> = {
  name: 'interfaces',
  description: 'measure plain HTTP, the client library and the command line, beside etcd or another version',
  options: [
    createAgainstOption().makeOptionMandatory(false),
    new Option(
      '--only <selections...>',
      'run the rows whose name has all words of a selection, such as "library write"',
    ),
    createWholeNumberOption(
      '--rounds <n>',
      'pairs of turns for each row; the median is reported',
      1,
      15,
    ).default(3),
    createWholeNumberOption('--turn-ms <n>', 'duration of one turn', 100, 10_000).default(600),
    createWholeNumberOption(
      '--warm-up <n>',
      'turns of 2 s with which each cluster warms up, for HTTP and for the library',
      0,
      100,
    ).default(4),
  ],
  run,
};

async function run(options: Options, context: SuiteContext): Promise<readonly ResultRow[]> {
  const pairsByRow: PairsByRow = new Map(selectRows(options.only).map((row) => [row, []]));
  const startReference = await prepareReference(options, context);
  context.reportProgress('building the node');
  const starters = { new: await prepareAethel(THIS_CHECKOUT, context.sandbox), old: startReference };

  await measureColdRows(starters, pairsByRow, options, context);
  await measureWarmRows(starters, pairsByRow, options, context);

  const rows = [...pairsByRow].flatMap(([{ name, unit }, pairs]) => {
    const samples = pairs.map((pair) => ({ new: { value: pair.new }, old: { value: pair.old } }));
    if (options.against === undefined)
      return createComparisonRows({ value: { name, unit } }, samples, 'etcd');
    return createComparisonRows({ value: { name, unit, threshold: THRESHOLDS_BY_UNIT[unit] } }, samples);
  });

  const values = [...pairsByRow.values()].flat().flatMap((pair) => [pair.new, pair.old]);
  const failedCount = values.filter(Number.isNaN).length;
  return [
    ...rows,
    { name: 'turns that failed', unit: 'turns', value: failedCount, threshold: { atMost: 0 } },
  ];
}

function selectRows(selections: readonly string[] | undefined): readonly Row[] {
  if (selections === undefined) return ROWS;

  const matches = ({ name }: Row, selection: string): boolean =>
    selection.split(' ').every((word) => name.split(' ').includes(word));
  const unknownSelection = selections.find((selection) => !ROWS.some((row) => matches(row, selection)));
  if (unknownSelection !== undefined)
    throw new UsageError(
      `No row matches "${unknownSelection}". The rows are:\n${ROWS.map(({ name }) => name).join('\n')}`,
    );

  return ROWS.filter((row) => selections.some((selection) => matches(row, selection)));
}

async function prepareReference({ against }: Options, context: SuiteContext): Promise<StartSystem> {
  if (against !== undefined) {
    console.log(`the old version is ${against}`);
    return prepareAethel(await prepareCheckout(against, context), context.sandbox);
  }

  const etcdVersion = readEtcdVersion();
  if (etcdVersion === null)
    throw new UsageError('etcd is not installed. Put etcd and etcdctl on the PATH, or pass --against.');
  console.log(etcdVersion);
  return startEtcdSystem;
}

async function measureColdRows(
  starters: Pair<StartSystem>,
  pairsByRow: PairsByRow,
  { rounds }: Options,
  { signal, reportProgress }: SuiteContext,
): Promise<void> {
  for (const [row, pairs] of pairsByRow) {
    if (row.phase !== 'cold') continue;

    for (let round = 1; round <= rounds; round += 1) {
      const pair = await runForBothBuilds(round, (side) =>
        runInSandbox(signal, async (sandbox) => {
          const system = await starters[side](sandbox);
          return measureTurn(row, system, WARM_UP_TURN_MS, signal).finally(() => system.close());
        }),
      );
      reportProgress(describeRound(row, round, pair));
      pairs.push(pair);
    }
  }
}

/** Large values come last, so that the work which they leave behind does not slow down the rows with small values. */
async function measureWarmRows(
  starters: Pair<StartSystem>,
  pairsByRow: PairsByRow,
  { rounds, turnMs, warmUp }: Options,
  { sandbox, signal, reportProgress }: SuiteContext,
): Promise<void> {
  const warmRows = [...pairsByRow].filter(([{ phase }]) => phase !== 'cold');
  if (warmRows.length === 0) return;

  const systems = await runForBothBuilds(0, (side) => starters[side](sandbox));
  const measurePair = (row: Row, round: number, durationMs: number): Promise<Pair<number>> =>
    runForBothBuilds(round, (side) => measureTurn(row, systems[side], durationMs, signal));

  try {
    reportProgress('warming up');
    for (let turn = 0; turn < warmUp; turn += 1) {
      for (const row of WARM_UP_ROWS) await measurePair(row, turn, WARM_UP_TURN_MS);
    }

    for (const phaseRows of Map.groupBy(warmRows, ([{ phase }]) => phase).values()) {
      // Round 0 warms up the code of each row, and does not count.
      for (let round = 0; round <= rounds; round += 1) {
        for (const [row, pairs] of phaseRows) {
          const pair = await measurePair(row, round, turnMs);
          reportProgress(describeRound(row, round, pair));
          if (round > 0) pairs.push(pair);
        }
      }
    }
  } finally {
    systems.new.close();
    systems.old.close();
  }
}

/** Returns NaN if an operation fails or has a wrong result. The row then has no ratio, but the other rows go on. */
async function measureTurn(
  row: Row,
  system: System,
  durationMs: number,
  signal: AbortSignal,
): Promise<number> {
  try {
    return await row.measure(system, durationMs);
  } catch (error) {
    signal.throwIfAborted();
    console.error(`${row.name} has failed on ${system.cluster.name}: ${String(error)}`);
    return NaN;
  }
}

function describeRound({ name, unit }: Row, round: number, pair: Pair<number>): string {
  return `round ${round}, ${name}: ${formatNumber(pair.new)} beside ${formatNumber(pair.old)} ${unit}`;
}
