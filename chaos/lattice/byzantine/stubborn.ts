/** A member that ignores its revocation: it goes on accepting writes, and on exchanging records with the others. */
import { editOnLoad } from './edits.ts';

editOnLoad([
  {
    point: 'list-of-operator',
    code: () => 'if (operator !== null) return new Set([...(this.byOperator ?? []), this.#modules.self]);',
  },
]);

// Imported by URL, because the lab must not depend on the node's internals.
await import(new URL('../../../node/main.ts', import.meta.url).href);
