import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { ensureTokenFile } from './api-token.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

it('makes a token once, and takes another one where the environment has it', () => {
  const file = join(newDirectory(), 'api.token');
  const token = (): string => readFileSync(file, 'utf8').trim();
  expect(ensureTokenFile(file, {})).toBe('made');
  const random = token();
  expect(random).toMatch(/^[0-9a-f]{64}$/);
  expect(ensureTokenFile(file, { AETHEL_API_TOKEN: '' })).toBe('kept');
  expect(token()).toBe(random);

  const own = { AETHEL_API_TOKEN: 'f1c9-7ab2-44de-90b3' };
  expect([ensureTokenFile(file, own), ensureTokenFile(file, own), ensureTokenFile(file, {})]).toEqual([
    'changed',
    'kept',
    'kept',
  ]);
  expect(token()).toBe(own.AETHEL_API_TOKEN);
  expectFileMode(file, 0o400);
  expect(() => ensureTokenFile(file, { AETHEL_API_TOKEN: 'changeme-changeme' })).toThrow('can be guessed');
  expect(token()).toBe(own.AETHEL_API_TOKEN);
});
