import { existsSync, readFileSync } from 'node:fs';
import { writeComposeFile } from './compose.ts';

it('keeps the values of a project out of its compose file, and removes the file', () => {
  const written = writeComposeFile({ db: { environment: { PASSWORD: 'hun$$ter2' }, init: true } });
  const text = readFileSync(written.file, 'utf8');
  written[Symbol.dispose]();

  expect(JSON.parse(text)).toEqual({ db: { environment: { PASSWORD: '${LAB_TEXT_0}' }, init: true } });
  expect(written.env).toEqual({ LAB_TEXT_0: 'hun$ter2' });
  expect(existsSync(written.file)).toBe(false);
});
