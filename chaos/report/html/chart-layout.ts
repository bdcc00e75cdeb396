/**
 * The two sizes in which a report draws each chart. A chart that is only scaled down is illegible on a phone, so the
 * page contains both drawings, and its style sheet shows the one that fits. All sizes are in SVG pixels.
 */
import { html } from './markup.ts';
import type { Markup } from './markup.ts';

export interface ChartLayout {
  readonly isNarrow: boolean;
  readonly width: number;
  /** The space to the left of the plot area holds names and the labels of an axis. */
  readonly plotLeft: number;
  readonly plotRight: number;
}

const WIDE_LAYOUT: ChartLayout = { isNarrow: false, width: 1_120, plotLeft: 200, plotRight: 1_106 };
const NARROW_LAYOUT: ChartLayout = { isNarrow: true, width: 340, plotLeft: 88, plotRight: 326 };

/** The average width of a character, which is used to estimate the width of a label. */
export const CHARACTER_WIDTH = 6.2;

export function renderInBothLayouts(renderChart: (layout: ChartLayout) => Markup): Markup {
  return html`<div class="chart">${renderChart(WIDE_LAYOUT)}</div>
    <div class="chart narrow">${renderChart(NARROW_LAYOUT)}</div>`;
}

/** Shortens a label after a whole word, unless its first word is too long already. An ellipsis marks the cut. */
export function shortenLabel(label: string, maxLength: number): string {
  if (label.length <= maxLength) return label;

  const lastSpaceIndex = label.lastIndexOf(' ', maxLength - 2);
  return lastSpaceIndex > 0 ? `${label.slice(0, lastSpaceIndex)} …` : `${label.slice(0, maxLength - 1)}…`;
}

/** Shortens the name of a node to its end, because replicas differ only there. An ellipsis marks the cut. */
export function shortenNodeName(name: string, maxLength: number): string {
  return name.length <= maxLength ? name : `…${name.slice(1 - maxLength)}`;
}
