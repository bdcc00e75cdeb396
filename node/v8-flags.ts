/**
 * The flags of V8 with which a node runs. They override the same flags on the command line.
 *
 * Set them after Node's own modules are loaded. Node ships those compiled for the default flags, and compiles them
 * again from source once a flag has changed (ADR 18).
 */
import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { HeapGrowth } from './heap-growth.ts';

/** @param limitBytes the memory that the process may take */
export function tuneHeap(limitBytes: number): HeapGrowth {
  // Allocate every object in the young generation. Otherwise, if nearly all objects from one place in the code survive
  // a collection, V8 puts later ones straight into the old generation. Requests that wait for the disk together can
  // look like that. Each dead request then keeps all that it refers to alive until a full collection. That happened to
  // half of the processes under load, and cost them a third more processor time for each write (ADR 65).
  setFlagsFromString('--no-allocation-site-pretenuring');
  return new HeapGrowth({
    monotonicMs: () => performance.now(),
    memoryShare: () => anonymousBytes() / limitBytes,
    setPercent: (percent) => setFlagsFromString(`--heap-growing-percent=${percent}`),
  });
}

/**
 * Makes TurboFan wait ten times as long as usual. The heal of a partition runs much code a few thousand times, and then
 * not again for days. With V8's thresholds, its compilers took 35 to 45 % of the nodes' processor time in the two
 * seconds after a heal (ADR 54).
 *
 * Maglev keeps its usual threshold, and waits for 50 calls instead of 500 after a function has seen a new type. The
 * code that runs once per message is then compiled sooner. A lower threshold takes much more memory (ADR 84).
 *
 * Call it after the records are loaded: loading runs few functions, and gains from compiling them early.
 */
export function tuneCompilers(): void {
  setFlagsFromString('--minimum-invocations-after-ic-update=50');
  setFlagsFromString('--invocation-count-for-turbofan=30000');
}

/**
 * Resident memory without the pages of LMDB's file, which the kernel can take back. Only Linux tells them apart.
 * Infinity if it is unknown: a flooded process may have no descriptor left.
 */
function anonymousBytes(): number {
  try {
    const status = process.platform === 'linux' ? readFileSync('/proc/self/status', 'latin1') : '';
    const kib = /^RssAnon:\s+(\d+)/m.exec(status)?.[1];
    return kib === undefined ? process.memoryUsage.rss() : Number(kib) * 1_024;
  } catch {
    return Infinity;
  }
}
