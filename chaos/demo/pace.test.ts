import { answerTimeoutMs, beatsPerRound, isTurnOf, pauseBetween, writersPerBeat } from './pace.ts';

describe('what the demo asks of its nodes', () => {
  it.each([
    { nodes: 3, tookMs: 2, pauseMs: 200 },
    { nodes: 5, tookMs: 2, pauseMs: 200 },
    { nodes: 20, tookMs: 2, pauseMs: 3200 },
    { nodes: 20, tookMs: 1500, pauseMs: 6000 },
  ])('looks at one of $nodes nodes again after $pauseMs ms when it took $tookMs ms', (row) => {
    expect(pauseBetween(200, row.nodes, row.tookMs)).toBe(row.pauseMs);
  });

  it('keeps writes × nodes within what five nodes have', () => {
    expect([3, 5, 10, 20].map(writersPerBeat)).toEqual([3, 5, 2, 1]);
  });

  it('waits longer for an answer in a crowd', () => {
    expect([3, 10, 20, 50].map(answerTimeoutMs)).toEqual([2000, 2000, 8000, 20_000]);
  });

  it('reads the books of many nodes less often', () => {
    expect([3, 5, 10, 20].map(beatsPerRound)).toEqual([1, 1, 2, 4]);
  });

  it.each([3, 5, 7, 10, 20])('lets each of %i clients write equally often', (nodes) => {
    const apart = beatsPerRound(nodes);
    const turns = Array.from({ length: nodes }, () => 0);
    for (let beat = 0; beat < nodes * apart; beat += 1) {
      const writers = turns.flatMap((_, index) => (isTurnOf(index, beat, nodes) ? [index] : []));
      expect(writers).toHaveLength(beat % apart === 0 ? writersPerBeat(nodes) : 0);
      for (const index of writers) turns[index] = (turns[index] ?? 0) + 1;
    }
    expect(new Set(turns)).toEqual(new Set([writersPerBeat(nodes)]));
  });
});
