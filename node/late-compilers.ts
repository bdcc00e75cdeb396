/**
 * Makes V8 wait longer than usual before it optimises a function: 2.5 times as long for its quick compiler, Maglev, and
 * ten times as long for its thorough one, TurboFan.
 *
 * The heal of a partition runs much code a few thousand times, and then not again for days. With V8's thresholds, its
 * compilers took 35 to 45 % of the nodes' processor time in the two seconds after a heal. A higher threshold for Maglev
 * saves more then, but halves the writes per second of a node that has just started.
 *
 * @see ADR 54
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--invocation-count-for-maglev=1000');
setFlagsFromString('--invocation-count-for-turbofan=30000');
