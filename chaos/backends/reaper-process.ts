/** What the reaper runs, in a process of its own: waits for the lab's end of the pipe to close. See ./reaper.ts. */
import { text } from 'node:stream/consumers';
import { continueProcesses } from './processes/continue.ts';
import { DISMISSED } from './reaper.ts';

/** For an engine that does not answer. */
const LIMIT_MS = 120_000;

const [backend, subject] = process.argv.slice(2);
if (subject === undefined)
  throw new Error('usage: reaper-process.ts containers|processes <run or directory>');

if ((await text(process.stdin)) !== DISMISSED) {
  setTimeout(() => process.exit(1), LIMIT_MS).unref();
  // Loaded only now: this keeps a waiting reaper cheap.
  if (backend === 'containers') await (await import('./docker/continue.ts')).continueContainers(subject);
  else continueProcesses(subject);
}
