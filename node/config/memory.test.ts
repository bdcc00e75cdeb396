import { hotKeysMaxOf, memoryLimitBytes, stateBytesMaxOf } from './memory.ts';

const MIB = 1_048_576;

it.each([
  // limit, bound, in MiB
  [128, 16],
  [256, 16],
  [300, 22],
  [512, 128],
  [1_024, 384],
  [24_576, 12_160],
])('of %d MiB of memory records may take %d', (limit, bound) => {
  expect(stateBytesMaxOf(limit * MIB) / MIB).toBe(bound);
});

it.each([
  [64, 1_024],
  [128, 2_048],
  [500, 4_096],
  [512, 8_192],
  [24_576, 8_192],
])('of %d MiB of memory the records of %d keys are cached', (limit, keys) => {
  expect(hotKeysMaxOf(limit * MIB)).toBe(keys);
});

it('knows a limit that is no more than the machine has', () => {
  expect(memoryLimitBytes()).toBeGreaterThan(64 * MIB);
  expect(memoryLimitBytes()).toBeLessThan(2 ** 50);
});
