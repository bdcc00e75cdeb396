/**
 * The program of the reaper, a separate process that cleans up if the lab dies. ./reaper.ts starts this program with a
 * pipe as its standard input. The program waits until the pipe closes. If the lab has not sent the dismissal message by
 * then, the lab has died, and the program cleans up.
 */
import { text } from 'node:stream/consumers';
import { resumeFrozenProcesses } from './processes/abandoned-run.ts';
import { DISMISSAL_MESSAGE } from './reaper.ts';

/** The reaper gives up after this time, in case the Docker engine does not respond. */
const CLEAN_UP_TIMEOUT_MS = 120_000;

const [backend, runIdOrDirectory] = process.argv.slice(2);
if (runIdOrDirectory === undefined)
  throw new Error('usage: reaper-process.ts containers|processes <run or directory>');

const messageFromLab = await text(process.stdin);
if (messageFromLab !== DISMISSAL_MESSAGE) {
  setTimeout(() => process.exit(1), CLEAN_UP_TIMEOUT_MS).unref();

  if (backend === 'containers') {
    // The Docker code is loaded only now, so that a waiting reaper uses few resources.
    const dockerCleanUp = await import('./docker/abandoned-run.ts');
    await dockerCleanUp.removeAbandonedRun(runIdOrDirectory);
  } else {
    resumeFrozenProcesses(runIdOrDirectory);
  }
}
