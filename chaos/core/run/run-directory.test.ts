import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../test/support/directory.ts';
import { findRun } from './run-directory.ts';

it('tells a sweep, which has many runs, from a name that does not exist', () => {
  const results = newDirectory();
  const trial = path.join(results, 'sweep', 'trial');
  mkdirSync(trial, { recursive: true });
  writeFileSync(path.join(trial, 'results.json'), '{}');

  expect(findRun('sweep/trial', results)).toBe(realpathSync(trial));
  expect(() => findRun('sweep', results)).toThrow(
    'sweep is not the directory of a run. A sweep has many runs',
  );
  expect(() => findRun('swep', results)).toThrow('there is no run swep');
});
