/** Runs the product's own program with edits at its seams. */
import assert from 'node:assert/strict';
import { editOnLoad, type Edit } from './seams.ts';

/** The node loads its rooms once its configuration is read; by its first breath everything is there. */
const LOADED_MS = 20_000;

/** @param variable of the environment; `editsOf` gets its value */
export async function runEdited(
  variable: string,
  editsOf: (name: string) => readonly Edit[] | undefined,
): Promise<void> {
  const edits = editsOf(process.env[variable] ?? '');
  assert(edits !== undefined, `${variable} names nothing that is known`);
  // The node refuses settings that it does not know.
  delete process.env[variable];
  const missing = editOnLoad(edits);
  // Only what is imported from here on is changed. By its address: the lab sees no more of the node than anybody.
  await import(new URL('../../node/main.ts', import.meta.url).href);
  setTimeout(() => {
    const seams = missing();
    if (seams.length === 0) return;
    console.error(`no module that was loaded has these seams: ${seams.join(', ')}`);
    process.exit(4);
  }, LOADED_MS).unref();
}
