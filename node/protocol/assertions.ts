/**
 * Assertions for the node's own code. They are enabled in production, so a condition must be cheap to evaluate and must
 * have no side effects.
 *
 * `always` states something that this node's code guarantees. It must never be used to validate input: if a peer, a
 * client or a damaged store could make a condition false, they could stop the node.
 *
 * @see TigerBeetle's Tiger Style, "Safety"
 * @see Antithesis, "Sometimes assertions", which is the source of the names `always` and `sometimes`
 */

/** Signals a bug in the node's code. After this error, the node's state in memory cannot be trusted. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

let invariantErrorHandler: ((error: InvariantError) => never) | null = null;

/**
 * Sets the function that ends the process when an invariant is violated. The handler is called before the error is
 * thrown, so that no `catch` block further up the stack can swallow the error.
 */
export function setInvariantErrorHandler(handler: (error: InvariantError) => never): void {
  invariantErrorHandler = handler;
}

/**
 * Asserts an invariant.
 *
 * @param description A constant sentence that states the invariant.
 * @throws InvariantError if the condition is false, unless the handler given to `setInvariantErrorHandler` ends the
 *   process first.
 */
export function always(condition: boolean, description: string): void {
  // mutation point: check-invariant
  if (condition) return;

  const error = new InvariantError(`invariant broken: ${description}`);
  invariantErrorHandler?.(error);
  throw error;
}

/**
 * Marks a rare case that the tests should reach. The function does nothing at run time. `npm run coverage` finds its
 * calls in the source code, and reports the calls whose condition was never true.
 *
 * @param _description A string literal that describes the case.
 */
export function sometimes(_condition: boolean, _description: string): void {}
