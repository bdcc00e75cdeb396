/**
 * Tunes the JavaScript engine V8 for the workload of a node. main.ts calls each function at the right moment of the
 * start. The flags that are set here override the same flags on the command line.
 */
import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';

/**
 * The percentage by which the heap may grow between two full garbage collections. Without a fixed value, garbage grows
 * to several times the size of the live data on a machine with a lot of memory.
 *
 * The value is a compromise between memory and processor time. Each of these figures is from a single run:
 *
 *     growth   memory taken by a connection flood  share of a snapshot's time in full collections
 *     30 %     31 MiB                              22 %
 *     70 %     50 MiB                              9.6 %
 *     150 %    72 MiB                              4.4 %
 */
const HEAP_GROWING_PERCENT = 70;

/** Holds the object that `retainTickObject` keeps alive. Nothing ever reads this list. */
const retainedTickObjects: object[] = [];

/**
 * Sets the flags of the garbage collector. Call this function only after the built-in modules of Node.js have been
 * loaded. Those modules are precompiled for the default flags, and are compiled again from source once a flag has
 * changed.
 */
export function setGarbageCollectorFlags(): void {
  // This flag makes V8 allocate every object in the young generation. By default, if nearly all objects from one place
  // in the code survive a collection, V8 allocates later objects from that place directly in the old generation.
  // Requests that wait for the disk together can trigger this. Each finished request then keeps everything that it
  // refers to alive until the next full collection. Without the flag, this happens in half of the processes under load,
  // and costs them a third more processor time for each write.
  setFlagsFromString('--no-allocation-site-pretenuring');
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
}

/**
 * Sets when V8's two optimising compilers run. TurboFan waits for ten times as many calls of a function as it does by
 * default. Maglev waits for only a tenth as many calls after a function has encountered a new type. With the defaults,
 * on a machine where several nodes share a few cores, the compilers take processor time that the writes need.
 *
 * Call this function only after the stored records have been loaded. Loading spends its time in a few functions, and is
 * faster if they are optimised early.
 */
export function setCompilerFlags(): void {
  setFlagsFromString('--minimum-invocations-after-ic-update=50');
  setFlagsFromString('--invocation-count-for-turbofan=30000');
}

/**
 * Keeps one of the internal objects that `process.nextTick` creates alive. If no such object survives a full garbage
 * collection, V8 discards their hidden class, and every later call of `process.nextTick` takes five times as long.
 * Without this function, that happens in half of all starts, and reduces the request throughput by an eighth.
 *
 * Call this function before the first full collection.
 */
export function retainTickObject(): void {
  process.nextTick(() => {
    // Inside this callback, the current async resource is the object that `nextTick` has created.
    retainedTickObjects.push(executionAsyncResource());
  });
}
