/**
 * Assertions inside the node. They are on in production, so a condition must be cheap and must change nothing.
 *
 * `always` states what this node's own code guarantees. It never checks input: if a peer, a client or a damaged store
 * could make a condition false, they could stop the node.
 *
 * @see TigerBeetle's Tiger Style, "Safety"; Antithesis, "Sometimes assertions"
 */

/** The node's code is wrong, and its state in memory cannot be trusted. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

let stop: ((error: InvariantError) => never) | null = null;

/** From now on a broken invariant calls this, so that no `catch` on the way up can swallow it. */
export function onBrokenInvariant(end: (error: InvariantError) => never): void {
  stop = end;
}

/** @param sentence what holds, as a constant. @throws InvariantError, unless `onBrokenInvariant` ends the process */
export function always(holds: boolean, sentence: string): void {
  // mutation point: check-invariant
  if (holds) return;
  const error = new InvariantError(`invariant broken: ${sentence}`);
  stop?.(error);
  throw error;
}

/**
 * Marks a rare case that tests should reach. It does nothing here: `npm run coverage` finds the calls in the source,
 * and reports those whose condition never held.
 *
 * @param _sentence what happens, as a literal
 */
export function sometimes(_holds: boolean, _sentence: string): void {}
