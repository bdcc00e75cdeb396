/**
 * A node that tells in its log for how long its thread did nothing else: `[STALL] 61 ms`. Processor time, so other work
 * on the machine does not count. It starts what BUILT_NODE names, or the sources.
 */
const LOOK_MS = 5;
/** Shorter ones are not told. */
const TOLD_MS = 15;

let before = threadMs();
setInterval(() => {
  const now = threadMs();
  const stallMs = now - before - LOOK_MS;
  before = now;
  if (stallMs >= TOLD_MS) console.log(`[STALL] ${stallMs.toFixed(0)} ms`);
}, LOOK_MS).unref();

const main = process.env['BUILT_NODE'] ?? new URL('../../main.ts', import.meta.url).href;
delete process.env['BUILT_NODE'];
await import(main);

function threadMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

export {};
