/** Checks that every public method of the lab and of the client has an `@example`, and that all examples compile. */
import { spawnSync } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseSync } from '@swc/core';
import type { Declaration, Span } from '@swc/core';
import { newDirectory } from '../../chaos/test/support/directory.ts';

interface PublicMethod {
  /** The name of a function, or the names of a class and its method, such as `Lab.kill`. */
  readonly name: string;
  /** The code after the tag `@example`, or null if the docstring has no such tag. */
  readonly example: string | null;
}

const LAB_PREAMBLE = `
  import { GenericContainer } from 'testcontainers';
  import { assertConverges, assertHolds, assertLosesNoWrites, assertPasses, assertReachesStatus } from 'aethel-chaos';
  import { Lab, type LabBuilder, type NodeSelector } from 'aethel-chaos';
  import 'aethel-chaos/jest';
  declare const lab: Lab;
  declare const builder: LabBuilder;`;

const CLIENT_PREAMBLE = `
  import { isConnectError, LatticeClient } from ${JSON.stringify(path.resolve('client/index.ts'))};
  declare const client: LatticeClient;`;

/** For each file: the exports that users call, or all exports. The preamble declares what examples take for granted. */
const API_FILES: readonly { file: string; only?: string; preamble: string }[] = [
  { file: 'chaos/api/lab.ts', preamble: LAB_PREAMBLE },
  { file: 'chaos/api/link.ts', preamble: LAB_PREAMBLE },
  { file: 'chaos/api/checks.ts', preamble: LAB_PREAMBLE },
  { file: 'chaos/api/jest.ts', preamble: LAB_PREAMBLE },
  { file: 'chaos/workloads/custom/types.ts', only: 'NodeHandle', preamble: LAB_PREAMBLE },
  { file: 'client/client.ts', preamble: CLIENT_PREAMBLE },
  { file: 'client/failures.ts', only: 'isConnectError', preamble: CLIENT_PREAMBLE },
];

const DOCSTRING_AT_END = /\/\*\*((?:(?!\*\/)[^])*)\*\/\s*$/;
const COMPILE_TIMEOUT_MS = 300_000;

it.each(API_FILES)('has an example for every public method in $file', ({ file, only }) => {
  const methods = listPublicMethods(file, only);

  expect(methods).not.toEqual([]);
  expect(methods.filter(({ example }) => example === null)).toEqual([]);
});

it(
  'compiles every example',
  () => {
    const directory = createProject();
    for (const { file, only, preamble } of API_FILES) {
      for (const { name, example } of listPublicMethods(file, only)) {
        // The block lets an example declare its own `lab` or `client`.
        writeFileSync(path.join(directory, `${name}.mts`), `${preamble}\n{\n${example ?? ''}\n}\n`);
      }
    }
    // This wrong example shows that the compiler has run, and that it knows the types of the API.
    writeFileSync(path.join(directory, 'control.mts'), `${LAB_PREAMBLE}\nlab.explode();\n`);

    const compiler = path.resolve('node_modules/typescript/bin/tsc');
    const { stdout } = spawnSync(process.execPath, [compiler], { cwd: directory, encoding: 'utf8' });

    expect(stdout.trim().split('\n')).toEqual([
      expect.stringMatching(/^control\.mts.*'explode' does not exist/),
    ]);
  },
  COMPILE_TIMEOUT_MS,
);

/** Creates an empty TypeScript project that can import the packages of this checkout, and returns its directory. */
function createProject(): string {
  const directory = newDirectory();
  symlinkSync(path.resolve('node_modules'), path.join(directory, 'node_modules'), 'junction');

  const config = {
    extends: path.resolve('tsconfig.json'),
    compilerOptions: { noUnusedLocals: false },
    include: ['*.mts'],
  };
  writeFileSync(path.join(directory, 'tsconfig.json'), JSON.stringify(config));
  return directory;
}

/** Lists a file's exported functions, and the methods of its exported classes and interfaces, unless deprecated. */
function listPublicMethods(file: string, onlyExport?: string): readonly PublicMethod[] {
  const source = readFileSync(file);
  const { body } = parseSync(String(source), { syntax: 'typescript' });

  const methods: PublicMethod[] = [];
  for (const item of body) {
    if (item.type !== 'ExportDeclaration') continue;

    for (const { name, span } of locateMethods(item.declaration, item.span)) {
      if (onlyExport !== undefined && name.split('.')[0] !== onlyExport) continue;

      const docstring = readDocstring(source, span);
      if (!docstring.includes('@deprecated'))
        methods.push({ name, example: docstring.split('@example')[1] ?? null });
    }
  }
  return methods;
}

function locateMethods(declaration: Declaration, exportSpan: Span): readonly { name: string; span: Span }[] {
  if (declaration.type === 'FunctionDeclaration')
    return [{ name: declaration.identifier.value, span: exportSpan }];

  if (declaration.type === 'ClassDeclaration') {
    return declaration.body.flatMap((member) => {
      if (member.type !== 'ClassMethod' || member.key.type !== 'Identifier') return [];
      return { name: `${declaration.identifier.value}.${member.key.value}`, span: member.span };
    });
  }

  if (declaration.type === 'TsInterfaceDeclaration') {
    return declaration.body.body.flatMap((member) => {
      if (member.type !== 'TsMethodSignature' || member.key.type !== 'Identifier') return [];
      return { name: `${declaration.id.value}.${member.key.value}`, span: member.span };
    });
  }
  return [];
}

/** Returns the text of the docstring that precedes a declaration, or an empty string if there is none. */
function readDocstring(source: Buffer, declarationSpan: Span): string {
  // The parser drops comments, and its positions count bytes from 1.
  const precedingText = source.toString('utf8', 0, declarationSpan.start - 1);
  const comment = DOCSTRING_AT_END.exec(precedingText)?.[1] ?? '';
  return comment.replaceAll(/^ *\* ?/gm, '');
}
