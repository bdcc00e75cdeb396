/** A target for tests, which decide how much it accepts and how it fails. */
import type { LineTarget, WriteTold } from '../../node/observe/line-targets.ts';

export class FakeTarget implements LineTarget {
  readonly name: LineTarget['name'];
  readonly isPrompt: boolean;
  text = '';
  opened = 0;
  isOpen = true;
  tries = 0;
  /** code of the system error with which every write fails; null: none */
  failure: string | null = null;
  /** the same for `open` */
  openFailure: string | null = null;
  /** bytes that it accepts before it reports EAGAIN */
  room = Number.POSITIVE_INFINITY;
  #pending: (() => void) | null = null;

  constructor(name: LineTarget['name'], isPrompt = true) {
    this.name = name;
    this.isPrompt = isPrompt;
  }

  /** Ends a partial line of the previous file, so that it does not count as complete. */
  open(): void {
    if (this.openFailure !== null) throw Object.assign(new Error('open'), { code: this.openFailure });
    this.opened += 1;
    this.text = this.text.slice(0, this.text.lastIndexOf('\n') + 1);
  }

  writeSync(bytes: Uint8Array): number {
    this.tries += 1;
    const failure = this.failure ?? (this.room === 0 ? 'EAGAIN' : null);
    if (failure !== null) throw Object.assign(new Error(failure), { code: failure });
    const taken = bytes.subarray(0, Math.min(bytes.length, this.room));
    this.room -= taken.length;
    this.text += Buffer.from(taken).toString();
    return taken.length;
  }

  /** Stays pending until `settle`, like a write of the system. */
  write(bytes: Uint8Array, told: WriteTold): void {
    this.#pending = () => {
      let written = 0;
      try {
        written = this.writeSync(bytes);
      } catch (error) {
        told(error as NodeJS.ErrnoException, 0);
        return;
      }
      told(null, written);
    };
  }

  /** Ends the pending write. @returns whether there was one */
  settle(): boolean {
    const pending = this.#pending;
    this.#pending = null;
    pending?.();
    return pending !== null;
  }

  close(): void {
    this.isOpen = false;
  }

  lines(): readonly string[] {
    return this.text.split('\n').filter((line) => line !== '');
  }
}
