import { TEST_SALT } from '../../../../test/support/records.ts';
import { Decoder } from './decoder.ts';
import { Sketch, SKETCH_DEFAULTS } from './sketch.ts';
import { testId } from '../../../../test/support/record-ids.ts';
import { itInFull } from '../../../../test/support/volume.ts';

describe('sketch', () => {
  it('shows two nodes their difference: estimate it, request that many cells, decode them', () => {
    const [ours, theirs] = [sketch(), sketch()];
    for (let n = 0; n < 3_000; n++) for (const one of [ours, theirs]) one.add(testId('both', n));
    for (let n = 0; n < 100; n++) ours.add(testId('ours', n));
    for (let n = 0; n < 50; n++) theirs.remove(testId('both', n));
    const estimate = ours.estimator.estimate(theirs.estimator);
    expect(Math.abs(estimate - 150)).toBeLessThan(45);
    const decoder = new Decoder(ours.symbols);
    decoder.add(theirs.symbols.slice(0, Sketch.cellsFor(estimate)));
    expect(decoder.isDone).toBe(true);
    const expected = [
      ...Array.from({ length: 100 }, (_, n) => ours.shortOf(testId('ours', n))),
      ...Array.from({ length: 50 }, (_, n) => ours.shortOf(testId('both', n))),
    ];
    expect(decoder.differences().toSorted()).toEqual(expected.toSorted());
  });

  itInFull('requests enough cells at first in 19 of 20 cases', () => {
    for (const [differences, trials] of [
      [1, 100],
      [5, 300],
      [20, 300],
      [100, 100],
      [1_000, 15],
    ] as const) {
      let enough = 0;
      const [ours, theirs] = [sketch(), sketch()];
      for (let trial = 0; trial < trials; trial++) {
        const ids = Array.from({ length: differences }, (_, n) => testId(`${differences}/${trial}`, n));
        for (const id of ids) theirs.add(id);
        const decoder = new Decoder(ours.symbols);
        decoder.add(theirs.symbols.slice(0, Sketch.cellsFor(ours.estimator.estimate(theirs.estimator))));
        enough += Number(decoder.isDone);
        for (const id of ids) theirs.remove(id);
      }
      expect(enough / trials).toBeGreaterThan(0.9);
    }
  });

  it('requests few cells for a small estimate, and never more than exist', () => {
    expect([0, 1, 10, 100, 1_000].map((estimate) => Sketch.cellsFor(estimate))).toEqual([
      4, 8, 27, 184, 1_668,
    ]);
  });

  it('is empty again when all ids are removed', () => {
    const one = sketch();
    for (let n = 0; n < 100; n++) one.add(testId('gone', n));
    for (let n = 99; n >= 0; n--) one.remove(testId('gone', n));
    expect(one.symbols.copy()).toEqual(sketch().symbols.copy());
    expect(one.estimator.encode()).toEqual(sketch().estimator.encode());
  });
});

function sketch(): Sketch {
  return new Sketch(TEST_SALT, { ...SKETCH_DEFAULTS, cellsMax: 2_048 });
}
