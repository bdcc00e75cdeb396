/** The progress bar of a gate, on the last line of a terminal. The library cli-progress draws it. */
import cliProgress from 'cli-progress';
import type { Output } from '../core/util/terminal.ts';

/** What the bar shows at one moment. */
export interface BarState {
  /** From 0 to 1. */
  readonly shareDone: number;
  /** The number of the current scenario and the number of all scenarios, such as `2/4`. */
  readonly position: string;
  /** Null if there is no estimate. */
  readonly remainingMs: number | null;
  /** The current scenario, or the current step between scenarios. */
  readonly activity: string;
}

const BAR_COLUMNS = 16;
/** The lab measures times in the same process, so the bar redraws seldom. */
const FRAMES_PER_SECOND = 2;
/** The estimate is rough, so the bar shows it in steps of this many seconds, and in minutes from two minutes on. */
const SECONDS_STEP = 5;

export class ProgressBar {
  readonly #bars: cliProgress.MultiBar;

  /** Shows the bar until `stop`. @param getState is called before each redraw */
  constructor(output: Output, getState: () => BarState) {
    // Unlike SingleBar, MultiBar can print lines above the bar.
    this.#bars = new cliProgress.MultiBar(
      {
        stream: output as NodeJS.WriteStream,
        format: '{bar} {position}{remaining}: {activity}',
        barsize: BAR_COLUMNS,
        fps: FRAMES_PER_SECOND,
        forceRedraw: true,
        clearOnComplete: true,
        // The library then shortens the bar's line itself. Its default switches the terminal's wrapping off, which a
        // killed lab could not undo.
        linewrap: true,
      },
      cliProgress.Presets.shades_classic,
    );

    const bar = this.#bars.create(1, 0);
    this.#bars.on('update-pre', () => {
      const { shareDone, position, remainingMs, activity } = getState();
      const remaining = remainingMs === null ? '' : `, about ${formatRemaining(remainingMs)} left`;
      bar.update(shareDone, { position, remaining, activity });
    });
  }

  /** Prints a line that stays above the bar. */
  printLine(line: string): void {
    this.#bars.log(`${line}\n`);
    this.#bars.update();
  }

  /** Erases the bar. */
  stop(): void {
    this.#bars.stop();
  }
}

function formatRemaining(remainingMs: number): string {
  const seconds = Math.max(1, Math.ceil(remainingMs / 1000 / SECONDS_STEP)) * SECONDS_STEP;
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
}
