/**
 * The error that the assertions in checks.ts throw when a fault-injection run proves neither that the system is correct
 * nor that it is faulty, for example because a fault did not take effect.
 *
 * It is deliberately not an AssertionError, so that jest's `.not` cannot turn such a run into a passed test.
 */
export class InconclusiveError extends Error {
  override readonly name = 'InconclusiveError';
}
