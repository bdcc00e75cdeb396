import { LogExcerpt } from './log-excerpt.ts';

const MIB = 1024 * 1024;

function createExcerpt(lines: readonly string[]): readonly string[] {
  const excerpt = new LogExcerpt();
  for (const line of lines) excerpt.add(line);
  return excerpt.listMessages();
}

function createLines(count: number, createText: (index: number) => string): string[] {
  return Array.from({ length: count }, (_, index) => `${createText(index).padEnd(999)}\n`);
}

it('keeps a log of 3 MiB whole', () => {
  const lines = createLines(3_100, (index) => `request ${index}`);
  expect(createExcerpt(lines)).toEqual(lines);
});

it('keeps the beginning, the end and a rare error of a long log, and counts what it leaves out', () => {
  const lines = createLines(20_000, (index) => (index === 9_000 ? 'Error: pool closed' : `request ${index}`));

  const kept = createExcerpt(lines);

  expect([kept[0], kept.at(-1)]).toEqual([lines[0], lines.at(-1)]);
  expect(kept).toContain(lines[9_000]);
  const gaps = kept.flatMap((line) => /left out (\d+) lines/.exec(line)?.[1] ?? []).map(Number);
  expect(gaps).toHaveLength(2);
  expect(gaps.reduce((sum, gap) => sum + gap, kept.length - gaps.length)).toBe(lines.length);
});

it('stays bounded if every message is rare', () => {
  const spell = (index: number): string =>
    String(index).replaceAll(/\d/g, (digit) => 'abcdefghij'.charAt(+digit));
  expect(createExcerpt(createLines(20_000, spell)).join('').length).toBeLessThan(4.01 * MIB);
});
