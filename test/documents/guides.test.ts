import { spawnSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { blocksOf } from '../support/fenced-blocks.ts';
import { GUIDES, TESTED_ELSEWHERE } from './guides.ts';
import { stepsOf } from './steps.ts';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';

it('follows every guide that has a command of the node', () => {
  const guides = globSync('docs/how-to/*.md')
    .filter((page) => blocksOf(read(page)).some(({ body }) => /docker compose |aethel |npm start/.test(body)))
    .map((page) => path.basename(page, '.md'));
  expect(guides.toSorted()).toEqual([...GUIDES, ...Object.keys(TESTED_ELSEWHERE)].toSorted());
});

it.each(GUIDES)('can paste the commands of the guide %s into the shell of a Mac', (guide) => {
  const scripts = stepsOf(read(`docs/how-to/${guide}.md`)).map(({ script }) => script);
  // An interactive zsh passes a comment on as arguments.
  expect(scripts.filter((script) => / # |\b(sudo|timeout|sed -i|sha256sum)\b/.test(script))).toEqual([]);
});

it('has no command that names compose files for the project of the guides', () => {
  const lines = globSync(['*.md', '{docs,ledger}/**/*.md', 'compose/*.yml']).flatMap((file) =>
    read(file).split('\n'),
  );
  expect(lines.filter((line) => /docker compose -f |export COMPOSE_FILE=/.test(line))).toEqual([]);
});

describe('compose/enable.sh', () => {
  const OWN = 'docker-compose.override.yml';

  needs(POSIX_SHELL).it('adds each overlay once, before the user’s file, and keeps the other lines', () => {
    const { cwd, enable } = checkout({
      '.env': `A='$x y'\nCOMPOSE_FILE="docker-compose.yml:mine.yml"\nB=2`,
      [OWN]: '# mine',
    });
    expect([enable('tls'), enable('tokens', 'tls')]).toEqual([0, 0]);
    const files = `docker-compose.yml:mine.yml:compose/tls.yml:compose/tokens.yml:${OWN}`;
    expect(read(`${cwd}/.env`)).toBe(`COMPOSE_FILE=${files}\nA='$x y'\nB=2\n`);
    expect(read(`${cwd}/${OWN}`)).toBe('# mine');
  });

  needs(POSIX_SHELL).it.each([
    [{}, OWN],
    [{ 'compose.override.yaml': '' }, 'compose.override.yaml'],
  ])('with %j keeps %s in use', (files, own) => {
    const { cwd, enable } = checkout(files);
    enable('tls');
    expect(read(`${cwd}/.env`)).toBe(`COMPOSE_FILE=docker-compose.yml:compose/tls.yml:${own}\n`);
    expect(globSync('*.override.*', { cwd })).toEqual([own]);
  });

  needs(POSIX_SHELL).it('changes nothing for an unknown name, or if the shell would hide the result', () => {
    const { cwd, env, enable } = checkout({ '.env': 'A=1\n' });
    expect(enable('tls', 'ssl')).toBe(2);
    env['COMPOSE_FILE'] = 'docker-compose.yml';
    expect(enable('tls')).toBe(2);
    expect(read(`${cwd}/.env`)).toBe('A=1\n');
  });
});

function checkout(files: Readonly<Record<string, string>>) {
  const cwd = newDirectory();
  const env: NodeJS.ProcessEnv = { PATH: process.env['PATH'] };
  cpSync('compose', `${cwd}/compose`, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(`${cwd}/${name}`, text);
  return {
    cwd,
    env,
    enable: (...names: readonly string[]) =>
      spawnSync(`${cwd}/compose/enable.sh`, names, { cwd, env }).status,
  };
}

function read(file: string): string {
  return readFileSync(file, 'utf8');
}
