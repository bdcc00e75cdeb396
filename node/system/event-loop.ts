/** Lets long work on the main thread give way to the event loop. */
import { setImmediate as turn } from 'node:timers/promises';

/** Lets waiting HTTP requests be answered. One turn of the event loop accepts a connection, the next reads it. */
export async function yieldToRequests(): Promise<void> {
  await turn();
  await turn();
}
