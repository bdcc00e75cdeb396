/** How calls fail. */

/** A node refused the call, no node could be reached (`status` 0), or the response is unreadable (`status` 200). */
export class LatticeError extends Error {
  override readonly name: string = 'LatticeError';
  /** HTTP status; 0: there was no answer */
  readonly status: number;
  /** the kind of problem, such as `urn:aethel:problem:precondition-failed`; '' without an answer */
  readonly type: string;
  /** the whole answer, such as the current version of the key after 412 */
  readonly problem: Readonly<Record<string, unknown>>;

  constructor(
    message: string,
    status: number,
    problem: Readonly<Record<string, unknown>> = {},
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.status = status;
    this.problem = problem;
    this.type = typeof problem['type'] === 'string' ? problem['type'] : '';
  }
}

/**
 * The outcome of the write is unknown: the node became unreachable before it answered. A conditional write is not
 * retried at another node, which may not have seen the first attempt. Read the key and decide.
 * `status` is 0; `cause` is the failure of the last tries.
 */
export class UnknownOutcomeError extends LatticeError {
  override readonly name = 'UnknownOutcomeError';
}
