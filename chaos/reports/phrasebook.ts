/**
 * Files keep messages as English text, for people and scripts. Each file also lists the code and the parameters of each
 * text, so that a report can word it in another language and a verifier can compare facts instead of words. A text that
 * is not in the list is used as it is.
 */
import { z } from 'zod';
import { english, Message } from '../kernel/messages/message.ts';
import type { Localized } from '../kernel/messages/message.ts';

export const Phrases = z
  .array(z.strictObject({ text: z.string().max(20_000), message: Message }))
  .max(200_000)
  .readonly();
export type Phrases = z.infer<typeof Phrases>;

export class Phrasebook {
  readonly #messages: Map<string, Message>;

  constructor(phrases: Phrases = []) {
    this.#messages = new Map(phrases.map(({ text, message }) => [text, message]));
  }

  /** All that was written so far. */
  get phrases(): Phrases {
    return [...this.#messages].map(([text, message]) => ({ text, message }));
  }

  /** @returns the English text, from which `read` gives the message again */
  write(localized: Localized): string {
    const text = english(localized);
    if (typeof localized !== 'string') this.#messages.set(text, localized);
    return text;
  }

  read(text: string): Localized {
    return this.#messages.get(text) ?? text;
  }
}
