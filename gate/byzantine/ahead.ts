/** A node whose clock is ten minutes ahead from its start, so that it never reports the right time. */
const AHEAD_MS = 600_000;
const now = Date.now.bind(Date);

Date.now = () => now() + AHEAD_MS;

// Imported by URL, because the lab must not depend on the node's internals.
await import(new URL('../../node/main.ts', import.meta.url).href);
