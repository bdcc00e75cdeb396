/**
 * Draws the SVG bar chart for the benchmarks' `--plot` option. Each bar shows the ratio of our result to the result of
 * a reference system, such as etcd. The axis is logarithmic, so the ratios 0.5 and 2 have bars of equal length.
 */
import { formatNumber } from './report.ts';
import type { ResultRow } from './suite.ts';

// All positions and lengths are in pixels.
const WIDTH = 860;
const ROW_HEIGHT = 22;
/** The number of rows that are reserved for the title above the bars. */
const HEADER_ROW_COUNT = 2;
const TITLE_Y = 18;
const ROW_NAME_X = 10;
/** The position of the vertical axis, which stands for the ratio 1. */
const AXIS_X = 620;
const AXIS_BOTTOM_MARGIN = 12;
const MAX_BAR_LENGTH = 190;
/** The distance from the top of a bar to the baseline of the text in its row. */
const BAR_TOP_OFFSET = 12;
/** The gap between a bar and the ratio that is printed after it. */
const RATIO_TEXT_GAP = 5;

/** Blue marks a result that is better than the reference. */
const BETTER_COLOR = '#0072b2';
/** Orange marks a result that is worse than the reference. */
const WORSE_COLOR = '#d55e00';

interface Bar {
  readonly name: string;
  readonly unit: string;
  readonly referenceName: string;
  readonly ratio: number;
  /** The base-2 logarithm of the ratio. A bar with a negative value points to the left. */
  readonly logRatio: number;
}

/** Returns an SVG document with one bar for each row that has a finite, positive ratio. */
export function plotRatios(rows: readonly ResultRow[]): string {
  const bars = listBars(rows);
  // The scale covers at least one doubling, so that small differences do not get long bars.
  const maxLogRatio = Math.max(1, ...bars.map((bar) => Math.abs(bar.logRatio)));
  const pixelsPerDoubling = MAX_BAR_LENGTH / maxLogRatio;
  const elements = bars.flatMap((bar, index) => renderBar(bar, index, pixelsPerDoubling));

  const height = (bars.length + HEADER_ROW_COUNT) * ROW_HEIGHT;
  const referenceName = bars[0]?.referenceName ?? 'nothing';
  const title = `Ours / ${referenceName}, logarithmic. Blue: better. Orange: worse.`;

  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13">
<rect width="100%" height="100%" fill="white"/>
${renderText(AXIS_X - MAX_BAR_LENGTH, TITLE_Y, title)}
${elements.join('\n')}
<path d="M${AXIS_X} 26V${height - AXIS_BOTTOM_MARGIN}" stroke="black"/>
</svg>
`;
}

function listBars(rows: readonly ResultRow[]): readonly Bar[] {
  const bars: Bar[] = [];
  for (const { name, unit, reference } of rows) {
    if (reference === undefined) continue;

    const logRatio = Math.log2(reference.ratio);
    if (!Number.isFinite(logRatio)) continue;

    bars.push({ name, unit, referenceName: reference.name, ratio: reference.ratio, logRatio });
  }
  return bars;
}

/** Returns the SVG elements of one row of the chart: its name, its bar and its ratio. */
function renderBar(bar: Bar, rowIndex: number, pixelsPerDoubling: number): readonly string[] {
  const y = (rowIndex + HEADER_ROW_COUNT) * ROW_HEIGHT;
  const length = Math.round(Math.abs(bar.logRatio) * pixelsPerDoubling);
  const x = bar.logRatio < 0 ? AXIS_X - length : AXIS_X;

  // A higher value is better for a rate, and a lower value is better for all other units.
  const isRate = bar.unit === '1/s';
  const isBetter = isRate ? bar.logRatio > 0 : bar.logRatio < 0;
  const color = isBetter ? BETTER_COLOR : WORSE_COLOR;

  return [
    renderText(ROW_NAME_X, y, bar.name),
    `<rect x="${x}" y="${y - BAR_TOP_OFFSET}" width="${length}" height="15" fill="${color}"/>`,
    renderText(x + length + RATIO_TEXT_GAP, y, formatNumber(bar.ratio)),
  ];
}

function renderText(x: number, y: number, text: string): string {
  const escapedText = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${x}" y="${y}">${escapedText}</text>`;
}
