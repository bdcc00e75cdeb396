/** docs/reference/lab-api.md: the declarations of the package aethel-chaos with their docstrings. */
import { readFileSync } from 'node:fs';
import { parseSync } from '@swc/core';
import type { ClassMember, Fn, ModuleItem, Span } from '@swc/core';
import { page } from './markdown.ts';

/** By heading: the file in chaos/. */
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
const LAST_DOCSTRING = /(\/\*\*(?:(?!\*\/)[^])*\*\/\n *)?$/;

export function labApiPage(): string {
  return page("The lab's API", [
    'These are the declarations of the package [aethel-chaos](../../chaos/README.md), whose page has examples.',
    ...Object.entries(SECTIONS).flatMap(([heading, file]) => {
      const source = readFileSync(new URL(`../../chaos/${file}`, import.meta.url));
      const { body } = parseSync(String(source), { syntax: 'typescript' });
      const declarations = body.flatMap((item) => declarationOf(item, source) ?? []);
      return [`## ${heading}`, ['```ts', declarations.join('\n\n'), '```'].join('\n')];
    }),
  ]);
}

/** Private type aliases are shown too, because exported declarations use them. */
function declarationOf(item: ModuleItem, source: Buffer): string | null {
  if (item.type === 'TsTypeAliasDeclaration') return documented(item.span, source);
  if (item.type !== 'ExportDeclaration') return null;
  const { declaration, span } = item;
  if (declaration.type === 'FunctionDeclaration') return signatureOf(declaration, span, source);
  if (declaration.type !== 'ClassDeclaration') return documented(span, source);
  const { end } = (declaration.implements.at(-1) ?? declaration.identifier).span;
  const members = declaration.body.flatMap((member) => memberOf(member, source) ?? []);
  return `${documented({ ...span, end }, source)} {\n  ${members.join('\n\n  ')}\n}`;
}

/** Users call no constructor, and cannot see `#private` members. */
function memberOf(member: ClassMember, source: Buffer): string | null {
  if (member.type === 'ClassMethod') return signatureOf(member.function, member.span, source);
  return member.type === 'ClassProperty' ? documented(member.span, source) : null;
}

function signatureOf({ body }: Fn, span: Span, source: Buffer): string {
  return `${documented({ ...span, end: body?.span.start ?? span.end }, source).trimEnd()};`;
}

/** The text of the span, with the docstring right above it. swc counts bytes from 1, and drops comments. */
function documented({ start, end }: Span, source: Buffer): string {
  const docstring = LAST_DOCSTRING.exec(source.toString('utf8', 0, start - 1))?.[0] ?? '';
  return docstring + source.toString('utf8', start - 1, end - 1);
}
