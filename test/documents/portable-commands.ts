/** The commands that must mean the same in sh, cmd and PowerShell. */
import { readFileSync } from 'node:fs';
import { blocksOf } from '../support/fenced-blocks.ts';

export const PORTABLE_PAGES = [
  'README.md',
  'LEIA-ME.md',
  'docs/tutorials/first-fault.md',
  'docs/tutorials/own-system.md',
];

/** Each pattern matches a command that at least one of the shells treats differently. */
const PITFALLS: readonly (readonly [pattern: RegExp, problem: string])[] = [
  [/^(?!(npm|npx|node|docker|git) )/, 'it does not begin with a program that all systems have'],
  [/[^\w ./:="-]/, 'it has a character that is special in one of the shells, such as |, $ or #'],
  [/^np[mx] (.* )?-- (.* )?-/, 'PowerShell can drop the -- before the options; write "--"'],
];

export function readCommands(page: string): readonly string[] {
  return blocksOf(readFileSync(page, 'utf8'))
    .filter(({ language }) => language === 'sh')
    .flatMap(({ body }) => body.trimEnd().split('\n'));
}

/** @returns null if the command is portable */
export function findPortabilityProblem(command: string): string | null {
  const pitfall = PITFALLS.find(([pattern]) => pattern.test(command));
  return pitfall === undefined ? null : `${command}: ${pitfall[1]}`;
}
