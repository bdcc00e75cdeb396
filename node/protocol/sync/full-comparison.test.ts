import { FullComparisonSchedule } from './full-comparison.ts';

const PAUSES = { minFullComparisonPauseMs: 5_000, maxFullComparisonPauseMs: 30_000 };

describe('a full comparison', () => {
  it('follows pauses that double up to the maximum', () => {
    const full = new FullComparisonSchedule(PAUSES, 0.5);
    full.onPeerReconnected(0);
    expect(secondsOf(full, 0, 100)).toEqual([5, 10, 20, 40, 70, 100]);
  });

  it.each([
    ['the successor', true, [5, 35, 65, 95, 125, 155, 185]],
    ['another member', false, [180]],
  ])('is rarer once the roots have been equal: %s', (_who, isFrequent, seconds) => {
    const full = new FullComparisonSchedule(PAUSES, 0.5);
    full.onPeerReconnected(0);
    full.onEqualRoots();
    expect(secondsOf(full, 0, 200, isFrequent)).toEqual(seconds);
  });

  it('follows short pauses again when the member returns', () => {
    const full = new FullComparisonSchedule(PAUSES, 0.5);
    full.onPeerReconnected(0);
    secondsOf(full, 0, 50);
    full.onPeerReconnected(50_000);
    expect(secondsOf(full, 50, 70)).toEqual([50, 55, 60, 70]);
  });

  it('stays requested until one begins after the request', () => {
    const full = new FullComparisonSchedule(PAUSES, 0.5);
    full.request(200);
    full.onFinished(100);
    expect(full.isDue(300, 0, true)).toBe(true);
    full.onFinished(300);
    expect(full.isDue(400, 0, true)).toBe(false);
  });

  it('forgets a request from before the roots were last equal', () => {
    const full = new FullComparisonSchedule(PAUSES, 0.5);
    full.request(200);
    expect(full.isDue(400, 300, true)).toBe(false);
  });
});

/** The seconds in which one takes place. The roots differ from second 0. */
function secondsOf(
  full: FullComparisonSchedule,
  first: number,
  last: number,
  isFrequent = true,
): readonly number[] {
  const seconds: number[] = [];
  for (let second = first; second <= last; second += 1) {
    if (!full.isDue(1_000 * second, 0, isFrequent)) continue;
    full.onFinished(1_000 * second);
    seconds.push(second);
  }
  return seconds;
}
