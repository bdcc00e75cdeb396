import * as fc from 'fast-check';
import { testCommits, testIdentity } from '../../../../test/support/records.ts';
import { computeBodyLength } from '../record.ts';
import { SealStore } from './seal-store.ts';

const commits = [
  ...testCommits(testIdentity(1), [1, 2, 3, 16, 33]),
  ...testCommits(testIdentity(2), [7, 500]),
];
const seals = commits.map((commit) =>
  commit.map(({ bytes }) => Buffer.from(bytes.subarray(computeBodyLength(bytes)))),
);

describe('seals in memory', () => {
  it('are returned as they were added, whatever comes and goes', async () => {
    const step = fc.record({
      commit: fc.nat(commits.length - 1),
      from: fc.nat(499),
      count: fc.integer({ min: 1, max: 20 }),
      isAdding: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (script) => {
        const memory = new SealStore();
        const here: { readonly seal: Buffer; readonly index: number; readonly link: number }[] = [];
        for (const { commit, from, count, isAdding } of script) {
          const list = seals[commit] ?? [];
          const first = from % list.length;
          if (isAdding)
            for (const [i, seal] of list.slice(first, first + count).entries())
              here.push({ seal, index: first + i, link: memory.add(seal, 0) });
          else for (const { link } of here.splice(from % (here.length + 1), count)) memory.remove(link);
          for (const { seal, index, link } of here) expect(memory.read(link, index).equals(seal)).toBe(true);
        }
        for (const { link } of here) memory.remove(link);
        expect(memory.liveBytes).toBe(0);
      }),
      { numRuns: 300 },
    );
  });

  it('share what is the same in a commit, and keep no more than the rest needs', () => {
    const memory = new SealStore();
    const list = seals.at(-1) ?? [];
    const links = list.map((seal) => memory.add(seal, 0));
    expect(memory.liveBytes).toBe(499 * 68 + 100);
    for (const link of links.slice(1)) memory.remove(link);
    expect(memory.liveBytes).toBe(9 * 68 + 100);
  });
});
