import { existsSync, readFileSync } from 'node:fs';
import { writeComposeFile } from './compose.ts';

it('keeps the values of a project out of its compose file, and removes the file', () => {
  const written = writeComposeFile({ services: { db: { labels: { PASSWORD: 'hun$$ter2', init: true } } } });
  const [file = ''] = written.files;
  const text = readFileSync(file, 'utf8');
  written[Symbol.dispose]();

  expect(JSON.parse(text)).toEqual({
    services: { db: { labels: { PASSWORD: '${LAB_TEXT_0}', init: true } } },
  });
  expect(written.env).toEqual({ LAB_TEXT_0: 'hun$ter2' });
  expect(existsSync(file)).toBe(false);
});
