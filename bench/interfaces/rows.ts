/** Lists the rows of the suite `interfaces`: which operation each row measures, through which interface, and how. */
import {
  measureBatches,
  measureConditionalWrites,
  measureListings,
  measureReads,
  measureWatch,
  measureWrites,
  type Turn,
  type TurnResult,
  type ValueSize,
} from './measurements.ts';
import type { System } from './system.ts';

export interface Row {
  /** The interface, the operation, the number of callers and the size of a value, such as `library write x64 100B`. */
  readonly name: string;
  /** One caller is measured by its median latency, and several callers by the number of keys per second. */
  readonly unit: 'ms' | '1/s';
  /** The rows of one phase run together. Each turn of a `cold` row has a new cluster. */
  readonly phase: 'cold' | keyof typeof VALUE_SIZES;
  measure(system: System, durationMs: number): Promise<number>;
}

/** A batch fits into our largest request, which is 1 MiB, and a listing into gRPC's largest message, which is 4 MiB. */
const VALUE_SIZES = {
  '100B': { bytes: 100, keysPerBatch: 100, keysPerListing: 1_000 },
  '60KB': { bytes: 60_000, keysPerBatch: 10, keysPerListing: 50 },
} as const satisfies Record<string, ValueSize>;

type SizeName = keyof typeof VALUE_SIZES;

/** On a busy machine, 64 concurrent conditional writes of large values exceed our default timeout of 5 s. */
const CONDITIONAL_CALLER_COUNTS: Readonly<Record<SizeName, readonly number[]>> = {
  '100B': [64, 1],
  '60KB': [8],
};

const HTTP_WRITE_ROW = createRow('http', 'write', 64, '100B', measureWrites);

/** The libraries of both systems are JavaScript, and so need a warm-up as our nodes do. */
export const WARM_UP_ROWS: readonly Row[] = [
  HTTP_WRITE_ROW,
  createRow('library', 'write', 64, '100B', measureWrites),
];

export const ROWS: readonly Row[] = [
  { ...HTTP_WRITE_ROW, name: `cold ${HTTP_WRITE_ROW.name}`, phase: 'cold' },
  ...listRows('100B'),
  ...listRows('60KB'),
];

function listRows(sizeName: SizeName): readonly Row[] {
  const apiRows = (['http', 'library'] as const).flatMap((interfaceName) => [
    createRow(interfaceName, 'write', 64, sizeName, measureWrites),
    createRow(interfaceName, 'write', 1, sizeName, measureWrites),
    createRow(interfaceName, 'batch', 4, sizeName, measureBatches),
    ...CONDITIONAL_CALLER_COUNTS[sizeName].map((callerCount) =>
      createRow(interfaceName, 'conditional', callerCount, sizeName, measureConditionalWrites),
    ),
    createRow(interfaceName, 'read', 64, sizeName, measureReads),
    createRow(interfaceName, 'list', 1, sizeName, measureListings),
  ]);
  return [
    ...apiRows,
    createRow('library', 'watch', 1, sizeName, measureWatch),
    createRow('cli', 'write', 1, sizeName, measureWrites),
    createRow('cli', 'read', 1, sizeName, measureReads),
  ];
}

function createRow<Name extends 'http' | 'library' | 'cli'>(
  interfaceName: Name,
  operation: string,
  callerCount: number,
  sizeName: SizeName,
  measureTurn: (turn: Turn, access: System[Name]) => Promise<TurnResult>,
): Row {
  return {
    name: `${interfaceName} ${operation} x${callerCount} ${sizeName}`,
    unit: callerCount === 1 ? 'ms' : '1/s',
    phase: sizeName,
    measure: async (system, durationMs) => {
      const turn = { system, size: VALUE_SIZES[sizeName], callerCount, durationMs };
      const { medianMs, keysPerSecond } = await measureTurn(turn, system[interfaceName]);
      return callerCount === 1 ? medianMs : keysPerSecond;
    },
  };
}
