import { mkdirSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import path from 'node:path';
import { runInNewContext } from 'node:vm';
import { newDirectory } from '../../../chaos/test/support/directory.ts';
import { addProbes, withProbes } from './probes.ts';

it('reaches the probes of functions that run and of conditions that hold, and changes no result', () => {
  const source = `
    // é, so that bytes and characters differ
    const curried: unknown = (a: number) => (b: number) => ({ sum: a + b });
    class Shape { get area() { return 1; } #unused() {} }
    function idle() { return () => 0; }
    sometimes(1 > 2 || 2 > 3, 'never');
    sometimes(1 < 2 || 2 > 3, 'at once');
    curried(1)(2).sum + new Shape().area;`;
  const [names, reached]: [(string | null)[], unknown[]] = [[], []];
  const code = stripTypeScriptTypes(withProbes(source, (_, name) => names.push(name) - 1));
  const context = { sometimes: () => {}, __reached: (number: number) => reached.push(names[number]) };
  expect(runInNewContext(code, context)).toBe(4);
  expect(names).toEqual(['curried', null, 'area', '#unused', 'idle', null, 'never', 'at once']);
  expect(reached).toEqual(['at once', 'curried', null, 'area']);
});

it('leaves out the functions that only commands use', () => {
  const checkout = newDirectory();
  mkdirSync(path.join(checkout, 'node/cli'), { recursive: true });
  const files = {
    'main.ts': "import { served } from './shared.ts'; served(); await import('./cli/main.ts');",
    'shared.ts': 'export function served() {} export function printed() {}',
    'cli/main.ts': "import { printed } from '../shared.ts'; export function command() { printed(); }",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(checkout, 'node', name), text);
  expect([...addProbes(checkout, 'hits').values()]).toEqual([
    { kind: 'function', module: 'shared', name: 'served' },
  ]);
});
