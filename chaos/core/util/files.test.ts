import { z } from 'zod';
import { parseText } from './files.ts';

it('reports a misspelt key before the key that is therefore missing', () => {
  const schema = z.strictObject({ name: z.string(), steps: z.array(z.string()) });

  expect(() => parseText('name: a\nstep: []\n', schema, 'a.yml')).toThrow(
    /^a\.yml:2: Unrecognized key: "step"\. The valid keys are name, steps\na\.yml:1: steps: /,
  );
});
