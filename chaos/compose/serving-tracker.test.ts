import { ServingTracker } from './serving-tracker.ts';

/** One answer each second: the class of its status, or `-` for a failure. The fault lies between the two texts. */
type Answers = readonly [before: string, after: string];

function backAt(
  nodes: readonly Answers[],
  f: string = 'probe',
  knownFailureShare: number | null = null,
): number | null {
  const serving = new ServingTracker(knownFailureShare);
  addAnswers(
    serving,
    nodes.map(([before]) => before),
    f,
    -100,
  );
  serving.recordBaseline();
  addAnswers(
    serving,
    nodes.map(([, after]) => after),
    f,
    0,
  );

  const back = serving.computeStatus(0, 5);
  return 'restoredAt' in back ? back.restoredAt : null;
}

function addAnswers(
  serving: ServingTracker,
  answersByNode: readonly string[],
  f: string,
  startTime: number,
): void {
  for (const [node, answers] of answersByNode.entries()) {
    for (const [index, answer] of answers.split('').entries()) {
      const at = startTime + index;
      const outcome = answer === '-' ? 'fail' : 'ok';
      serving.add({ f, node: `n${node}`, invokedAt: at, endedAt: at, outcome, value: `${answer}xx` });
    }
  }
}

const STEADY: Answers = ['222222', '22222222'];

const CASES: readonly (readonly [name: string, at: number | null, ...nodes: Answers[]])[] = [
  ['the last node is back', 2, STEADY, ['222222', '--222222']],
  ['one node never serves again', null, STEADY, ['222222', '--------']],
  ['one node is not asked again', null, STEADY, ['222222', '']],
  ['a node answers with another class of status', null, ['222222', '44444444']],
  ['a node that asked for a password no longer does', null, ['444444', '22222222']],
  ['a node has not served for long', null, ['222222', '----222']],
  ['a node serves for a while and breaks again', null, ['222222', '2222222-']],
  ['a node now fails every third request', null, ['222222', '22-22-22-22-22']],
  ['a node fails every third request, as it did before', 0, ['22-22-22', '22-22-22-22-22']],
  ['a node that failed now and then fails for good', null, ['22-22-22', '2222222-----']],
  ['a node that failed once now fails most of the time', null, ['2-22222222', '2----2---2----2']],
  ['a node that failed once succeeds once, and then rarely', null, ['2-22222222', '22222222222---2---2']],
  ['a node was still warming up at first', 0, ['444222222', '22222222']],
  ['a node did not serve before either', 0, STEADY, ['------', '--------']],
];

for (const [name, at, ...nodes] of CASES)
  it(`says that service is ${at === null ? 'not back' : 'back'} if ${name}`, () => {
    expect(backAt(nodes)).toBe(at);
  });

it('lets the primary move', () => {
  const [deposed, promoted]: readonly [Answers, Answers] = [
    ['222222', '--------'],
    ['------', '-2222222'],
  ];
  expect(backAt([deposed, promoted], 'add')).toBe(1);
});

it('does not let a damaged project set its own standard if the share of errors is known', () => {
  expect(backAt([['22-22-22', '22-22-22-22-22']], 'probe', 0)).toBeNull();
});

it.each([
  ['most requests fail on the only node', ['2---2---2---'], '9 of 12 probe requests failed: refused'],
  ['the only node has stopped serving', ['22222222-----'], '5 of 13 probe requests failed: refused'],
  ['a few requests fail', ['222-222-222'], null],
  ['one of two nodes serves', ['2-------', '22222222'], null],
])('knows whether the project works before any fault if %s', (_situation, answersByNode, problem) => {
  const serving = new ServingTracker();
  addAnswers(serving, answersByNode, 'probe', 0);

  expect(serving.findBaselineProblem()).toBe(problem);
});
