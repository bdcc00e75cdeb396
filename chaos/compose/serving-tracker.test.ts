import { ServingTracker } from './serving-tracker.ts';

/** One answer each second: the class of its status, or `-` for a failure. The fault lies between the two texts. */
type Answers = readonly [before: string, after: string];

function backAt(nodes: readonly Answers[], f: string = 'probe'): number | null {
  const serving = new ServingTracker();
  const play = (phase: 0 | 1): void => {
    for (const [node, answers] of nodes.entries())
      for (const [i, answer] of answers[phase].split('').entries()) {
        const at = phase === 0 ? i - 100 : i;
        const outcome = answer === '-' ? 'fail' : 'ok';
        const asked = {
          f,
          node: `n${node}`,
          key: '',
          invokedAt: at,
          endedAt: at,
        } as const;
        serving.add({ ...asked, outcome, value: `${answer}xx` });
      }
  };
  play(0);
  serving.recordBaseline();
  play(1);
  const back = serving.computeStatus(0, 5);
  return 'restoredAt' in back ? back.restoredAt : null;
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
