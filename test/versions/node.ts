/** Runs the node of the previous version. The chaos lab starts this program, in processes and in containers. */
import { pathToFileURL } from 'node:url';
import { PREVIOUS_VERSION } from '../../chaos/worlds/lab-node.ts';
import { previousNode } from './previous.ts';

console.log(PREVIOUS_VERSION.firstLine);
await import(pathToFileURL(previousNode()).href);
