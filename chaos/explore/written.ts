/** Steps as a scenario file, and a failure as a scenario and a jest test. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { inspect } from 'node:util';
import { Document, isMap, visit } from 'yaml';
import type { Scenario } from '../core/scenario/scenario.ts';
import type { StepFields } from '../core/search/variants.ts';
import type { Target } from '../core/target.ts';
import { readText } from '../core/util/files.ts';
import { Secrets } from '../core/util/secrets.ts';
import type { Failure } from '../core/search/reproducer.ts';

/** The fields of a scenario file that are the same in all runs of a search. */
export interface Frame {
  readonly variables?: Readonly<Record<string, string>>;
  readonly claims?: Readonly<Record<string, string>>;
  readonly except?: Readonly<Record<string, string>>;
}

export interface Script {
  readonly steps: readonly StepFields[];
  /** what they do */
  readonly words: string;
  readonly seed: number;
}

type Found = Script & Pick<Failure<unknown, unknown>, 'checker' | 'repeated'>;

export interface Subject {
  readonly name: string;
  /** the code that names the system, such as `Lab.target('target.yml')`; null: the API cannot start it */
  readonly builder: string | null;
  /** see `Target` */
  readonly hasCommand?: boolean | undefined;
  /** see `Target` */
  readonly builderImports?: Target['builderImports'] | undefined;
}

/** Returns the fields of a scenario file with these steps. */
export function toScenarioFields(name: string, { steps, words, seed }: Script, frame: Frame) {
  const hypothesis = `The claims hold under: ${words.slice(0, 900)}.`;
  return { name, hypothesis, seed, ...frame, steps };
}

export function formatScenario(name: string, script: Script, frame: Frame): string {
  const document = new Document(toScenarioFields(name, script, frame), { aliasDuplicateObjects: false });
  visit(document, { Seq: (_, list) => list.items.forEach((item) => isMap(item) && (item.flow = true)) });
  return document.toString({ lineWidth: 120 });
}

/** Returns a scenario without steps, which has the claims of the target with this frame. @throws BadFileError */
export function createEmptyScenario(
  target: Target,
  frame: Frame,
  about: Parameters<Target['parse']>[1],
): Scenario {
  return target.parse({ name: 'empty', steps: [], ...frame }, about);
}

/** @param out a directory. @returns the files that it has written there */
export function writeFailure(
  found: Found,
  given: Frame,
  subject: Subject,
  out: string,
): { readonly scenario: string; readonly test: string | null } {
  const { name, builder } = subject;
  // These files are meant to be committed. A redacted variable gets its value from the target.
  const secrets = new Secrets();
  secrets.learn(given);
  const frame = secrets.redactAll(given, true);
  const stem = `${name.slice(0, 12)}-${found.checker.slice(0, 18)}-${found.seed.toString(16)}`;
  const isModule = existsSync('package.json') && /"type":\s*"module"/.test(readText('package.json'));
  const ending = existsSync('tsconfig.json') ? 'ts' : isModule ? 'cjs' : 'js';
  const [scenario, test] = [path.join(out, `${stem}.yml`), path.join(out, `${stem}.test.${ending}`)];
  mkdirSync(out, { recursive: true });
  writeFileSync(scenario, formatScenario(stem, found, frame));
  if (builder !== null) writeFileSync(test, testText(found, frame, { ...subject, builder }, ending === 'ts'));
  return { scenario, test: builder && test };
}

export function code(value: unknown): string {
  return inspect(value, { breakLength: Infinity, depth: null });
}

/** @param isTypeScript false: CommonJS, which jest runs without any configuration */
function testText(
  found: Found,
  frame: Frame,
  { builder, builderImports = {}, hasCommand }: Subject & { builder: string },
  isTypeScript: boolean,
): string {
  const { checker: claim, steps, words, seed, repeated } = found;
  const calls = [
    ...(frame.variables === undefined ? [] : [`variables(${code(frame.variables)})`]),
    ...(frame.claims === undefined ? [] : [`claims(${code(frame.claims)})`]),
    'prepareFor(...steps)',
    `seed(${seed})`,
    'start()',
  ];
  const importOf = (name: string, from: string): string =>
    isTypeScript ? `import { ${name} } from '${from}';` : `const { ${name} } = require('${from}');`;
  const imports = [
    importOf(isTypeScript ? 'Lab, type Step' : 'Lab', 'aethel-chaos'),
    ...Object.entries(builderImports).map(([name, from]) => importOf(name, from)),
    isTypeScript ? "import 'aethel-chaos/jest';" : "require('aethel-chaos/jest');",
  ];
  const skipping = `// The target's command may run this file too.\n(process.env.LAB_ID ? test.skip : test)`;
  return `// Written by aethel-chaos. It failed again in ${repeated.failed} of ${repeated.of} runs.
${imports.join('\n')}

${hasCommand === true ? skipping : 'test'}(${code(`${claim} holds under: ${words}`)}, async () => {
  const steps${isTypeScript ? ': Step[]' : ''} = [
${steps.map((step) => `    ${code(step)},`).join('\n')}
  ];
  const lab = await ${builder}
${calls.map((call) => `    .${call}`).join('\n')};
  await lab.run(steps);
  await expect(lab).toHold(${code(claim)});
}, 600_000);
`;
}
