/**
 * Shows a progress bar on the last line of a terminal while a gate (a set of scenarios that must all pass) is running.
 * The library cli-progress draws the bar, and progress.ts supplies its state.
 */
import cliProgress from 'cli-progress';
import { formatDuration } from '../core/util/duration.ts';
import type { OutputStream } from '../core/util/terminal.ts';

/** What the bar shows at one moment. */
export interface ProgressBarState {
  /** The fraction of the work that is finished, from 0 to 1. */
  readonly shareDone: number;
  /** The number of the current scenario and the number of all scenarios, such as `2/4`. */
  readonly position: string;
  /** The estimated remaining time, or null if there is no estimate. */
  readonly remainingMs: number | null;
  /** The name of the current scenario or, between two scenarios, the current step. */
  readonly activity: string;
}

const BAR_WIDTH_CHARACTERS = 16;

/** The bar is redrawn rarely, because drawing it could disturb the time measurements that run in the same process. */
const FRAMES_PER_SECOND = 2;

/** The estimate of the remaining time is rough, so it is rounded up to a multiple of this many seconds. */
const ROUNDING_STEP_SECONDS = 5;

export class ProgressBar {
  readonly #multiBar: cliProgress.MultiBar;

  /**
   * Shows the bar until `stop` is called.
   *
   * @param getState Called before each redraw, to get the values to show.
   */
  constructor(output: OutputStream, getState: () => ProgressBarState) {
    // Unlike SingleBar, MultiBar can print lines above the bar.
    this.#multiBar = new cliProgress.MultiBar(
      {
        stream: output as NodeJS.WriteStream,
        format: '{bar} {position}{remaining}: {activity}',
        barsize: BAR_WIDTH_CHARACTERS,
        fps: FRAMES_PER_SECOND,
        forceRedraw: true,
        clearOnComplete: true,
        // With this option, the library truncates the bar to the terminal's width. By default, it would switch off the
        // terminal's line wrapping instead, and wrapping would stay off if the process were killed.
        linewrap: true,
      },
      cliProgress.Presets.shades_classic,
    );

    // The total is 1 and the start value is 0, because the progress is a fraction.
    const bar = this.#multiBar.create(1, 0);
    this.#multiBar.on('update-pre', () => {
      const { shareDone, position, remainingMs, activity } = getState();
      const remaining = remainingMs === null ? '' : `, about ${formatRemainingTime(remainingMs)} left`;
      bar.update(shareDone, { position, remaining, activity });
    });
  }

  /** Prints a line that stays above the bar. */
  printLine(line: string): void {
    this.#multiBar.log(`${line}\n`);
    this.#multiBar.update();
  }

  /** Erases the bar. */
  stop(): void {
    this.#multiBar.stop();
  }
}

function formatRemainingTime(remainingMs: number): string {
  const stepCount = Math.max(1, Math.ceil(remainingMs / 1000 / ROUNDING_STEP_SECONDS));
  const seconds = stepCount * ROUNDING_STEP_SECONDS;
  return formatDuration(seconds * 1_000, 'rough');
}
