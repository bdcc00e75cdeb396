import { Writable } from 'node:stream';
import type { LogDestination } from '../../observe/log-output.ts';

/** A destination of the log in memory, which a test can stall or break. */
export class FakeDestination implements LogDestination {
  readonly name = 'stdout';
  text = '';
  /** the code with which writes fail; null: they work */
  code: string | null = null;
  #stalled: (() => void)[] | null = null;

  open(): Writable {
    return new Writable({
      write: (bytes: Buffer, _encoding, done) => {
        if (this.code !== null) return done(Object.assign(new Error(this.code), { code: this.code }));
        this.text += bytes.toString();
        if (this.#stalled === null) done();
        else this.#stalled.push(done);
      },
    });
  }

  writeAtExit(text: string): void {
    this.text += text;
  }

  /** The next write does not end until `resume`. */
  stall(): void {
    this.#stalled = [];
  }

  resume(): void {
    const stalled = this.#stalled ?? [];
    this.#stalled = null;
    for (const done of stalled) done();
  }

  lines(): readonly string[] {
    return this.text.split('\n').filter((line) => line !== '');
  }
}
