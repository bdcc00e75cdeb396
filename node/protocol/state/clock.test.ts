import * as fc from 'fast-check';
import {
  compareTimestamps,
  MAX_CLOCK_COUNTER,
  isTooFarAhead,
  advanceClock,
  computeNextTimestamp,
  type Timestamp,
} from './clock.ts';

const wall = fc.integer({ min: 0, max: 5 });
const stamp: fc.Arbitrary<Timestamp> = fc.record({
  wallMs: wall,
  counter: fc.oneof(fc.integer({ min: 0, max: 3 }), fc.constant(MAX_CLOCK_COUNTER)),
});

describe('clock', () => {
  it('gives every write a greater stamp than the last, whatever the wall clock does', async () => {
    await fc.assert(
      fc.property(stamp, wall, (last, wallMs) => {
        const next = computeNextTimestamp(last, wallMs);
        expect(compareTimestamps(next, last)).toBeGreaterThan(0);
        expect(next.wallMs).toBeGreaterThanOrEqual(wallMs);
        expect(next.counter).toBeLessThanOrEqual(MAX_CLOCK_COUNTER);
      }),
    );
  });

  it('gives a write a stamp above everything heard before', async () => {
    await fc.assert(
      fc.property(stamp, stamp, wall, wall, (last, remote, heardAt, writtenAt) => {
        const next = computeNextTimestamp(advanceClock(last, remote, heardAt), writtenAt);
        expect(compareTimestamps(next, last)).toBeGreaterThan(0);
        expect(compareTimestamps(next, remote)).toBeGreaterThan(0);
      }),
    );
  });

  it('is idempotent and commutative when it hears stamps', async () => {
    await fc.assert(
      fc.property(stamp, stamp, stamp, wall, (last, a, b, wallMs) => {
        const heard = advanceClock(advanceClock(last, a, wallMs), b, wallMs);
        expect(advanceClock(advanceClock(last, b, wallMs), a, wallMs)).toEqual(heard);
        expect(advanceClock(heard, a, wallMs)).toEqual(heard);
      }),
    );
  });

  it('increments the wall part when the counter is full', () => {
    expect(computeNextTimestamp({ wallMs: 10, counter: MAX_CLOCK_COUNTER }, 3)).toEqual({
      wallMs: 11,
      counter: 0,
    });
  });

  it.each([
    [1000, false],
    [1060, false],
    [1061, true],
  ])('bounds how far ahead a stamp may be: %d at 1000 with 60 allowed', (wallMs, isRefused) => {
    expect(isTooFarAhead({ wallMs, counter: 7 }, 1000, 60)).toBe(isRefused);
  });
});
