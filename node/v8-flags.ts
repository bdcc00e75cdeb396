/** The flags of V8 with which a node runs. They override the same flags on the command line. */
import { setFlagsFromString } from 'node:v8';

const FLAGS: readonly string[] = [
  // Optimise later: Maglev waits 2.5 times as long as usual, and TurboFan ten times. The heal of a partition runs much
  // code a few thousand times, and then not again for days. With V8's thresholds, its compilers took 35 to 45 % of the
  // nodes' processor time in the two seconds after a heal. A higher threshold for Maglev saves more then, but halves
  // the writes per second of a node that has just started (ADR 54).
  '--invocation-count-for-maglev=1000',
  '--invocation-count-for-turbofan=30000',

  // Collect the old generation when it has grown by 30 %, as V8 does by itself in a container of 512 MB. On a large
  // machine it waits until the heap is up to four times as large, so garbage that strangers cause would take 100 MB.
  // Records lie outside the heap, so a collection stays short however many there are (ADR 60).
  '--heap-growing-percent=30',

  // Allocate every object in the young generation. Otherwise, if nearly all objects from one place in the code survive
  // a collection, V8 puts later ones straight into the old generation. Requests that wait for the disk together can
  // look like that. Each dead request then keeps all that it refers to alive until a full collection. That happened to
  // half of the processes under load, and cost them a third more processor time for each write (ADR 65).
  '--no-allocation-site-pretenuring',
];

/**
 * Call it after Node's own modules are loaded. Node ships them compiled for the default flags, and compiles them again
 * from source once a flag has changed (ADR 18).
 */
export function setV8Flags(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
}
