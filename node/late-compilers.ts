/**
 * Makes V8 wait ten times as long as usual before it optimises a function.
 *
 * The heal of a partition runs much code a few thousand times, and then not again for days. With V8's thresholds, its
 * compilers took 35 to 45 % of the nodes' processor time in the two seconds after a heal, and the nodes waited for the
 * processors three times as long as they ran. Code that clients keep busy reaches the higher thresholds within seconds.
 *
 * @see ADR 54
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--invocation-count-for-maglev=4000');
setFlagsFromString('--invocation-count-for-turbofan=30000');
