/**
 * Makes V8 allocate every object in its young generation.
 *
 * Otherwise V8 watches each place in the code that allocates. If nearly all objects of a place survive one collection,
 * it puts later ones straight into the old generation ("pretenuring"). Requests that wait for the disk together can
 * look like that. From then on, each dead request keeps all that it refers to alive until a full collection. That
 * happened to half of the processes under load, and cost them a third more processor time for each write.
 *
 * @see ADR 65
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--no-allocation-site-pretenuring');
