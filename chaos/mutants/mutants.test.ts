import { newDirectory } from '../../test/support/directory.ts';
import { DIALECT } from '../lattice/dialect.ts';
import { SCENARIOS } from '../lattice/scenarios/index.ts';
import { MUTANTS } from './mutants.ts';
import { hunt } from './hunt.ts';
import { edited } from './edits.ts';
import { renderHunt } from './text.ts';

const BY_NAME = MUTANTS.map((mutant) => [mutant.name, mutant] as const);

describe('a mutant', () => {
  it.each(BY_NAME)(
    'names a scenario, and checkers of it that can catch it: %s',
    (_name, { scenario, caughtBy }) => {
      const names = DIALECT.checkersOf(SCENARIOS.get(scenario)?.claims ?? {}).map((checker) => checker.name);
      expect([...names, 'limits']).toEqual(expect.arrayContaining([...caughtBy]));
    },
  );
});

it('there are ten at least, and no two of one name', () => {
  expect(MUTANTS.length).toBeGreaterThanOrEqual(10);
  expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
});

it('an interrupted hunt counts no run that did not end, and says what is left', async () => {
  const interrupt = new AbortController();
  const found = await hunt({
    mutants: MUTANTS.slice(0, 2),
    nodes: 3,
    seed: 1,
    resultsIn: newDirectory(),
    signal: interrupt.signal,
    progress: () => interrupt.abort(),
    ended: () => {},
  });
  expect(found.outcomes).toEqual([]);
  expect(renderHunt(found)).toContain('0 of 0 caught; interrupted, 2 not tried');
}, 60_000);

describe('an edit at a mutation point', () => {
  const source =
    'a();\n  // mutation point: sum\n  const sum = add(\n    1,\n    2,\n  );\n  // mutation point: loop\n  for (;;) {\n  }\n';

  it('replaces the statement that the mutation point marks, however many lines it has', () => {
    const code = (statement: string): string => `log(); ${statement} sum += 1;`;
    expect(edited({ point: 'sum', code }, source)).toContain(
      'log(); const sum = add(\n    1,\n    2,\n  ); sum += 1;\n',
    );
  });

  it('replaces only the head of a statement that has a block', () => {
    expect(edited({ point: 'loop', code: () => 'while (true) {' }, source)).toContain(
      'while (true) {\n  }\n',
    );
  });

  it('fails where there is no such mutation point, or where it changes nothing', () => {
    expect(() => edited({ point: 'gone', code: () => '' }, source)).toThrow(
      'there is no mutation point gone',
    );
    expect(() => edited({ point: 'sum', code: (it) => it }, source)).toThrow('changes nothing');
  });
});
