/** Lets a long task on the main thread pause between its steps, so that the node keeps responding to HTTP requests. */
import { setImmediate as waitForNextTurn } from 'node:timers/promises';

/**
 * Pauses the caller so that the HTTP server can handle waiting requests. This takes two turns of the event loop: the
 * first turn accepts a connection, and the second turn reads the request from it.
 */
export async function yieldToRequests(): Promise<void> {
  await waitForNextTurn();
  await waitForNextTurn();
}
