import { readFileSync } from 'node:fs';
import { classifyCommandFailure, classifyTest } from './command-failure.ts';
import { parseFailedTest, splitIntoTests } from './failed-tests.ts';
import { parseJunitReport } from './junit-report.ts';
import { UsualOutput } from './usual-output.ts';

const ORDER = 'ASSERTION: the order exists 2 times';
const JEST_SUMMARY = 'Tests: 1 failed, 1 total\n'.repeat(200);
const TRACEBACK = 'Traceback (most recent call last):';
const HANDLING = 'During handling of the above exception, another exception occurred:';
const FROM_STATUS = '+  where 503 = <Response [503]>.status_code';
const JEST_RESET = '  ● pays\n\n    read ECONNRESET\n';

function formatJestFailure(expected: number, received: number, name = 'value'): string {
  return `  ● retries after ECONNRESET

    \u001B[2mexpect(\u001B[22mreceived).toBe(expected)

    Expected: ${expected}
    Received: ${received}

      11 |   // The request has timed out before.
    > 12 |   expect(${name}).toBe(${expected});
      at ConnectionError.run (shop.test.js:12:17)
`;
}

function readRecording(file: string): string {
  return readFileSync(new URL(`../test/runners/${file}`, import.meta.url), 'utf8');
}

describe('the recorded output of a runner', () => {
  /** These errors do not show what their tests have seen. */
  const UNDECIDED_TESTS: Readonly<Record<string, RegExp>> = {
    // Go prints the log of a retry like an error.
    go: /AfterARetry/,
    // This reporter leaves out the message of a DOMException.
    'node-tap': /timeout/,
    // This summary cuts each error to the width of the terminal.
    'pytest-summary': /refused|not_ok|raised|parsed|deadlock|retry/,
  };

  it.each([
    ...Object.entries({
      pytest: 11,
      jest: 11,
      vitest: 11,
      node: 11,
      playwright: 10,
      go: 10,
      junit5: 7,
    }).flatMap(([runner, count]) => [[`${runner}.txt`, count] as const, [`${runner}.xml`, count] as const]),
    ['pytest-bank.txt', 7],
    ['jest-bank.txt', 7],
    ['go-bank.txt', 5],
    ['pytest-short.txt', 11],
    ['pytest-summary.txt', 11],
    ['unittest.txt', 4],
    ['node-tap.txt', 11],
    ['mocha.txt', 11],
    ['go-verbose.txt', 10],
    ['junit4.txt', 5],
    ['surefire.txt', 5],
    ['surefire-reports/TEST-VintageTest.xml', 5],
  ] as const)('in %s shows what each of %i failed tests has seen', (file, count) => {
    const text = readRecording(file);
    const tests = file.endsWith('.xml') ? parseJunitReport(text) : splitIntoTests(text).slice(1);
    const [, undecidedName] =
      Object.entries(UNDECIDED_TESTS).find(([prefix]) => file.startsWith(prefix)) ?? [];
    const getTrueKind = (name: string): string => {
      if (/unclear/i.test(name) || undecidedName?.test(name) === true) return 'undecided';
      return /wrong/i.test(name) ? 'assertion' : 'expected';
    };

    expect(tests.map((test) => [test.name, classifyTest(test, {}).kind])).toEqual(
      tests.map(({ name }) => [name, getTrueKind(name)]),
    );
    expect(tests).toHaveLength(count);
  });

  it.each([
    ['pytest.txt', 'test_wrong_value_before_a_handler | assert 2 == 1'],
    ['vitest.txt', 'wrong value | AssertionError: expected 2 to be 1'],
    [
      'node.txt',
      'wrong value | AssertionError [ERR_ASSERTION]: Expected values to be strictly equal: | 2 !== 1',
    ],
    ['playwright.txt', 'Expected: 1 | Received: 2'],
    ['go-verbose.txt', 'TestWrongValue | shop_test.go:27: count = 2, want 1'],
    ['surefire.txt', 'expected:<1> but was:<2>'],
  ])('in %s counts as its wrong value, also with Windows line ends', (file, quote) => {
    expect(classifyCommandFailure(readRecording(file).replaceAll('\n', '\r\n'), [], {})).toEqual({
      kind: 'assertion',
      quote: expect.stringContaining(quote),
    });
  });

  it("does not excuse pytest's last test with another test's error in the summary", () => {
    const output = readRecording('pytest.txt').replace(
      'requests.exceptions.Connection...',
      'ConnectionError',
    );

    expect(classifyCommandFailure(output, [], { expectedError: /handler|retry/ })).toEqual({
      kind: 'assertion',
      quote: 'test_wrong_value | assert 2 == 1',
    });
  });
});

it.each([
  ['assert 501 == 500', 'assertion'],
  ['assert 0 == 1', 'assertion'],
  ["assert 'a' in ['b']", 'assertion'],
  ['expected: 1\nbut was: 2', 'assertion'],
  [`assert 503 in (200, 201)\n${FROM_STATUS}`, 'expected'],
  [`assert 503 < 400\n${FROM_STATUS}`, 'expected'],
  ['Expected: < 500\nReceived: 502\n> 1 | expect(response.status).toBeLessThan(500);', 'expected'],
  ['Error: expected 201 "Created", got 500 "Internal Server Error"', 'expected'],
  ['- Expected\n+ Received\n- "status": 200,\n+ "status": 503,', 'expected'],
  ['E   Failed: the order was not fulfilled within 10 s', 'late'],
  ['Error: the job is still pending after 20 attempts', 'late'],
  ['Error: no mail arrived in time', 'late'],
  ['Error: the order was not cancelled, although it was not paid within 10 s', 'undecided'],
  ['Error: the order is not in 2 shipments', 'undecided'],
  ['AssertionError: not shipped within 10 s\nassert 2 == 1', 'assertion'],
  ['assert 200 == 503', 'undecided'],
  ['assert 404 == 200', 'undecided'],
  ['Expected: 1\nReceived: undefined', 'undecided'],
  ['- Expected\n+ Received\n- "count": 1,\n+ "error": "try again",', 'undecided'],
  ['AssertionError: charged twice after the request timed out\nassert 2 == 1', 'undecided'],
  ['- Expected\n+ Received\n- "count": 1,\n+ "count": 2,\n  "lastAttempt": "timed out",', 'undecided'],
  ['total < 0', 'undecided'],
  ['assert 500 == 200', 'undecided'],
  ['Expected: 400\nReceived: 429', 'undecided'],
  ['> assert balance == 200\nE   assert 503 == 200', 'undecided'],
  ['> assert get("/status").balance == 200\nE   assert 500 == 200', 'undecided'],
  ["E   assert 500 == 200\nE    +  where 500 = Order(status='paid', total=500).total", 'undecided'],
  ['E   assert 500 == 201\nE    +  where 500 = <Response [500]>.status_code', 'expected'],
  ['Expected: 200\nReceived: 500\n  1 | expect(\n  2 |   response.status,\n> 3 | ).toBe(200);', 'expected'],
  ['java.lang.AssertionError: Status expected:<200> but was:<500>', 'expected'],
  ['assert 0 == 200', 'undecided'],
  ['a_test.go:12: status = 0, want 200', 'expected'],
  ['AssertionError: the request timed out', 'undecided'],
  ['AssertionError: stored: ECONNRESET\nassert False', 'undecided'],
  ['> assert response.ok, response.reason\nE   AssertionError: Bad Gateway\nE   assert False', 'expected'],
  ['Error: the order was stored although the request timed out', 'undecided'],
  ['Error: the request timed out, but the order was stored', 'undecided'],
  ['Error: gave up after 3 attempts: the request timed out', 'expected'],
  ['a_test.go:12: request canceled while waiting for connection (Client.Timeout exceeded)', 'expected'],
  ['E   Failed: the request timed out', 'undecided'],
  ['AssertionError: timed out\n> 1 | t.ok(orders.length === 1);', 'undecided'],
  ["assert 'timed out' == 'paid'", 'undecided'],
  ["assert '<html><body>Oops</body></html>' == 'pong'", 'undecided'],
  ["assert {'message': 'b'} == {'message': 'a'}", 'assertion'],
  ['AssertionError: expected 2300 to be below 1000', 'undecided'],
  ['a_test.go:12: got 2.3s, want 1s', 'undecided'],
  ['> assert balance >= 0\nE   assert -5 >= 0', 'assertion'],
  [`E   assert 2 == 1\n${HANDLING}\nE   assert 503 == 200`, 'undecided'],
  [`E   assert not [1]\n${HANDLING}\nE   ConnectionError: the clean-up was refused`, 'undecided'],
  ['a_test.go:12: expected status code 200, got 503', 'expected'],
  ['a_test.go:12: expected HTTP 201, got 500: {"message":"later"}', 'expected'],
  ['AssertionFailedError: expected: <201 CREATED> but was: <500 INTERNAL_SERVER_ERROR>', 'expected'],
  ['AssertionError: expected Response{ …} to have status code 200 but got 503', 'undecided'],
  ["AssertionError: assert '503' == '200'", 'expected'],
  ['assert <HTTPStatus.SERVICE_UNAVAILABLE: 503> == 200', 'expected'],
  [`assert 503 in range(200, 300)\n${FROM_STATUS}`, 'expected'],
  ['assert 507 == 201', 'undecided'],
  ['assert 500 != 500', 'undecided'],
  ['assert [201, 503] == [201, 201]', 'undecided'],
  ["assert (503, '') == (200, 'ok')", 'undecided'],
  ['a_test.go:12: expected status OK, got 503', 'undecided'],
  ['Error: expected "Content-Type" matching /json/, got "text/html"', 'undecided'],
  ['assert 500 == 200.5', 'assertion'],
  ["assert [{'id': 1, 'note': 'timed out'}, {'id': 2}] == [{'id': 1}]", 'undecided'],
  ['- Expected\n+ Received\n+ Object {\n+ "id": 2,\n+ "note": "timed out",\n+ },', 'undecided'],
  [`E   assert 2 == 1\n${HANDLING}\nE   ConnectionError: the clean-up was refused`, 'undecided'],
  [`${TRACEBACK}\nAssertionError: 2 != 1\n${HANDLING}\n${TRACEBACK}\nConnectionError: refused`, 'undecided'],
  [`E   assert 503 == 200\n${HANDLING}\nE   ConnectionError: the clean-up was refused`, 'expected'],
  [`E   assert 503 == 200\n${HANDLING}\nE   assert 2 == 1`, 'assertion'],
])('classifies the error %j as %s', (text, kind) => {
  expect(classifyTest(parseFailedTest('orders', text), {}).kind).toBe(kind);
});

it.each([
  ['a plain assertion', ORDER, 'undecided', ORDER],
  ['an assertion before a logged error', `${ORDER}\nclean-up: ECONNRESET`, 'undecided', ORDER],
  ['an assertion after a logged retry', `retrying after ECONNRESET\n${ORDER}`, 'undecided', ORDER],
  [
    'a wrong value in jest, before a long summary',
    formatJestFailure(1, 2) + JEST_SUMMARY,
    'assertion',
    'retries after ECONNRESET | expect(received).toBe(expected) | Expected: 1 | Received: 2',
  ],
  [
    'a wrong value next to a broken connection',
    formatJestFailure(1, 2) + JEST_RESET,
    'assertion',
    'Received: 2',
  ],
  ['a broken connection', JEST_RESET + JEST_SUMMARY, 'expected', 'pays | read ECONNRESET'],
  ['the received status 503', formatJestFailure(200, 503, 'response.status'), 'expected', 'Received: 503'],
  ['the expected status 503', formatJestFailure(503, 200), 'undecided', 'Received: 200'],
  ['the amount 500', formatJestFailure(250, 500), 'assertion', 'Received: 500'],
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
    'assertion',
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
  ['a status check of k6 after a failed request', readRecording('k6-refused.txt'), 'expected', 'refused'],
  [
    'another check of k6 after a failed request',
    readRecording('k6-unclear.txt'),
    'undecided',
    'has one order',
  ],
  [
    'a status check of k6 that fails more often than requests do',
    readRecording('k6-refused.txt').replace('✗ 1', '✗ 2'),
    'undecided',
    'status is 200',
  ],
  ['free text before a logged error', 'two orders\nclean-up: ECONNRESET', 'undecided', 'two orders'],
  ['free text after a logged error', 'warning: ECONNRESET\n  two orders', 'undecided', 'two orders'],
  [
    'a failed request in make',
    'curl: (52) Empty reply from server\nmake: *** [e2e] Error 52',
    'expected',
    '52',
  ],
  [
    "Python's traceback of a failed request",
    `${TRACEBACK}\n  File "a.py", line 1\n    get()\nKeyError: 1\n\n${HANDLING}\n\n` +
      `${TRACEBACK}\n  File "a.py"\nConnectionError`,
    'expected',
    'ConnectionError',
  ],
  ['an assertion after one about a status', `Assertion: expected 200, got 503\n${ORDER}`, 'undecided', ORDER],
  [
    'an assertion before one about a status',
    `${ORDER}\nAssertion: expected 200, got 503`,
    'undecided',
    ORDER,
  ],
  ['a comparison after a logged retry', 'retry after ECONNRESET\ntotal: got 2, want 1', 'undecided', 'got 2'],
  [
    "the status 503 in a script's uncaught assertion",
    'node:assert:1\nthrow new AssertionError(obj);\n^\n' +
      'AssertionError: Expected values to be equal:\n503 !== 200\nNode.js v26.0.0',
    'expected',
    '503',
  ],
  [
    "a test whose name leaves no room for its error in pytest's summary",
    'FAILED a.py::test_with_a_long_name\nFAILED a.py::test_b - ConnectionError',
    'undecided',
    'test_with_a_long_name',
  ],
  ['an unknown error', `TypeError: order is undefined\n${JEST_SUMMARY}`, 'undecided', 'TypeError: order is'],
])('classifies and quotes %s', (_case, output, kind, quote) => {
  expect(classifyCommandFailure(output, [], {})).toEqual({ kind, quote: expect.stringContaining(quote) });
});

it.each([
  ['t.Log("ordering")', 'expected'],
  ['t.Error("ordering")', 'undecided'],
])('counts the message of %s before a failed request as %s', (statement, kind) => {
  const test = parseFailedTest('TestOrders', 'a_test.go:1: ordering\na_test.go:2: connection refused');

  expect(classifyTest(test, { readSource: () => [statement, 't.Fatal(err)'] }).kind).toBe(kind);
});

it('ignores a line of a script whose numbers differ between successful runs', () => {
  const usualOutput = new UsualOutput();
  for (const id of [17, 18]) usualOutput.add(`order ${id} has 1 item`);
  const classify = (line: string): string =>
    classifyCommandFailure(`${line}\nread ECONNRESET`, [], { usualOutput }).kind;

  expect(['order 19 has 1 item', 'order 19 has 2 item'].map(classify)).toEqual(['expected', 'undecided']);
});

it.each([
  [{ assertion: /^ASSERTION/ }, 'assertion'],
  [{ assertion: /ECONNRESET/ }, 'assertion'],
  [{ assertion: /^ASSERTION/, expectedError: /2 times/ }, 'expected'],
])("lets the user's patterns %p decide first", (patterns, kind) => {
  expect(classifyCommandFailure(`start\n${ORDER} after ECONNRESET`, [], patterns).kind).toBe(kind);
});
