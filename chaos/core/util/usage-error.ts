/** An invalid command line. The message is always one line, whatever the user typed. */
export class UsageError extends Error {
  readonly code = 'usage';

  constructor(message: string, options?: ErrorOptions) {
    super(message.replaceAll(/\p{Cc}+/gu, ' ').slice(0, MESSAGE_MAX), options);
    this.name = 'UsageError';
  }
}

const MESSAGE_MAX = 500;
