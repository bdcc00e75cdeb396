/** How a node sets up V8. The flags override the same flags on the command line. */
import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';

/**
 * How far the heap may grow between two full garbage collections. Without a fixed value, garbage grows to several times
 * the heap on a machine with much memory. With 30, 70 and 150 %, a flood took 31, 50 and 72 MiB, and full collections
 * took 22, 9.6 and 4.4 % of a snapshot (one run each).
 */
const HEAP_GROWING_PERCENT = 70;

const ticks: object[] = [];

/**
 * Call it after Node's own modules are loaded. Node ships those compiled for the default flags, and compiles them again
 * from source once a flag has changed.
 */
export function setV8Flags(): void {
  // Allocate every object in the young generation. Otherwise, if nearly all objects from one place in the code survive
  // a collection, V8 puts later ones straight into the old generation. Requests that wait for the disk together can
  // look like that. Each dead request then keeps all that it refers to alive until a full collection. That happened to
  // half of the processes under load, and cost them a third more processor time for each write.
  setFlagsFromString('--no-allocation-site-pretenuring');
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
}

/**
 * Makes TurboFan wait ten times as long as usual, and Maglev a tenth as long after a function has seen a new type.
 * Where nodes share few cores, the compilers otherwise take the time that writes need.
 *
 * Call it after the records are loaded: loading runs few functions, and gains from compiling them early.
 */
export function setCompilerFlags(): void {
  setFlagsFromString('--minimum-invocations-after-ic-update=50');
  setFlagsFromString('--invocation-count-for-turbofan=30000');
}

/**
 * Keeps one object of `process.nextTick` alive. If none survives a full collection, V8 drops its hidden class, and
 * every later call takes five times as long. That happened in every second start, and cost an eighth of the requests.
 *
 * Call it before the first full collection.
 */
export function retainTickObject(): void {
  process.nextTick(() => ticks.push(executionAsyncResource()));
}
