/**
 * Detects whether an output stream can show colours and redraw lines, which the lab's progress display needs to know.
 * The detection follows the conventions of the environment variables NO_COLOR (no-color.org), TERM and CI.
 */

/** The part of a stream such as `process.stdout` that the progress display uses. */
export interface OutputStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export interface TerminalFeatures {
  /** Whether the program may move the cursor to redraw lines, for example for a progress bar. */
  readonly canRedraw: boolean;
  readonly supportsColours: boolean;
}

export function detectTerminalFeatures(
  output: OutputStream,
  env: Readonly<Record<string, string | undefined>>,
): TerminalFeatures {
  const supportsEscapeCodes = output.isTTY === true && env['TERM'] !== 'dumb';
  const areColoursDisabled = (env['NO_COLOR'] ?? '') !== '';
  // Some CI services give a job a terminal, but their logs would keep every redrawn version of a line.
  const isCi = (env['CI'] ?? '') !== '';
  return {
    canRedraw: supportsEscapeCodes && !isCi,
    supportsColours: supportsEscapeCodes && !areColoursDisabled,
  };
}
