/** What an output can show, by the conventions of NO_COLOR (no-color.org) and TERM. */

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
  const live = output.isTTY === true && env['TERM'] !== 'dumb';
  return { live, colours: live && (env['NO_COLOR'] ?? '') === '' };
}
