import { describeNewSlot } from './slot-report.ts';

const HOUR_MS = 3_600_000;
const NOW = 1_000 * HOUR_MS;

describe('the report on a slot', () => {
  it('are none when it holds state', () => {
    expect(describeNewSlot({ number: 1, isNew: false, otherSlots: [] }, NOW - 24 * HOUR_MS, NOW)).toBeNull();
    expect(
      describeNewSlot({ number: 1, isNew: false, otherSlots: old(0, 2) }, NOW - 24 * HOUR_MS, NOW),
    ).toBeNull();
  });

  it('are none in a new cluster', () => {
    expect(describeNewSlot({ number: 0, isNew: true, otherSlots: [] }, NOW - 2_000, NOW)).toBeNull();
    expect(describeNewSlot({ number: 0, isNew: true, otherSlots: [] }, null, NOW)).toBeNull();
  });

  it('say that other slots hold state when this one does not', () => {
    const news = describeNewSlot({ number: 3, isNew: true, otherSlots: old(0, 1, 2) }, NOW - HOUR_MS, NOW);
    expect(news).toEqual({ level: 'info', message: 'slot 3 is new; 3 other slots hold state' });
  });

  it('do not warn of a replica that starts a little later than the higher ones', () => {
    const otherSlots = [{ number: 4, createdAtMs: NOW - 3_000 }];
    expect(describeNewSlot({ number: 1, isNew: true, otherSlots }, NOW - 4_000, NOW)?.level).toBe('info');
  });

  it('warn of a slot that lost its state', () => {
    const news = describeNewSlot({ number: 1, isNew: true, otherSlots: old(0, 2) }, null, NOW);
    expect(news?.level).toBe('warn');
    expect(news?.message).toContain('slot 1 is new; 2 other slots hold state');
  });

  it.each([
    [10 * 60_000, '10 minutes'],
    [5 * HOUR_MS, '5 hours'],
    [72 * HOUR_MS, '3 days'],
  ])('warn of an empty cluster whose key is %d ms old', (ageMs, age) => {
    const news = describeNewSlot({ number: 0, isNew: true, otherSlots: [] }, NOW - ageMs, NOW);
    expect(news?.level).toBe('warn');
    expect(news?.message).toContain(`starts empty although its key is ${age} old`);
  });
});

function old(
  ...numbers: readonly number[]
): readonly { readonly number: number; readonly createdAtMs: number }[] {
  return numbers.map((number) => ({ number, createdAtMs: NOW - HOUR_MS }));
}
