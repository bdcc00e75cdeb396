import { always, InvariantError } from './assertions.ts';

it('throws the sentence of a broken invariant, and nothing otherwise', () => {
  expect(() => always(true, 'it holds')).not.toThrow();
  expect(() => always(false, 'it holds')).toThrow(new InvariantError('invariant broken: it holds'));
});
