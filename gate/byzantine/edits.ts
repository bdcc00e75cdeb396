/**
 * Mutation points: named places in the node where a test plants a bug. In the source, a comment marks the statement
 * that follows it:
 *
 *     // mutation point: persist-first
 *     return [persist, ...effects];
 *
 * An edit names its point and gives the code that replaces the statement. The source changes only as it is loaded or
 * copied, so nothing needs to be put back, and several changed programs can run at a time. Names are unique in node/: a
 * marked statement may move to another file with its comment.
 */
import assert from 'node:assert/strict';
import { registerHooks } from 'node:module';

export interface Edit {
  readonly point: string;
  /** @param statement what the point marks: up to the `;` or `,` that ends it, or the `{` that opens its block */
  readonly code: (statement: string) => string;
}

const MARK = /^ *\/\/ mutation point: (\S+)\n/gm;
const NODE = new URL('../../node/', import.meta.url).href;

/** The names of the mutation points in a module's text, in order. */
export function pointsIn(text: string): readonly string[] {
  return Array.from(text.matchAll(MARK), ([, name = '']) => name);
}

/** The module's text with the edit in it; the module must have the edit's mutation point. */
export function edited({ point, code }: Edit, text: string): string {
  const mark = `// mutation point: ${point}\n`;
  const at = text.indexOf(mark);
  assert(at >= 0, `there is no mutation point ${point}`);
  const from = at + mark.length;
  const to = endOfStatement(text, from);
  const statement = text.slice(from, to);
  const replaced = code(statement.trim());
  assert.notEqual(replaced, statement.trim(), `the edit at mutation point ${point} changes nothing`);
  return `${text.slice(0, from)}${replaced}${text.slice(to)}`;
}

/** The end of the first line that ends in `;`, `,` or `{` with every parenthesis closed. */
function endOfStatement(text: string, from: number): number {
  let open = 0;
  let last = '';
  for (let at = from; at < text.length; at += 1) {
    const char = text.charAt(at);
    if (char === '\n' && open === 0 && [';', ',', '{'].includes(last)) return at;
    if (char === '(') open += 1;
    if (char === ')') open -= 1;
    last = char;
  }
  return text.length;
}

/**
 * From now on, modules of the node are loaded with these edits.
 *
 * @returns the points that no loaded module had so far: an edit in a module that nobody loads changes nothing
 */
export function editOnLoad(edits: readonly Edit[]): () => readonly string[] {
  const waiting = new Set(edits.map(({ point }) => point));
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      if (!url.startsWith(NODE) || loaded.source === null || loaded.source === undefined) return loaded;
      const source = textOf(loaded.source);
      const points = new Set(pointsIn(source));
      const ours = edits.filter(({ point }) => points.has(point));
      for (const { point } of ours) waiting.delete(point);
      return { ...loaded, source: ours.reduce((text, edit) => edited(edit, text), source) };
    },
  });
  return () => [...waiting];
}

function textOf(source: string | ArrayBuffer | NodeJS.TypedArray): string {
  if (typeof source === 'string') return source;
  return new TextDecoder().decode(source);
}
