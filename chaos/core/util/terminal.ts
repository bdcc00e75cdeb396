/** What an output can show, by the conventions of NO_COLOR (no-color.org), TERM and CI. */

export interface Output {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export interface Terminal {
  /** the cursor may be moved */
  readonly live: boolean;
  readonly colours: boolean;
}

export function terminalOf(output: Output, env: Readonly<Record<string, string | undefined>>): Terminal {
  const isCapable = output.isTTY === true && env['TERM'] !== 'dumb';
  // Some CI services give a job a terminal, but their logs keep every redraw.
  const isCi = (env['CI'] ?? '') !== '';
  return { live: isCapable && !isCi, colours: isCapable && (env['NO_COLOR'] ?? '') === '' };
}
