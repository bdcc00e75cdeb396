import { BRIEF_KILL, fakeCluster, fakeTarget } from '../../test/support/lab/fake-target.ts';
import { linesOf, type Line } from './history.ts';
import { Play } from './play.ts';

/** A second longer than clients go on after any fault. */
const UNREADABLE_MS = 3_000;

it('keeps its clients working until a read has succeeded after the last fault, and no longer', async () => {
  const lines: Line[] = [];
  const epoch = Date.now();
  const now = (): number => Date.now() - epoch;
  let readableAt = 0;
  const target = fakeTarget(() => {
    if (now() < readableAt) throw new Error('still loading');
  });

  await new Play({
    cluster: fakeCluster(target),
    seed: 1,
    stableMs: 100,
    signal: new AbortController().signal,
    epoch,
    now,
    record: (line) => lines.push(line),
    // The first proof comes just before the fault is lifted.
    prove: () => (readableAt ||= now() + UNREADABLE_MS),
    progress: () => undefined,
  }).play(BRIEF_KILL);

  const reads = linesOf(lines, 'operation').filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
  expect(reads.at(-1)?.endedAt).toBeGreaterThanOrEqual(readableAt);
  expect(linesOf(lines, 'mark').at(-1)?.at).toBeLessThan(readableAt + 5_000);
});
