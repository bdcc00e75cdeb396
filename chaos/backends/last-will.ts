/** What the guardian runs, in a process of its own: waits for the lab's end of the pipe to close. See ./guardian.ts. */
import { text } from 'node:stream/consumers';
import { continueProcesses } from './processes/continue.ts';
import { DISMISSED } from './guardian.ts';

const [backend, subject] = process.argv.slice(2);
if (subject === undefined) throw new Error('usage: last-will.ts containers|processes <run or directory>');

if ((await text(process.stdin)) !== DISMISSED) {
  // Loaded only now: this keeps a waiting guardian cheap.
  if (backend === 'containers') await (await import('./containers/continue.ts')).continueContainers(subject);
  else continueProcesses(subject);
}
