/**
 * Classifies and shortens the errors that libp2p throws. Its documentation says to compare the `name` of an error,
 * because several copies of a package may define one class. Only this file does so.
 */

/** @returns the first line of the message, because libp2p's messages contain stacks */
export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message || error.name : String(error);
  return text.split('\n', 1).join('').slice(0, 200);
}

/**
 * The other side did not prove to be a member. libp2p uses one error for every failure before encryption is
 * established.
 */
export function isHandshakeFailure(error: unknown): boolean {
  return isNamed(error, 'EncryptionFailedError');
}

/** An error that `isHandshakeFailure` recognises, for a failure that we notice before libp2p does. */
export function handshakeFailure(reason: string): Error {
  return Object.assign(new Error(reason), { name: 'EncryptionFailedError' });
}

/** No address of `listen` could be used. */
export function isUnsupportedListenAddress(error: unknown): boolean {
  return isNamed(error, 'UnsupportedListenAddressesError');
}

function isNamed(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
}
