/**
 * Writes log lines to one target without ever blocking the caller. Lines that the target does not accept yet wait in a
 * bounded buffer; lines that do not fit are dropped and counted. A failing target is tried again for as long as the
 * node runs. When it works again, one line says how many are missing.
 *
 *   slow    EAGAIN: nobody reads, or the terminal is stopped    lines wait, and are dropped when the buffer is full
 *   full    ENOSPC, EDQUOT, EFBIG                               the same
 *   gone    EPIPE, EIO, …: what waits will never be read        lines are dropped until the target works again
 *   failed  any other error, such as a file that cannot open    as full
 */
import type { Clock } from '../ports.ts';
import type { LineTarget } from './line-targets.ts';

export const DROP_REASONS = ['slow', 'full', 'gone', 'failed'] as const;
export type DropReason = (typeof DROP_REASONS)[number];
/** Number of lost lines since the process started. A new sink for the same target continues the count. */
export type Dropped = Record<DropReason, number>;

export function noneDropped(): Dropped {
  return { slow: 0, full: 0, gone: 0, failed: 0 };
}

export interface LineSinkModules {
  readonly target: LineTarget;
  /** its timers do not keep the process alive */
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly dropped: Dropped;
  /** @returns the line, with its line break, that reports missing lines */
  readonly missing: (lines: number) => string;
  /** Called when the target fails or is too slow, once until it works again. */
  readonly trouble: (reason: DropReason, code: string) => void;
}

export interface LineSinkOptions {
  /**
   * Buffered text, in UTF-16 units. Default 1 Mi, some 8,000 lines: hours of `info`, and little memory even for the
   * smallest container.
   */
  readonly bufferMax?: number;
}

const BUFFER_MAX = 1_048_576;
const NEWLINE = 0x0a;
/** First pause before a stopped reader is tried again, in ms. The pauses grow. */
const SLOW_RETRY_MIN_MS = 10;
const SLOW_RETRY_MAX_MS = 250;
const RETRY_MS = 1_000;

interface Trouble {
  readonly reason: DropReason;
  readonly code: string;
  /** monotonic ms before which the target is not tried again */
  readonly until: number;
}

export class LineSink {
  readonly #modules: LineSinkModules;
  readonly #bufferMax: number;
  #lines: string[] = [];
  #chunk: Buffer = Buffer.alloc(0);
  #offset = 0;
  /** size of all waiting text, the current chunk included */
  #size = 0;
  /** the last write ended within a line whose rest is lost */
  #isCut = false;
  #isWriting = false;
  /** monotonic ms from which the target is due to be opened again; null: it need not be */
  #reopenAt: number | null = null;
  #isReopenFailureTold = false;
  #isClosed = false;
  #trouble: Trouble | null = null;
  #isTroubleTold = false;
  #untold = 0;
  #slowMs = SLOW_RETRY_MIN_MS;
  #cancelRetry: (() => void) | null = null;
  #idle: (() => void)[] = [];

  constructor(modules: LineSinkModules, options: LineSinkOptions = {}) {
    this.#modules = modules;
    this.#bufferMax = options.bufferMax ?? BUFFER_MAX;
  }

  get name(): LineTarget['name'] {
    return this.#modules.target.name;
  }

  /** Why lines do not reach the target; null: they do. A slow reader counts once lines are dropped. */
  get failure(): string | null {
    if (this.#isReopenFailureTold && this.#reopenAt !== null) return `${this.name} cannot be opened again`;
    return this.#isTroubleTold ? `${this.name} (${this.#trouble?.code ?? 'EAGAIN'})` : null;
  }

  /** @param line with its line break */
  add(line: string): void {
    const trouble = this.#trouble;
    const isLost = trouble?.reason === 'gone' && this.#modules.clock.monotonicMs() < trouble.until;
    if (this.#isClosed || isLost || this.#size + line.length > this.#bufferMax) {
      this.#drop(1, trouble?.reason ?? 'slow');
      return;
    }
    if (trouble === null) this.#tellMissing();
    this.#push(line);
    if (this.#cancelRetry === null) this.#pump();
  }

  /** Before the next write, opens the target again, such as a new file at the same path. */
  reopen(): void {
    this.#reopenAt = -Infinity;
    this.#isReopenFailureTold = false;
    this.#retryNow();
  }

  /** Resolves when the system has accepted all lines, or after `budgetMs`. It does not wait for a target that fails. */
  async close(budgetMs: number): Promise<void> {
    this.#retryNow();
    if (this.#isWriting || (this.#isBusy() && (this.#trouble?.reason ?? 'slow') === 'slow')) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#idle.push(resolve);
      const cancel = this.#modules.clock.after(budgetMs, resolve);
      await promise;
      cancel();
    }
    this.#isClosed = true;
    this.#stopTimer();
    // A running write still needs the descriptor.
    if (!this.#isWriting) this.#modules.target.close();
  }

  /** Hands the waiting lines to the system without the event loop, for a process that is about to exit. */
  flush(): void {
    if (this.#isClosed || !this.#isBusy()) return;
    const { target } = this.#modules;
    if (!this.#isWriting) this.#fill();
    const lines = Buffer.from(this.#lines.splice(0).join(''));
    try {
      // A running write may be blocked, and a synchronous one would then block the exit.
      if (this.#isWriting) return target.write(lines, () => undefined);
      target.writeSync(Buffer.concat([this.#chunk.subarray(this.#offset), lines]));
      this.#offset = this.#chunk.length;
    } catch {
      // The process exits, so the failure cannot be reported.
    }
  }

  #pump(): void {
    while (!this.#isWriting && !this.#isClosed) {
      try {
        if (this.#reopenAt !== null && this.#modules.clock.monotonicMs() >= this.#reopenAt) this.#reopen();
        if (!this.#isBusy()) break;
        this.#fill();
        const rest = this.#chunk.subarray(this.#offset);
        const { target } = this.#modules;
        if (target.isPrompt) this.#took(target.writeSync(rest));
        else {
          this.#isWriting = true;
          target.write(rest, this.#told);
        }
      } catch (error) {
        this.#isWriting = false;
        return this.#failed(error);
      }
    }
    if (this.#isBusy()) return;
    for (const resolve of this.#idle.splice(0)) resolve();
  }

  readonly #told = (error: NodeJS.ErrnoException | null, written: number): void => {
    this.#isWriting = false;
    if (this.#isClosed) this.#modules.target.close();
    else if (error !== null) this.#failed(error);
    else {
      this.#took(written);
      this.#pump();
    }
  };

  #took(bytes: number): void {
    this.#trouble = null;
    if (bytes > 0) this.#isCut = false;
    if (this.#untold === 0) this.#isTroubleTold = false;
    this.#slowMs = SLOW_RETRY_MIN_MS;
    this.#offset += bytes;
    if (this.#offset < this.#chunk.length) return;
    this.#size = this.#lines.reduce((sum, line) => sum + line.length, 0);
    if (this.#lines.length === 0) this.#tellMissing();
  }

  #failed(error: unknown): void {
    const code = codeOf(error);
    const reason = reasonOf(code);
    const waitMs = reason === 'slow' ? this.#slowMs : RETRY_MS;
    this.#slowMs = Math.min(this.#slowMs * 2, SLOW_RETRY_MAX_MS);
    this.#trouble = { reason, code, until: this.#modules.clock.monotonicMs() + waitMs };
    if (reason === 'gone') this.#dropAll();
    else this.#retryLater(waitMs);
    if (reason === 'slow') return;
    this.#tellTrouble(reason);
    // `close` does not wait for a target that refuses lines.
    for (const resolve of this.#idle.splice(0)) resolve();
  }

  #retryLater(ms: number): void {
    this.#cancelRetry?.();
    this.#cancelRetry = this.#modules.clock.after(ms, () => {
      this.#cancelRetry = null;
      this.#pump();
    });
  }

  #retryNow(): void {
    this.#stopTimer();
    this.#pump();
  }

  #stopTimer(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = null;
  }

  /**
   * A line that was partly written to the old file is written completely to the new one. If the new one does not open,
   * the old one gets the lines, and a later write tries again.
   */
  #reopen(): void {
    const { target, clock, trouble } = this.#modules;
    try {
      target.open();
    } catch (error) {
      this.#reopenAt = clock.monotonicMs() + RETRY_MS;
      if (this.#isReopenFailureTold) return;
      this.#isReopenFailureTold = true;
      return trouble(reasonOf(codeOf(error)), codeOf(error));
    }
    this.#reopenAt = null;
    this.#isCut = false;
    if (this.#offset > 0) this.#offset = this.#chunk.lastIndexOf('\n', this.#offset - 1) + 1;
  }

  #fill(): void {
    if (this.#offset < this.#chunk.length) return;
    this.#chunk = Buffer.from((this.#isCut ? '\n' : '') + this.#lines.join(''));
    this.#offset = 0;
    this.#lines = [];
  }

  #push(line: string): void {
    this.#lines.push(line);
    this.#size += line.length;
  }

  #drop(lines: number, reason: DropReason): void {
    this.#modules.dropped[reason] += lines;
    this.#untold += lines;
    this.#tellTrouble(reason);
  }

  #dropAll(): void {
    const rest = this.#chunk.subarray(this.#offset).filter((byte) => byte === NEWLINE).length;
    const isBreakWaiting = this.#isCut && this.#offset < this.#chunk.length;
    const lines = rest - (isBreakWaiting ? 1 : 0) + this.#lines.length;
    if (!this.#isCut && this.#offset > 0) this.#isCut = this.#chunk[this.#offset - 1] !== NEWLINE;
    this.#lines = [];
    this.#offset = this.#chunk.length;
    this.#size = 0;
    if (lines > 0) this.#drop(lines, 'gone');
  }

  #tellMissing(): void {
    if (this.#untold === 0) return;
    this.#push(this.#modules.missing(this.#untold));
    this.#untold = 0;
    this.#isTroubleTold = false;
  }

  #tellTrouble(reason: DropReason): void {
    if (this.#isTroubleTold || this.#isClosed) return;
    this.#isTroubleTold = true;
    this.#modules.trouble(reason, this.#trouble?.code ?? 'EAGAIN');
  }

  #isBusy(): boolean {
    return this.#offset < this.#chunk.length || this.#lines.length > 0;
  }
}

function codeOf(error: unknown): string {
  const code = typeof error === 'object' && error !== null && 'code' in error ? error.code : null;
  return typeof code === 'string' ? code : 'unknown';
}

function reasonOf(code: string): DropReason {
  if (code === 'EAGAIN') return 'slow';
  if (['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code)) return 'full';
  return ['EPIPE', 'EIO', 'ENXIO', 'ECONNRESET', 'ENOTCONN'].includes(code) ? 'gone' : 'failed';
}
