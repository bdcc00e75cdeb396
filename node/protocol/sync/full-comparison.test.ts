import { FullComparison } from './full-comparison.ts';

const PAUSES = { fullPauseMinMs: 5_000, fullPauseMaxMs: 30_000 };

describe('a full comparison', () => {
  it('follows pauses that double up to the maximum', () => {
    expect(secondsOf(new FullComparison(PAUSES), 0, 100)).toEqual([5, 10, 20, 40, 70, 100]);
  });

  it('follows short pauses again when the member returns', () => {
    const full = new FullComparison(PAUSES);
    secondsOf(full, 0, 50);
    full.startOver(50_000);
    expect(secondsOf(full, 50, 70)).toEqual([50, 55, 60, 70]);
  });

  it('stays requested until one begins after the request', () => {
    const full = new FullComparison(PAUSES);
    full.request(200);
    full.note(100);
    expect(full.isDue(300, 0, 1)).toBe(true);
    full.note(300);
    expect(full.isDue(400, 0, 1)).toBe(false);
  });

  it('forgets a request from before the roots were last equal', () => {
    const full = new FullComparison(PAUSES);
    full.request(200);
    expect(full.isDue(400, 300, 1)).toBe(false);
  });
});

/** The seconds in which one takes place. The roots differ from second 0. */
function secondsOf(full: FullComparison, first: number, last: number): readonly number[] {
  const seconds: number[] = [];
  for (let second = first; second <= last; second += 1) {
    if (!full.isDue(1_000 * second, 0, 1)) continue;
    full.note(1_000 * second);
    seconds.push(second);
  }
  return seconds;
}
