import { setImmediate } from 'node:timers/promises';
import type { ClusterUnderTest } from '../cluster/cluster-under-test.ts';
import {
  measureBatches,
  measureConditionalWrites,
  measureListings,
  measureReads,
  measureWatch,
  measureWrites,
  type Turn,
} from './measurements.ts';
import type { Api, WatchListener } from './system.ts';

describe.each([
  ['writes', measureWrites],
  ['conditional writes', measureConditionalWrites],
  ['batches', measureBatches],
  ['reads', measureReads],
  ['listings', measureListings],
  ['a watch', measureWatch],
])('the measurement of %s', (_name, measure) => {
  it('reports the rate of a correct store', async () => {
    const { keysPerSecond } = await measure(...createStore((value) => value));
    expect(keysPerSecond).toBeGreaterThan(0);
  });

  it('fails if the store changes a value', async () => {
    await expect(measure(...createStore((value) => value.slice(1)))).rejects.toThrow('0 of them are correct');
  });
});

it('fails if the store acknowledges a write that it does not keep', async () => {
  const [turn, api] = createStore((value) => value);
  await expect(measureWrites(turn, { ...api, put: () => setImmediate() })).rejects.toThrow('0 values');
});

function createStore(alter: (value: string) => string): readonly [Turn, Api] {
  const values = new Map<string, string>();
  let listener: WatchListener | undefined;
  const put = async (key: string, value: string): Promise<void> => {
    await setImmediate();
    values.set(key, alter(value));
    listener?.(key, values.get(key));
  };
  const api: Api = {
    put,
    create: put,
    putAll: async (keys, value) => {
      for (const key of keys) await put(key, value);
    },
    get: async (key) => values.get(key),
    list: async (prefix) => [...values].filter(([key]) => key.startsWith(prefix)).map(([, value]) => value),
  };
  const system: Turn['system'] = {
    cluster: { name: 'a map', isConverged: async () => true } as ClusterUnderTest,
    witness: api,
    watch: async (_prefix, newListener) => {
      listener = newListener;
      return async () => undefined;
    },
  };
  return [
    { system, size: { bytes: 10, keysPerBatch: 2, keysPerListing: 3 }, callerCount: 2, durationMs: 50 },
    api,
  ];
}
