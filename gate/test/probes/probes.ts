/**
 * Puts a probe into each function and each `sometimes` of a copy of the node. The first time that a probe is reached,
 * it appends its number to a file. Unlike V8's coverage, that survives SIGKILL and works in the bundle of an image.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { buildSync } from 'esbuild';
import { parseSync, Visitor } from 'oxc-parser';
import type { ArrowFunctionExpression, Function as FunctionNode, Span } from 'oxc-parser';

export interface Probe {
  readonly kind: 'function' | 'sometimes';
  /** its path below node/, without the extension */
  readonly module: string;
  /** null: an anonymous function */
  readonly name: string | null;
}

const RECORDER = 'node/reached.ts';

/**
 * @param hits the file that the nodes append to
 * @returns the probes of a serving node, by number: those that remain when it is bundled without node/cli
 */
export function addProbes(checkout: string, hits: string): ReadonlyMap<number, Probe> {
  const probes: Probe[] = [];
  const files = globSync('node/**/*.ts', { cwd: checkout, exclude: ['**/*.d.ts'] }).toSorted();
  for (const file of files) {
    const module = path.relative('node', file).replace(/\.ts$/, '');
    const source = readFileSync(path.join(checkout, file), 'utf8');
    const probed = withProbes(source, (kind, name) => probes.push({ kind, module, name }) - 1);
    const recorder = JSON.stringify(path.posix.relative(path.dirname(file), RECORDER).replace(/^\w/, './$&'));
    writeFileSync(path.join(checkout, file), `${probed}\nimport { __reached } from ${recorder};\n`);
  }
  writeFileSync(path.join(checkout, RECORDER), recorderOf(hits, probes.length));
  const { outputFiles } = buildSync({
    absWorkingDir: checkout,
    entryPoints: ['node/main.ts', ...files.filter((file) => file.endsWith('-worker.ts'))],
    external: ['./cli/*'],
    packages: 'external',
    bundle: true,
    format: 'esm',
    platform: 'node',
    outdir: 'unwritten',
    write: false,
  });
  const calls = outputFiles.flatMap(({ text }) => [...text.matchAll(/__reached\((\d+)\)/g)]);
  const kept = new Set(calls.map(([, number]) => Number(number)));
  return new Map([...probes.entries()].filter(([number]) => kept.has(number)));
}

/** @param numberOf registers a probe */
export function withProbes(
  source: string,
  numberOf: (kind: Probe['kind'], name: Probe['name']) => number,
): string {
  const insertions: (readonly [at: number, text: string])[] = [];
  const textOf = ({ start, end }: Span): string => source.slice(start, end);
  /** by the start of a value: the name that it is given */
  const names = new Map<number, string>();
  const onNamed = ({ key, value }: { readonly key: Span; readonly value: Span | null }): void => {
    if (value !== null) names.set(value.start, textOf(key));
  };
  const onFunction = ({ id, start, body }: FunctionNode | ArrowFunctionExpression): void => {
    if (body === null) return;
    const call = `__reached(${numberOf('function', id?.name ?? names.get(start) ?? null)})`;
    if (body.type === 'BlockStatement') insertions.push([body.start + 1, `${call};`]);
    else insertions.push([body.start, `(${call}, `], [body.end, ')']);
  };
  new Visitor({
    MethodDefinition: onNamed,
    PropertyDefinition: onNamed,
    Property: onNamed,
    VariableDeclarator: ({ id, init }) =>
      onNamed({
        key: id.type === 'Identifier' ? { ...id, end: id.start + id.name.length } : id,
        value: init,
      }),
    FunctionDeclaration: onFunction,
    FunctionExpression: onFunction,
    ArrowFunctionExpression: onFunction,
    CallExpression: ({ callee, arguments: [holds, sentence] }) => {
      if (textOf(callee) !== 'sometimes' || holds === undefined || sentence === undefined) return;
      const number = numberOf('sometimes', textOf(sentence).slice(1, -1));
      insertions.push([holds.start, '('], [holds.end, `) && __reached(${number})`]);
    },
  }).visit(parseSync('module.ts', source).program);
  // From the end, so that the other positions stay valid.
  return insertions
    .toSorted(([a], [b]) => a - b)
    .reduceRight((text, [at, added]) => text.slice(0, at) + added + text.slice(at), source);
}

/** Commands record nothing. Neither does the node that runs while an image is built: it does not find the file. */
function recorderOf(hits: string, count: number): string {
  return `
    import { appendFileSync } from 'node:fs';
    const isServing = [undefined, 'start'].includes(process.argv[2]);
    const isDone = new Uint8Array(${count}).fill(isServing ? 0 : 1);
    export function __reached(number) {
      if (isDone[number] === 1) return;
      isDone[number] = 1;
      try { appendFileSync(${JSON.stringify(hits)}, number + '\\n'); } catch {}
    }`;
}
