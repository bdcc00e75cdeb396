/** The two flags of V8 with which a node runs. They override the same flags on the command line. */
import { setFlagsFromString } from 'node:v8';

/**
 * How far the heap may grow between two full garbage collections. Without a fixed value, garbage grows to several times
 * the heap on a machine with much memory. With 30, 70 and 150 %, a flood took 31, 50 and 72 MiB, and full collections
 * took 22, 9.6 and 4.4 % of a snapshot (one run each).
 */
const HEAP_GROWING_PERCENT = 70;

/**
 * Call it after Node's own modules are loaded. Node ships those compiled for the default flags, and compiles them again
 * from source once a flag has changed (ADR 18).
 */
export function setV8Flags(): void {
  // Allocate every object in the young generation. Otherwise, if nearly all objects from one place in the code survive
  // a collection, V8 puts later ones straight into the old generation. Requests that wait for the disk together can
  // look like that. Each dead request then keeps all that it refers to alive until a full collection. That happened to
  // half of the processes under load, and cost them a third more processor time for each write (ADR 65).
  setFlagsFromString('--no-allocation-site-pretenuring');
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
}
