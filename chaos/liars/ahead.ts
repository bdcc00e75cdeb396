/** A node whose clock is ten minutes ahead from its start, so that nobody ever hears the right time from it. */
const AHEAD_MS = 600_000;
const now = Date.now.bind(Date);

Date.now = () => now() + AHEAD_MS;

// By its address: the lab sees no more of the node than anybody.
await import(new URL('../../node/main.ts', import.meta.url).href);
