/**
 * Classifies and shortens the errors that libp2p throws, for the rest of the P2P transport.
 *
 * libp2p's documentation recommends comparing an error's `name` instead of using `instanceof`, because several
 * installed copies of a package may each define the same class. This is the only file that compares those names.
 */

const MAX_REASON_LENGTH = 200;

/** Returns the shortened first line of an error's message, because libp2p's messages contain stack traces. */
export function summarizeError(error: unknown): string {
  const firstLine = getErrorText(error).split('\n', 1).join('');
  return firstLine.slice(0, MAX_REASON_LENGTH);
}

/**
 * Returns whether the error means that the other side did not prove that it is a member of the cluster. libp2p uses the
 * same error for every failure that happens before encryption is established.
 */
export function isHandshakeFailure(error: unknown): boolean {
  return hasErrorName(error, 'EncryptionFailedError');
}

/** Creates an error that `isHandshakeFailure` recognises, for a failure that our code notices before libp2p does. */
export function createHandshakeFailure(reason: string): Error {
  return Object.assign(new Error(reason), { name: 'EncryptionFailedError' });
}

/** Returns whether the error means that libp2p could not listen on any of the configured addresses. */
export function isUnsupportedListenAddress(error: unknown): boolean {
  return hasErrorName(error, 'UnsupportedListenAddressesError');
}

function getErrorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error.message) return error.message;
  return error.name;
}

function hasErrorName(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
}
