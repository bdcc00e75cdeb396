import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { needs, POSIX_SHELL } from '../../test/support/requirements.ts';
import { createComposeError, writeComposeFile } from './compose.ts';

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

needs(POSIX_SHELL).it('spreads a long value over variables that a program can be started with', () => {
  const content = 'ação 💸\n'.repeat(20_000);
  using written = writeComposeFile({ services: { db: { labels: { content } } } });

  const template = /\$\{[^"]+/.exec(readFileSync(written.files[0] ?? '', 'utf8'))?.[0];
  const output = execFileSync('sh', ['-c', `printf %s "${template}"`], {
    env: written.env,
    encoding: 'utf8',
  });
  expect(output === content).toBe(true);
});

it.each(['types.SSHKey', '*types.SSHKey'])('names the feature behind the error about %s', (type) => {
  const output = `json: error calling MarshalJSON for type ${type}: invalid character ':' after top-level value`;

  expect(createComposeError(output).message).toMatch(/`build\.ssh`.*`ssh: \[default\]`/);
});
