/** Defines the error that the lab's commands throw when the user has typed an invalid command line. */

const MAX_MESSAGE_CHARS = 500;
const CONTROL_CHARACTERS = /\p{Cc}+/gu;

/** The message may quote anything that the user typed, so the constructor reduces it to one line of limited length. */
export class UsageError extends Error {
  readonly code = 'usage';

  constructor(message: string, options?: ErrorOptions) {
    const singleLineMessage = message.replaceAll(CONTROL_CHARACTERS, ' ');
    super(singleLineMessage.slice(0, MAX_MESSAGE_CHARS), options);
    this.name = 'UsageError';
  }
}
