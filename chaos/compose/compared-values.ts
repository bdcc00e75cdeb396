/** Finds the two values that a failed assertion has compared, in the wording of the common assertion libraries. */

/** Both values are texts, as the library has printed them. */
export interface ComparedValues {
  readonly actual: string;
  readonly expected: string;
}

/** Matches the heading of a diff. The group is the sign of the lines that show the expected value. */
const DIFF_HEADING = /^(?:([-+]) [Ee]xpected(?: +- .+)?|\+ actual (-) expected)$/;
const DIFF_LEGEND = /^[-+] (?:Received(?: +\+ \d+)?|Actual)$/;

/** Wordings with both values in one piece. If a library does not say which is which, the usual order counts. */
const COMPARISONS = [
  // pytest
  /^(?:AssertionError: )?assert (?<actual>.+?) (?:[=!]=|is(?: not)?|(?:not )?in) (?<expected>.+)/m,
  /^(?:AssertionError: )?assert (?<actual>[^<>\n]+?) (?<expected>[<>]=? .+)/m,
  // node:assert and unittest
  /^(?<actual>.+?) !== (?<expected>.+)/m,
  /^AssertionError: (?:\w+ differ: )?(?<actual>.+?) != (?<expected>.+)/m,
  // JUnit, and AssertJ before and since its version 3.19
  /expected: ?<(?<expected>.*)> but was: ?<(?<actual>.*)>/,
  /Expecting(?: actual)?:\n<?(?<actual>.+?)>?\nto [a-z ]+:\n<?(?<expected>.+?)>?$/m,
  // The conventions of Go, and supertest
  /\bgot:? (?<actual>.+?)[,;]? (?:but )?(?:want(?:ed)?|expected):? (?<expected>.+)/i,
  / = (?<actual>.+?)[,;] want:? (?<expected>.+)/,
  /\b(?:want(?:ed)?|expected):? (?<expected>.+?)[,;]? (?:but )?got:? (?<actual>.+)/i,
  // chai and vitest
  /\bexpected (?<actual>[-\d'"[{+].*?) to (?:[a-z]+ )+(?<expected>.+?)(?: \/\/ .+)?$/m,
];

/** jest, Playwright, testify, Hamcrest and others give each value a line with a label. */
const EXPECTED_LABEL = /^expected(?! values)[a-z ]*:\s+(?:is )?(?:<(?![ =]))?(.+?)>?,?$/im;
const ACTUAL_LABEL = /^(?:(?:received|actual|got)[a-z ]*:|but was:|but: was)\s+<?(.+?)>?,?$/im;

/** Returns null if the lines of the error do not show both values. */
export function findComparedValues(lines: readonly string[]): ComparedValues | null {
  const diff = parseDiff(lines);
  if (diff !== null) return diff;

  const text = lines.join('\n');
  for (const pattern of COMPARISONS) {
    const { actual, expected } = pattern.exec(text)?.groups ?? {};
    if (actual !== undefined && expected !== undefined) return { actual, expected };
  }

  const actual = ACTUAL_LABEL.exec(text)?.[1];
  const expected = EXPECTED_LABEL.exec(text)?.[1];
  return actual === undefined || expected === undefined ? null : { actual, expected };
}

/** Only the changed lines count. A runner may repeat a diff in its own notation, so only the first diff is read. */
function parseDiff(lines: readonly string[]): ComparedValues | null {
  const [start, end] = lines.flatMap((line, index) => (DIFF_HEADING.test(line) ? [index] : []));
  if (start === undefined) return null;

  const expectedSign = DIFF_HEADING.exec(lines[start] ?? '')?.[1] ?? '-';
  const changedLines = lines
    .slice(start + 1, end)
    .filter((line) => /^[-+]/.test(line) && !DIFF_LEGEND.test(line));
  const { expected = [], actual = [] } = Object.groupBy(changedLines, (line) =>
    line.startsWith(expectedSign) ? 'expected' : 'actual',
  );

  const joinValues = (diffLines: readonly string[]): string =>
    diffLines.map((line) => line.slice(1).trim()).join('\n');
  return changedLines.length === 0 ? null : { actual: joinValues(actual), expected: joinValues(expected) };
}
