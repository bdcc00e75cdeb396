import { classifyCommandFailure } from './command-failure.ts';

const ORDER = 'ASSERTION: the order exists 2 times';
const JEST_SUMMARY = 'Tests: 1 failed, 1 total\n'.repeat(200);
const JEST_RESET = '  ● pays\n\n    read ECONNRESET\n';

function formatJestFailure(expected: number, received: number): string {
  return `  ● retries after ECONNRESET

    \u001B[2mexpect(\u001B[22mreceived).toBe(expected)

    Expected: ${expected}
    Received: ${received}

      11 |   // The request has timed out before.
    > 12 |   expect(value).toBe(${expected});
      at ConnectionError.run (shop.test.js:12:17)
`;
}

it.each([
  ['a plain assertion', ORDER, 'undecided', ORDER],
  ['an assertion after a logged retry', `retrying after ECONNRESET\n${ORDER}`, 'undecided', ORDER],
  [
    'a wrong value in jest, before a long summary',
    formatJestFailure(1, 2) + JEST_SUMMARY,
    'undecided',
    'retries after ECONNRESET | expect(received).toBe(expected) | Expected: 1 | Received: 2',
  ],
  [
    'a wrong value next to a broken connection',
    formatJestFailure(1, 2) + JEST_RESET,
    'undecided',
    'Received: 2',
  ],
  ['a broken connection', JEST_RESET + JEST_SUMMARY, 'expected', 'pays | read ECONNRESET'],
  ['the received status 503', formatJestFailure(200, 503), 'expected', 'Received: 503'],
  ['the expected status 503', formatJestFailure(503, 200), 'undecided', 'Received: 200'],
  ['the amount 500', formatJestFailure(250, 500), 'undecided', 'Received: 500'],
  [
    'the status 502 in node:assert',
    'AssertionError: Expected values to be equal:\n\n502 !== 200',
    'expected',
    '502',
  ],
  [
    'a wrong text in Playwright',
    '  1) a.spec.ts:3:1 › cart\n Error: Timed out 5000ms waiting for expect(locator).toHaveText(expected)\n' +
      ' Expected string: "1"\n Received string: "2"\n - expect.toHaveText with timeout 5000ms',
    'undecided',
    'Received string: "2"',
  ],
  [
    'a timeout in Playwright',
    '  1) cart\n Test timeout of 30000ms exceeded.',
    'expected',
    'timeout of 30000ms',
  ],
  [
    'a failed check of k6',
    ' ✓ is up\n ✗ has one order\n  ↳  90% — ✓ 9 / ✗ 1',
    'undecided',
    '✗ has one order | ↳',
  ],
  [
    'a failed request of k6',
    'msg="Request Failed" error="connection refused"\n ✗ is up',
    'expected',
    'refused',
  ],
  ['an unknown error', `TypeError: order is undefined\n${JEST_SUMMARY}`, 'expected', 'TypeError: order is'],
])('classifies and quotes %s', (_case, output, kind, quote) => {
  expect(classifyCommandFailure(output, [], {})).toEqual({ kind, quote: expect.stringContaining(quote) });
});

it.each([
  [{ assertion: /^ASSERTION/ }, 'assertion'],
  [{ assertion: /ECONNRESET/ }, 'assertion'],
  [{ assertion: /^ASSERTION/, expectedError: /2 times/ }, 'expected'],
])("lets the user's patterns %p decide first", (patterns, kind) => {
  expect(classifyCommandFailure(`start\n${ORDER} after ECONNRESET`, [], patterns).kind).toBe(kind);
});
