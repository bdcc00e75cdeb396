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
 * The value is a compromise between memory and processor time. The table shows the memory that a flood of connections
 * took, and the share of time spent in full collections while a node copied its state from a peer. Each figure is from
 * a single run.
 *
 *     growth   memory   time in full collections
 *     30 %     31 MiB   22 %
 *     70 %     50 MiB   9.6 %
 *     150 %    72 MiB   4.4 %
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
  // This flag makes V8 allocate every object in the young generation, where garbage is collected quickly.
  //
  // By default, if nearly all objects from one place in the code survive a collection, V8 allocates later objects from
  // that place directly in the old generation. Many requests that wait for the disk at once can trigger this. The
  // objects of later requests then stay in memory until the next full collection, and so does everything that they
  // refer to. Without the flag, this happens in half of the processes under load, and each write then takes a third
  // more processor time.
  setFlagsFromString('--no-allocation-site-pretenuring');
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
}

/**
 * Sets when V8's two optimising compilers, Maglev and TurboFan, run. With the defaults, the compilers take processor
 * time that the writes need, if several nodes share a few cores.
 *
 * Call this function only after the stored records have been loaded. Loading spends its time in a few functions, and is
 * faster if they are optimised early.
 */
export function setCompilerFlags(): void {
  // After a function has encountered a new type, Maglev waits for only a tenth of the default number of calls.
  setFlagsFromString('--minimum-invocations-after-ic-update=50');
  // TurboFan optimises a function only after ten times the default number of calls.
  setFlagsFromString('--invocation-count-for-turbofan=30000');
}

/**
 * Keeps `process.nextTick` fast, by keeping alive one of the internal objects that it creates.
 *
 * If no such object survives a full garbage collection, V8 forgets the layout (hidden class) of these objects. Every
 * later call of `process.nextTick` then takes five times as long. Without this function, that happens in half of all
 * starts, and reduces the request throughput by an eighth.
 *
 * Call this function before the first full collection.
 */
export function retainTickObject(): void {
  process.nextTick(() => {
    // Inside this callback, the current async resource is the object that `nextTick` has created.
    retainedTickObjects.push(executionAsyncResource());
  });
}
