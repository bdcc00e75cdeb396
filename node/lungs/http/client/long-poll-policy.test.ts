import { LongPollPolicy } from './long-poll-policy.ts';

const OPTIONS = { maxConsecutiveCutoffs: 3, retryLongPollAfterMs: 60_000, initialShortPollDelayMs: 100 };
/** no jitter */
const middling = (): number => 0.5;

describe('polls of a member', () => {
  it('are long until three in a row were cut off, and then short for a minute', () => {
    const longPolls = new LongPollPolicy(OPTIONS, middling);
    expect([longPolls.recordCutoff(0), longPolls.recordCutoff(0), longPolls.isLongPollAllowed(0)]).toEqual([
      false,
      false,
      true,
    ]);
    expect(longPolls.recordCutoff(1_000)).toBe(true);
    expect(longPolls.isLongPollAllowed(60_999)).toBe(false);
    expect(longPolls.isLongPollAllowed(61_000)).toBe(true);
  });

  it('forgive cuts with an answered poll between them', () => {
    const longPolls = new LongPollPolicy(OPTIONS, middling);
    for (let n = 0; n < 5; n += 1) {
      expect([
        longPolls.recordCutoff(0),
        longPolls.recordCutoff(0),
        longPolls.recordLongPollSuccess(),
      ]).toEqual([false, false, false]);
    }
    expect(longPolls.isLongPollAllowed(0)).toBe(true);
  });

  it('stay short when the next try is cut off, without reporting it again, and are long after an answered one', () => {
    const longPolls = plain();
    expect(longPolls.recordCutoff(60_000)).toBe(false);
    expect(longPolls.isLongPollAllowed(119_999)).toBe(false);
    expect(longPolls.recordLongPollSuccess()).toBe(true);
    expect([longPolls.recordCutoff(120_000), longPolls.isLongPollAllowed(120_000)]).toEqual([false, true]);
  });

  it('become rarer while nothing changes, but never rarer than long ones', () => {
    const longPolls = plain();
    const pauses = [0, 1, 2, 3, 4, 5].map(() => {
      const ms = longPolls.computeShortPollDelayMs(1_000);
      longPolls.recordShortPollSuccess(false, 1_000);
      return ms;
    });
    expect(pauses).toEqual([100, 200, 400, 800, 1_000, 1_000]);
    longPolls.recordShortPollSuccess(true, 1_000);
    expect(longPolls.computeShortPollDelayMs(1_000)).toBe(100);
  });

  it('of many nodes do not synchronise', () => {
    const early = new LongPollPolicy(OPTIONS, () => 0);
    const late = new LongPollPolicy(OPTIONS, () => 0.999);
    expect([early.computeShortPollDelayMs(1_000), Math.round(late.computeShortPollDelayMs(1_000))]).toEqual([
      75, 125,
    ]);
  });
});

function plain(): LongPollPolicy {
  const longPolls = new LongPollPolicy(OPTIONS, middling);
  for (let n = 0; n < OPTIONS.maxConsecutiveCutoffs; n += 1) longPolls.recordCutoff(0);
  return longPolls;
}
