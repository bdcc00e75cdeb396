import { execFileSync } from 'node:child_process';
import { HEAP_GROWTH, HeapGrowth } from './heap-growth.ts';

const { calmPercent, busyPercent, busyRecords, windowMs } = HEAP_GROWTH;

it('keeps the heap small under a trickle of records, however long it lasts', () => {
  const { percents, run } = node();
  run(60 * windowMs, 0.8 * busyRecords);
  expect(percents).toEqual([calmPercent]);
});

it('lets the heap grow while many records move, and not afterwards', () => {
  const { percents, run } = node();
  run(5 * windowMs, 2 * busyRecords);
  expect(percents).toEqual([calmPercent, busyPercent]);
  run(windowMs, 0);
  expect(percents).toEqual([calmPercent, busyPercent, calmPercent]);
});

it('returns to a small heap when memory gets short, although the load goes on', () => {
  const { percents, run, memory } = node();
  run(windowMs, 2 * busyRecords);
  memory.share = 0.6;
  run(windowMs, 2 * busyRecords);
  expect(percents).toEqual([calmPercent, busyPercent, calmPercent]);
});

it('is obeyed by the running V8, in both directions', () => {
  const program = `
    import { tuneHeap } from ${JSON.stringify(new URL('v8-flags.ts', import.meta.url).href)};
    for (const limitBytes of [Infinity, 1]) {
      tuneHeap(limitBytes).stepped(${busyRecords});
      gc();
    }`;
  const flags = ['--expose-gc', '--trace-gc-verbose', '--input-type=module'];
  const trace = execFileSync(process.execPath, [...flags, '--eval', program], { encoding: 'utf8' });
  const factors = [...trace.matchAll(/\[HeapController\] factor ([\d.]+)/g)].map(([, factor]) => factor);
  expect(factors.slice(-2)).toEqual(['2.5', '1.3']);
});

function node() {
  let nowMs = 0;
  const percents: number[] = [];
  const memory = { share: 0.3 };
  const heap = new HeapGrowth({
    monotonicMs: () => nowMs,
    memoryShare: () => memory.share,
    setPercent: (percent) => percents.push(percent),
  });
  const run = (ms: number, recordsPerWindow: number): void => {
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += windowMs / 10;
      heap.stepped(recordsPerWindow / 10);
    }
  };
  return { percents, run, memory };
}
