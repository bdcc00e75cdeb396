/** A schedule of the search as a scenario file, and a failure as a jest test. */
import { inspect } from 'node:util';
import { Document, isMap, visit } from 'yaml';
import { fileStepsOf, inWords } from './draw.ts';
import type { Drawn } from './draw.ts';
import type { Failure } from './search.ts';

/** The fields of a scenario file that are the same in all runs of a search. */
export interface Frame {
  readonly variables?: Readonly<Record<string, string>>;
  readonly claims?: Readonly<Record<string, string>>;
  readonly except?: Readonly<Record<string, string>>;
}

export function scenarioText(name: string, steps: readonly Drawn[], seed: number, frame: Frame): string {
  const hypothesis = `The claims hold under: ${inWords(steps)}.`;
  const document = new Document({ name, hypothesis, seed, ...frame, steps: fileStepsOf(steps) });
  visit(document, { Seq: (_, list) => list.items.forEach((item) => isMap(item) && (item.flow = true)) });
  return document.toString({ lineWidth: 120 });
}

/**
 * @param builder the code that names the system, such as `Lab.target('target.yml')`
 * @param isTypeScript false: CommonJS, which jest runs without any configuration
 */
export function testText(failure: Failure, frame: Frame, builder: string, isTypeScript: boolean): string {
  const { checker: claim, steps, seed, repeated } = failure;
  const code = (value: unknown): string => inspect(value, { breakLength: Infinity });
  const onDisks = fileStepsOf(steps.filter(({ kind }) => kind === 'power-loss'));
  const calls = [
    ...(frame.variables === undefined ? [] : [`variables(${code(frame.variables)})`]),
    ...(claim === 'recovery' && frame.claims !== undefined ? [`claims(${code(frame.claims)})`] : []),
    ...onDisks.map((step) => `prepareFor(${code({ 'power-loss': step['power-loss'] })})`),
    `seed(${seed})`,
    'start()',
  ];
  const importOf = (name: string, from: string): string =>
    isTypeScript ? `import { ${name} } from '${from}';` : `const { ${name} } = require('${from}');`;
  const imports = [
    importOf('Lab', 'aethel-chaos'),
    ...(/(?<=\.use\()\w+/.exec(builder) ?? []).map((plugin) => importOf(plugin, `aethel-chaos/${plugin}`)),
    isTypeScript ? "import 'aethel-chaos/jest';" : "require('aethel-chaos/jest');",
  ];
  return `// Written by aethel-chaos explore. It failed again in ${repeated.failed} of ${repeated.of} runs.
${imports.join('\n')}

test(${code(`${claim} holds under: ${inWords(steps)}`)}, async () => {
  const lab = await ${builder}
${[...new Set(calls)].map((call) => `    .${call}`).join('\n')};
  await lab.play([
${fileStepsOf(steps)
  .map((step) => `    ${code(step)},`)
  .join('\n')}
  ]);
  await expect(lab).toHold(${code(claim)});
}, 600_000);
`;
}
