/** After a heal one member brings what was missed, and the others fill in where it does not. */
import { measureHeal, type HealTrial } from './heal-measurement.ts';

const TRIAL: HealTrial = {
  seed: 1,
  nodes: 5,
  cutOffCount: 1,
  missed: 1_000,
  writesPerSecond: 0,
  isHttpOnly: false,
  freezesDonor: false,
};

describe('a member that comes back', () => {
  it.each([
    ['over both lungs', { seed: 3 }, 300],
    ['over HTTP only', { isHttpOnly: true }, 1_300],
    ['while others go on writing', { writesPerSecond: 50 }, 300],
    ['among nine', { nodes: 9 }, 450],
    ['and asks one that freezes', { freezesDonor: true }, 300],
    ['and asks one that freezes, over HTTP only', { freezesDonor: true, isHttpOnly: true }, 1_300],
  ])('gets each record that it missed about once %s, and soon', (_how, trial, limitMs) => {
    const { receivedPerMissingRecord, tookMs } = measureHeal({ ...TRIAL, ...trial });
    expect(receivedPerMissingRecord).toBeLessThan(1.3);
    expect(tookMs).toBeLessThan(limitMs);
  });

  it('gets values of 60 KB about once over a line of 12 MB/s', () => {
    const large = { nodes: 4, missed: 900, valueBytes: 60_000, lineBytesPerMs: 12_000 };
    const { receivedPerMissingRecord, tookMs } = measureHeal({ ...TRIAL, ...large });
    expect(receivedPerMissingRecord).toBeLessThan(1.3);
    // The line needs 4.5 s for them.
    expect(tookMs).toBeLessThan(6_500);
  });

  it('is not alone: two come back together, and each gets what it missed about once', () => {
    const { receivedPerMissingRecord, tookMs } = measureHeal({ ...TRIAL, cutOffCount: 2 });
    expect(receivedPerMissingRecord).toBeLessThan(1.3);
    expect(tookMs).toBeLessThan(500);
  });
});
