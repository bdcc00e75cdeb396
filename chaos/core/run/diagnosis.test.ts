import { FAULT_EVENT, LAB_EVENTS } from '../history/events.ts';
import { CheckerSet } from '../checker.ts';
import { staysUpChecker } from '../stays-up-checker.ts';
import { DiagnosisBuilder, formatDiagnosis, extractLastLogLines } from './diagnosis.ts';

const CRASH = [
  'node:events:487',
  "      throw er; // Unhandled 'error' event",
  'Error: Connection terminated unexpectedly',
  ...Array.from({ length: 200 }, (_, i) => `  field${i}: [Function: error],`),
  '}',
  'Node.js v24.1.0',
];

it('names the first error since the fault, the new kinds of line, and the reasons of failed calls', () => {
  const diagnosis = diagnosed({
    api: logOf(
      [-5, 'error: of an earlier run'],
      [1, 'GET /a 200', 'error: usual 1'],
      [11, 'GET /a 503', 'error: usual 2'],
      [12, ...CRASH],
    ),
    db: logOf([-5, 'ready', 'FATAL: old'], [11, 'ready', 'FATAL: old']),
    redis: logOf([1, 'ready'], [11, 'ready']),
  });
  expect(formatDiagnosis(diagnosis)).toEqual([
    'calls that failed:',
    '  2 × shop.buy: 503 order 1',
    'messages that first appeared after a fault in the log of api, which exited unexpectedly once:',
    '  1 × Error: Connection terminated unexpectedly',
    '  1 × node:events:487',
    '  1 × Node.js v24.1.0',
    'messages that first appeared after a fault in the log of db:',
    '  1 × FATAL: old',
  ]);
  expect(diagnosis.links).toEqual([
    { from: 'api', to: 'db', isBroken: true },
    { from: 'worker', to: 'db', isBroken: false },
  ]);
});

it('counts and shows a death that the target excuses', () => {
  const checkers = new CheckerSet([staysUpChecker], ['api']);
  checkers.add({ ...LAB_EVENTS.died.createOp({ exitCode: 1, said: '', isExcused: true }, 'api'), time: 1 });
  expect(checkers.evaluate()).toMatchObject([
    { verdict: 'pass', detail: expect.stringContaining('api 1 ×') },
  ]);
});

it('finds the last words of a process before a dumped object', () => {
  expect(extractLastLogLines(logOf([1, ...CRASH]))).toBe('Error: Connection terminated unexpectedly');
});

describe.each([
  {
    language: 'Node.js',
    error: 'Error: lost',
    frame: 'pay (/app/cart.js:3:9)',
    trace: [
      '\u001B[31mError: lost\u001B[39m',
      '\u001B[90m    at TCP.onStreamRead (node:internal/stream:1:2)\u001B[39m',
      '    at Client.query (/app/node_modules/pg/client.js:5:6)',
      '    at pay (/app/cart.js:3:9)',
      '    at main (/app/main.js:1:1) {',
      '}',
      'Node.js v24.1.0',
      'npm error code 1',
    ],
  },
  {
    language: 'a library of Node.js',
    error: 'Error: lost',
    frame: 'Client.query (/app/node_modules/pg/client.js:5:6)',
    trace: [
      'Error: lost',
      '    at TCP.onStreamRead (node:internal/stream:1:2)',
      "Emitted 'error' event on Client instance at:",
      '    at Client.query (/app/node_modules/pg/client.js:5:6)',
    ],
  },
  {
    language: 'Python',
    error: 'ConnectionError: lost',
    frame: 'File "/app/cart.py", line 3, in pay',
    trace: [
      'Traceback (most recent call last):',
      '  File "/app/main.py", line 1, in <module>',
      '    pay()',
      '  File "/app/cart.py", line 3, in pay',
      '  File "/usr/lib/python3.12/site-packages/redis/client.py", line 5, in get',
      '  File "/usr/lib/python3.12/socket.py", line 7, in read',
      'ConnectionError: lost',
    ],
  },
  {
    language: 'Java',
    error: 'Exception in thread "main" java.sql.SQLException: lost',
    frame: 'com.shop.Cart.pay(Cart.java:3)',
    trace: [
      'Exception in thread "main" java.sql.SQLException: lost',
      '\tat java.base/java.net.Socket.read(Socket.java:7)',
      '\tat org.postgresql.Driver.query(Driver.java:5)',
      '\tat com.shop.Cart.pay(Cart.java:3) ~[app.jar:1.0]',
    ],
  },
  {
    language: 'Go',
    error: 'panic: lost',
    frame: '/app/cart.go:3',
    trace: [
      'panic: lost',
      '',
      'goroutine 1 [running]:',
      'panic({0x4a, 0x5b})',
      '\t/usr/local/go/src/runtime/panic.go:7 +0x1',
      'main.(*Cart).failPayment(0x0)',
      '\t/app/cart.go:3 +0x1d',
      'exit status 2',
    ],
  },
  {
    language: 'PHP',
    error: 'PHP Fatal error: Uncaught PDOException: lost in /app/vendor/db.php:5',
    frame: '/app/cart.php(3): query()',
    trace: [
      'PHP Fatal error: Uncaught PDOException: lost in /app/vendor/db.php:5',
      'Stack trace:',
      '#0 /app/cart.php(3): query()',
      '#1 {main}',
    ],
  },
])('a trace of $language', ({ error, frame, trace }) => {
  const log = logOf([1, 'error: old', '    at old (/app/old.js:1:1)', 'warn: slow'], [11, ...trace]);

  it('gives a crash its error and the frame of the cause', () => {
    expect(extractLastLogLines(log)).toBe(`${error}\n  at ${frame}`);
  });

  it('gives the first error the same frame', () => {
    expect(formatDiagnosis(diagnosed({ api: log })).slice(3, 5)).toEqual([
      `  1 × ${error}`,
      `      at ${frame}`,
    ]);
  });
});

it('leaves old errors and warnings out of the text of a crash', () => {
  const log = logOf(
    [1, 'Error: old', '    at old (/app/old.js:1:1)'],
    [60_000, '\u001B[33mwarn\u001B[39m --- failed to load a plugin', 'the database is locked'],
  );
  expect(extractLastLogLines(log)).toBe('the database is locked');
});

/** The fault begins at 10 ms. */
function diagnosed(logs: Readonly<Record<string, string>>) {
  const diagnosing = new DiagnosisBuilder();
  const failed = (time: number, error: string) =>
    ({ process: 1, type: 'info', f: 'shop.buy', value: null, time, error }) as const;
  const spec = { kind: 'link', nodes: ['db'], from: ['api'] };
  const fault = FAULT_EVENT.createOp({
    id: 0,
    phase: 'begun',
    spec,
    label: '',
    effect: 'blurred',
    destroysState: false,
    nodes: ['db'],
  });
  const death = { ...LAB_EVENTS.died.createOp({ exitCode: 1, said: '', isExcused: true }, 'api'), time: 13 };
  for (const op of [
    failed(1, 'early'),
    { ...fault, time: 10 },
    failed(11, '503 order 1'),
    failed(12, '503 order 2'),
    death,
  ])
    diagnosing.add(op);
  return diagnosing.build(
    new Map(Object.entries(logs)),
    [
      ['api', 'db'],
      ['worker', 'db'],
    ],
    (ms) => ms - 1_000,
  );
}

function logOf(...parts: (readonly [at: number, ...lines: string[]])[]): string {
  return parts
    .flatMap(([at, ...lines]) => lines.map((line) => `${new Date(1_000 + at).toISOString()} ${line}\n`))
    .join('');
}
