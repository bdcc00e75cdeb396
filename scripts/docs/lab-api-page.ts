/**
 * Generates docs/reference/lab-api.md, the API reference of the chaos lab's package aethel-chaos. It parses the API's
 * source files with swc, and copies their declarations and docstrings, without the bodies of functions.
 */
import { readFileSync } from 'node:fs';
import { parseSync } from '@swc/core';
import type { ClassDeclaration, ClassMember, Fn, ModuleItem, Span } from '@swc/core';
import { formatPage } from './markdown.ts';

/** Maps the heading of each section to its source file, relative to chaos/. */
const SECTIONS = {
  'The lab': 'api/lab.ts',
  Links: 'api/link.ts',
  Checks: 'api/checks.ts',
  Matchers: 'api/jest.ts',
  'Workloads, checks and faults': 'workloads/custom/types.ts',
  Steps: 'api/steps.ts',
  'Values in steps': 'api/step-values.ts',
  Data: 'api/types.ts',
  'Adapter modules': 'workloads/adapter/adapter-types.ts',
};
/**
 * Matches the docstring at the very end of a text, or the empty string if the text does not end with a docstring. The
 * middle part accepts any character at which the docstring does not end. The indentation that follows the docstring is
 * included.
 */
const TRAILING_DOCSTRING_PATTERN = /(\/\*\*(?:(?!\*\/)[^])*\*\/\n *)?$/;

export function formatLabApiPage(): string {
  return formatPage("The lab's API", [
    'These are the declarations of the package [aethel-chaos](../../chaos/README.md), whose page has examples.',
    ...Object.entries(SECTIONS).flatMap(([heading, file]) => formatSection(heading, file)),
  ]);
}

/** Returns the heading, and a code block with the declarations of the file. */
function formatSection(heading: string, file: string): readonly string[] {
  const source = readFileSync(new URL(`../../chaos/${file}`, import.meta.url));
  const syntaxTree = parseSync(String(source), { syntax: 'typescript' });
  const declarations = syntaxTree.body
    .map((item) => formatDeclaration(item, source))
    .filter((text) => text !== null);

  const codeBlock = ['```ts', declarations.join('\n\n'), '```'].join('\n');
  return [`## ${heading}`, codeBlock];
}

/**
 * Returns the text of a top-level declaration, or null if the page omits the declaration. The page shows all exports.
 * It also shows the type aliases that are not exported, because exported declarations use them.
 */
function formatDeclaration(item: ModuleItem, source: Buffer): string | null {
  if (item.type === 'TsTypeAliasDeclaration') return extractWithDocstring(item.span, source);
  if (item.type !== 'ExportDeclaration') return null;

  const { declaration, span } = item;
  if (declaration.type === 'FunctionDeclaration') return formatSignature(declaration, span, source);
  if (declaration.type === 'ClassDeclaration') return formatClass(declaration, span, source);
  return extractWithDocstring(span, source);
}

function formatClass(declaration: ClassDeclaration, span: Span, source: Buffer): string {
  // The header ends with the last interface that the class implements, or else with the name of the class.
  const lastHeaderNode = declaration.implements.at(-1) ?? declaration.identifier;
  const header = extractWithDocstring({ ...span, end: lastHeaderNode.span.end }, source);

  const members = declaration.body
    .map((member) => formatMember(member, source))
    .filter((text) => text !== null);
  return `${header} {\n  ${members.join('\n\n  ')}\n}`;
}

/**
 * Returns the text of a public method or property. Returns null for the constructor, which users never call, and for
 * `#private` members.
 */
function formatMember(member: ClassMember, source: Buffer): string | null {
  if (member.type === 'ClassMethod') return formatSignature(member.function, member.span, source);
  if (member.type === 'ClassProperty') return extractWithDocstring(member.span, source);
  return null;
}

/** Returns the text of a function or method, with a semicolon in place of its body. */
function formatSignature(functionNode: Fn, span: Span, source: Buffer): string {
  const signatureEnd = functionNode.body?.span.start ?? span.end;
  const signature = extractWithDocstring({ ...span, end: signatureEnd }, source);
  return `${signature.trimEnd()};`;
}

/**
 * Returns the source text of a span, preceded by the docstring directly above the span. The docstring is taken from the
 * source text, because swc's syntax tree contains no comments.
 */
function extractWithDocstring(span: Span, source: Buffer): string {
  // The positions of swc count bytes, and start at 1.
  const startOffset = span.start - 1;
  const endOffset = span.end - 1;

  const precedingText = source.toString('utf8', 0, startOffset);
  const docstring = TRAILING_DOCSTRING_PATTERN.exec(precedingText)?.[0] ?? '';
  return docstring + source.toString('utf8', startOffset, endOffset);
}
