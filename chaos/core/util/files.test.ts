import { z } from 'zod';
import { parseText } from './files.ts';

it('reports a misspelt key before the key that is therefore missing', () => {
  const schema = z.strictObject({ name: z.string(), steps: z.array(z.string()) });

  expect(() => parseText('name: a\nstep: []\n', schema, 'a.yml')).toThrow(
    /^a\.yml:2: Unrecognized key: "step"\. The valid keys are name, steps\na\.yml:1: steps: /,
  );
});

it('describes a missing key with the type, the range and the meaning of its value', () => {
  const schema = z.strictObject({ hogs: z.int().min(1).max(16).describe('The number of processes.') });

  expect(() => parseText('{}', schema, 'a.yml')).toThrow(
    'hogs: this key is required, but missing. Add it with a value of the type number, from 1 to 16. ' +
      'Meaning: The number of processes.',
  );
});
