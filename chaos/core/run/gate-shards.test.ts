import type { GateEntry, Target } from '../target.ts';
import { divideGate } from './gate-shards.ts';

it('gives a long scenario a shard of its own', () => {
  const gate = [10, 10, 10, 10, 10, 50].map((seconds) => createEntry({ containers: seconds }));

  expect(listShardSizes({ gate }, 2)).toEqual([5, 1]);
});

it('splits a shared cluster only if that gains more than the start of another cluster', () => {
  const createGate = (seconds: number): readonly GateEntry[] => [
    ...Array.from({ length: 3 }, () => createEntry({ containers: seconds }, 'shared')),
    createEntry({ containers: seconds }),
  ];

  expect(listShardSizes({ gate: createGate(5) }, 2)).toEqual([3, 1]);
  expect(listShardSizes({ gate: createGate(200) }, 2)).toEqual([2, 2]);
});

it('gives less work to a shard whose preliminary simulation is long', () => {
  const gate = [
    { ...createEntry({ simulated: 100 }), backend: 'simulated' as const },
    ...Array.from({ length: 4 }, () => createEntry({ containers: 50, simulated: 1 })),
  ];

  expect(listShardSizes({ gate, backends: ['containers', 'simulated'] }, 2)).toEqual([1, 3]);
});

it('leaves no shard empty while there are enough scenarios', () => {
  const gate = [100, 0, 0].map((seconds) => createEntry({ containers: seconds }));

  expect(listShardSizes({ gate }, 3)).toEqual([1, 1, 1]);
  expect(listShardSizes({ gate }, 5)).toEqual([1, 1, 1]);
});

function createEntry(secondsByBackend: Readonly<Record<string, number>>, cluster?: string): GateEntry {
  const durations = Object.entries(secondsByBackend).map(([backend, seconds]) => [backend, seconds * 1_000]);
  return { cluster, measuredDurationsMs: Object.fromEntries(durations) } as GateEntry;
}

function listShardSizes(target: Pick<Target, 'gate' | 'backends'>, count: number): readonly number[] {
  return divideGate(target as Target, 'containers', count).map((entries) => entries.length);
}
