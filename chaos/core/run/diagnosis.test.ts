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
  expect(extractLastLogLines(logOf([1, ...CRASH]))).toBe(`${CRASH[0]}\n${CRASH[2]}\n${CRASH.at(-1)}`);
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
