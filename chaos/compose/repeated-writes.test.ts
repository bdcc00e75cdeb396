import { repeatedWritesChecker, WRITE_EVENT } from './repeated-writes.ts';

/**
 * Evaluates writes to one table. A letter is the content of a write, and `!` marks a lost response. The word `remove`
 * is a deletion from another table, which may cascade.
 */
function evaluate(words: string, effect: 'insert' | 'post' = 'insert') {
  const state = repeatedWritesChecker.begin([], () => {
    throw new Error('the checker has no shared state');
  });
  for (const [time, word] of words.split(' ').entries()) {
    const content = { contentId: word.codePointAt(0) ?? 0, isResponseLost: word.endsWith('!') };
    const write = {
      effect: word === 'remove' ? ('remove' as const) : effect,
      name: 'W',
      collection: word === 'remove' ? 'customers' : 'orders',
      ...content,
    };
    state.add({ ...WRITE_EVENT.createOp(write, 'db'), time });
  }
  return state.evaluate();
}

it.each(['a b x! c x', 'a b x! x! x c', 'remove a b c x! x remove'])(
  'finds the duplicate in: %s',
  (writes) => {
    expect(evaluate(writes)).toMatchObject({
      verdict: 'fail',
      violations: [
        { what: expect.stringContaining('db committed "W" twice'), at: writes.split(' ').indexOf('x!') },
      ],
    });
  },
);

it.each([
  ['the write is not repeated', 'a b c x! d'],
  ['no response was lost', 'a b c x x'],
  ['only the repetition has lost its response', 'a b c x x!'],
  ['the first row was deleted before the retry', 'a b c x! remove x'],
])('reports nothing if %s', (_, writes) => {
  expect(evaluate(writes)).toMatchObject({ verdict: 'pass', detail: expect.not.stringContaining('warning') });
});

it.each([
  ['the workload always writes the same', 'x x x! x x'],
  ['the workload repeats other writes', 'a b c a x! x'],
  ['the workload sends the write again later', 'a b c x! x x'],
  ['too few other writes were seen', 'a x! x'],
])('only warns if %s', (_, writes) => {
  expect(evaluate(writes)).toMatchObject({ verdict: 'pass', detail: expect.stringContaining('cannot tell') });
});

it('only warns of a repeated POST, and not even that if the same POST is usual', () => {
  expect(evaluate('a b c x! x', 'post')).toMatchObject({
    verdict: 'pass',
    detail: expect.stringContaining('its headers have no idempotency key'),
  });
  expect(evaluate('x x x! x', 'post').detail).not.toContain('warning');
});
