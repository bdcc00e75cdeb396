import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { findPortabilityProblem, PORTABLE_PAGES, readCommands } from './portable-commands.ts';

it.each(PORTABLE_PAGES)('%s has only commands that work in sh, cmd and PowerShell', (page) => {
  const commands = readCommands(page);
  expect(commands).not.toEqual([]);
  expect(commands.flatMap((command) => findPortabilityProblem(command) ?? [])).toEqual([]);
});

it.each([
  'CI=true npm run chaos',
  'npm run chaos || echo failed',
  'npm ci && npm test',
  'npm ci # a comment',
  'npm run chaos "--" sweep --command \'npm test\'',
  'npm run chaos -- --full',
  'npm run chaos -- sweep --fail-fast',
  'rm -r my-shop',
])('refuses the command %s', (command) => {
  expect(findPortabilityProblem(command)).not.toBeNull();
});

it("sweeps the shop's own target in the README, with nothing but the bug added", () => {
  const readTarget = (name: string): object => parse(readFileSync(`chaos/examples/shop/${name}`, 'utf8'));
  expect(readTarget('target-double.yml')).toEqual({ ...readTarget('target.yml'), env: { BUG: 'double' } });
});
