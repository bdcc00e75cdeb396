/**
 * Shows the demo. On a terminal, the story scrolls, and the table below it is redrawn in place. Elsewhere (a pipe, the
 * log of CI) there are only plain lines: the story as it happens, and a summary of the table every few seconds.
 */
import { renderLine, renderTable } from '../../dashboard/table.ts';
import type { ClusterView } from '../../dashboard/view.ts';
import type { Language } from '../../dashboard/language.ts';
import { terminalOf, type Output, type Terminal } from '../kernel/terminal.ts';

export interface ScreenOptions extends Terminal {
  readonly language: Language;
}

export function screenOptions(
  output: Output,
  env: Readonly<Record<string, string | undefined>>,
  language: Language,
): ScreenOptions {
  return { language, ...terminalOf(output, env) };
}

const COLUMNS_DEFAULT = 100;
/** A plain summary line appears only when something has changed, and at most this often. */
const PLAIN_EVERY_MS = 2000;

export class Screen {
  readonly #output: Output;
  readonly #options: ScreenOptions;
  #drawn: readonly string[] = [];
  #plain = '';
  #plainAt = 0;

  constructor(output: Output, options: ScreenOptions) {
    this.#output = output;
    this.#options = options;
  }

  /** A lasting line above the table. */
  tell(line: string): void {
    this.#redraw([line], this.#drawn);
  }

  draw(view: ClusterView): void {
    if (!this.#options.live) {
      this.#drawPlain(view);
      return;
    }
    const columns = this.#output.columns ?? COLUMNS_DEFAULT;
    const { language, colours } = this.#options;
    this.#redraw(
      [],
      ['', ...renderTable(view, { language, ansi: colours, columns: columns - 1, storyLines: 0 })],
    );
  }

  /** Leaves the last table in place. Later lines come below it. */
  release(): void {
    this.#drawn = [];
  }

  #drawPlain(view: ClusterView): void {
    if (view.now - this.#plainAt < PLAIN_EVERY_MS) return;
    const timeless = renderLine({ ...view, now: view.startedAt }, this.#options.language);
    if (timeless === this.#plain) return;
    this.#plain = timeless;
    this.#plainAt = view.now;
    this.#output.write(`  ${renderLine(view, this.#options.language)}\n`);
  }

  /** Moves up to the table's first line, clears from there and redraws, all in one write to avoid flicker. */
  #redraw(lasting: readonly string[], table: readonly string[]): void {
    const erase = this.#drawn.length === 0 ? '' : `\u001b[${this.#drawn.length}A\u001b[0J`;
    this.#output.write(erase + [...lasting, ...table].map((line) => `${line}\n`).join(''));
    this.#drawn = table;
  }
}
