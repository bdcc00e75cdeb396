/** Neither a pass nor a failure, so `.not` does not turn it into a pass. */
export class InconclusiveError extends Error {
  override readonly name = 'InconclusiveError';
}
