/**
 * Makes V8 collect its old generation when that has grown by 30 %. It does so by itself in a container of 512 MB. On a
 * large machine it waits until the heap is up to four times as large, so garbage that strangers cause would take
 * 100 MB. Records lie outside the heap, so a collection stays short however many there are.
 *
 * @see ADR 60
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--heap-growing-percent=30');
