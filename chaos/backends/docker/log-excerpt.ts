/**
 * Keeps a log of any length in bounded memory. A short log is kept whole. Of a long log, the excerpt keeps the
 * beginning, the end, and the rare messages in between, because the cause of a failure is usually one of these.
 */
import { toMessagePattern } from '../../core/run/diagnosis.ts';

const MIB = 1024 * 1024;
/** The limits of the three parts, in characters. A run parses and redacts the excerpt, which blocks the lab. */
const MAX_HEAD_CHARS = MIB;
const MAX_MIDDLE_CHARS = MIB;
const MAX_TAIL_CHARS = 2 * MIB;
/** A message counts as rare until the middle has this many messages with its pattern. */
const MAX_MESSAGES_PER_PATTERN = 5;

export class LogExcerpt {
  readonly #head: string[] = [];
  #headChars = 0;
  readonly #middle: string[] = [];
  #middleChars = 0;
  readonly #middleCountByPattern = new Map<string, number>();
  /** The number of messages that were left out since the last message of the middle. */
  #omittedCount = 0;
  /** The messages before `#tailStart` have already left the tail. */
  #tail: string[] = [];
  #tailStart = 0;
  #tailChars = 0;

  /** @param message A line with its line break, or a piece of a very long line. */
  add(message: string): void {
    if (this.#headChars < MAX_HEAD_CHARS) {
      this.#head.push(message);
      this.#headChars += message.length;
      return;
    }

    this.#tail.push(message);
    this.#tailChars += message.length;
    while (this.#tailChars > MAX_TAIL_CHARS) this.#moveOldestMessageToMiddle();
  }

  /** Returns the messages that are kept, with a line in each place where some were left out. */
  listMessages(): readonly string[] {
    return [...this.#head, ...this.#middle, ...this.#describeGap(), ...this.#tail.slice(this.#tailStart)];
  }

  #moveOldestMessageToMiddle(): void {
    const message = this.#tail[this.#tailStart] ?? '';
    this.#tailStart += 1;
    this.#tailChars -= message.length;
    if (2 * this.#tailStart > this.#tail.length) {
      this.#tail = this.#tail.slice(this.#tailStart);
      this.#tailStart = 0;
    }

    if (!this.#admitToMiddle(message)) {
      this.#omittedCount += 1;
      return;
    }

    for (const text of [...this.#describeGap(), message]) {
      this.#middle.push(text);
      this.#middleChars += text.length;
    }
    this.#omittedCount = 0;
  }

  #admitToMiddle(message: string): boolean {
    if (this.#middleChars >= MAX_MIDDLE_CHARS) return false;

    const pattern = toMessagePattern(message);
    const count = this.#middleCountByPattern.get(pattern) ?? 0;
    if (count >= MAX_MESSAGES_PER_PATTERN) return false;

    this.#middleCountByPattern.set(pattern, count + 1);
    return true;
  }

  #describeGap(): readonly string[] {
    if (this.#omittedCount === 0) return [];
    return [`[the lab left out ${this.#omittedCount} lines, because the log is too long]\n`];
  }
}
