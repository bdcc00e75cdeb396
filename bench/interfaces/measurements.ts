/**
 * Measures one turn of an operation, in the same way for both systems. Every turn uses new keys and a new value, and
 * throws if an operation fails or its result is wrong.
 */
import { randomBytes } from 'node:crypto';
import { once, EventEmitter } from 'node:events';
import { createUniqueKey, runCallers, waitForConvergence } from '../cluster/load.ts';
import { computeMedian } from '../suite.ts';
import type { Api, KeyAccess, System } from './system.ts';

/** A turn ends early once it has written this much, so that a whole run stays within etcd's quota of 2 GiB. */
const MAX_TURN_BYTES = 16e6;
const READ_KEY_COUNT = 32;
const WATCH_TIMEOUT_MS = 30_000;

export interface ValueSize {
  /** The length of a value's JSON text. */
  readonly bytes: number;
  readonly keysPerBatch: number;
  readonly keysPerListing: number;
}

export interface Turn {
  readonly system: Pick<System, 'cluster' | 'witness' | 'watch'>;
  readonly size: ValueSize;
  readonly callerCount: number;
  readonly durationMs: number;
}

export interface TurnResult {
  readonly keysPerSecond: number;
  readonly medianMs: number;
}

export function measureWrites(turn: Turn, access: KeyAccess): Promise<TurnResult> {
  return runWrites(turn, 1, (createKey, value) => access.put(createKey(), value));
}

export function measureConditionalWrites(turn: Turn, api: Api): Promise<TurnResult> {
  return runWrites(turn, 1, (createKey, value) => api.create(createKey(), value));
}

export function measureBatches(turn: Turn, api: Api): Promise<TurnResult> {
  const { keysPerBatch } = turn.size;
  return runWrites(turn, keysPerBatch, (createKey, value) =>
    api.putAll(Array.from({ length: keysPerBatch }, createKey), value),
  );
}

/** Measures the time from sending a write until a watcher at another server has it, and the write is confirmed. */
export async function measureWatch(turn: Turn, access: KeyAccess): Promise<TurnResult> {
  const prefix = createPrefix();
  const reports = new EventEmitter();
  const stopWatching = await turn.system.watch(prefix, (key, value) => reports.emit(key, value));

  const writeAndWait = async (createKey: () => string, value: string): Promise<void> => {
    const key = createKey();
    const report = once(reports, key, { signal: AbortSignal.timeout(WATCH_TIMEOUT_MS) });
    const [reportedValues] = await Promise.all([report, access.put(key, value)]);
    assertValues(turn, reportedValues, 1, value);
  };
  return runWrites(turn, 1, writeAndWait, prefix).finally(stopWatching);
}

export async function measureReads(turn: Turn, access: KeyAccess): Promise<TurnResult> {
  const { prefix, value } = await writeKeys(turn, READ_KEY_COUNT);
  let readCount = 0;
  return runTurn(turn, 1, async () => {
    readCount += 1;
    assertValues(turn, [await access.get(prefix + (readCount % READ_KEY_COUNT))], 1, value);
  });
}

export async function measureListings(turn: Turn, api: Api): Promise<TurnResult> {
  const { keysPerListing } = turn.size;
  const { prefix, value } = await writeKeys(turn, keysPerListing);
  return runTurn(turn, keysPerListing, async () =>
    assertValues(turn, await api.list(prefix), keysPerListing, value),
  );
}

/** Runs a turn of writes, and then verifies that another server has every one of them. */
async function runWrites(
  turn: Turn,
  keysPerCall: number,
  write: (createKey: () => string, value: string) => Promise<void>,
  prefix = createPrefix(),
): Promise<TurnResult> {
  const value = createValue(turn.size);
  let keyCount = 0;
  const createKey = (): string => {
    keyCount += 1;
    return prefix + keyCount;
  };

  const maxCalls = MAX_TURN_BYTES / (keysPerCall * turn.size.bytes);
  const result = await runTurn(turn, keysPerCall, () => write(createKey, value), maxCalls);

  await waitForConvergence(turn.system.cluster);
  assertValues(turn, await turn.system.witness.list(prefix), keyCount, value);
  return result;
}

async function runTurn(
  { callerCount, durationMs }: Turn,
  keysPerCall: number,
  call: () => Promise<void>,
  maxCalls?: number,
): Promise<TurnResult> {
  const callers = Array.from({ length: callerCount }, () => call);
  const startedAt = performance.now();
  const latenciesMs = await runCallers(callers, durationMs, maxCalls);
  const seconds = (performance.now() - startedAt) / 1_000;
  return {
    keysPerSecond: (keysPerCall * latenciesMs.length) / seconds,
    medianMs: computeMedian(latenciesMs),
  };
}

/** Writes keys that are numbered from 0, and waits until all servers have them. */
async function writeKeys(
  { system, size }: Turn,
  keyCount: number,
): Promise<{ readonly prefix: string; readonly value: string }> {
  const prefix = createPrefix();
  const value = createValue(size);
  const keys = Array.from({ length: keyCount }, (_, index) => prefix + index);
  for (let start = 0; start < keyCount; start += size.keysPerBatch)
    await system.witness.putAll(keys.slice(start, start + size.keysPerBatch), value);

  await waitForConvergence(system.cluster);
  return { prefix, value };
}

function assertValues(
  { system }: Turn,
  values: readonly unknown[],
  expectedCount: number,
  expectedValue: string,
): void {
  const correctCount = values.filter((value) => value === expectedValue).length;
  if (correctCount === expectedCount && values.length === expectedCount) return;

  throw new Error(
    `${system.cluster.name} has returned ${values.length} values instead of ${expectedCount}, and ${correctCount} ` +
      'of them are correct',
  );
}

function createPrefix(): string {
  return `${createUniqueKey()}-`;
}

/** Creates random text whose JSON has the given size. The text needs no escapes, and does not look like an option. */
function createValue({ bytes }: ValueSize): string {
  return randomBytes(bytes)
    .toString('base64')
    .slice(0, bytes - '""'.length);
}
