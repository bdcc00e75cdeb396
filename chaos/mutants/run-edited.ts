/** Runs the product's own program with edits at its mutation points. */
import assert from 'node:assert/strict';
import { editOnLoad, type Edit } from './edits.ts';

/** The node loads its modules after reading its configuration. All of them are loaded by this time. */
const LOADED_MS = 20_000;

/** @param variable the name of an environment variable; `editsOf` gets its value */
export async function runEdited(
  variable: string,
  editsOf: (name: string) => readonly Edit[] | undefined,
): Promise<void> {
  const edits = editsOf(process.env[variable] ?? '');
  assert(edits !== undefined, `${variable} has an unknown value`);
  // The node refuses settings that it does not know.
  delete process.env[variable];
  const missing = editOnLoad(edits);
  // The edits apply only to later imports. Imported by URL, because the lab must not depend on the node's internals.
  await import(new URL('../../node/main.ts', import.meta.url).href);
  setTimeout(() => {
    const points = missing();
    if (points.length === 0) return;
    console.error(`no module that was loaded has these mutation points: ${points.join(', ')}`);
    process.exit(4);
  }, LOADED_MS).unref();
}
