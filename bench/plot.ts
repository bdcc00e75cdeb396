/** The ratios of a run as an SVG bar chart. The axis is logarithmic, so half and double have bars of equal length. */
import { formatNumber } from './report.ts';
import type { Row } from './suite.ts';

const WIDTH = 860;
const ROW_HEIGHT = 22;
/** Where the ratio is 1. */
const AXIS_X = 620;
const BAR_MAX = 190;
const BETTER = '#0072b2';
const WORSE = '#d55e00';

/** Leaves out rows without a finite, positive ratio. More is better for rates (`1/s`), and less for all other units. */
export function plotRatios(rows: readonly Row[]): string {
  const bars = rows
    .flatMap(({ name, unit, reference }) =>
      reference === undefined ? [] : { name, unit, reference, log: Math.log2(reference.ratio) },
    )
    .filter(({ log }) => Number.isFinite(log));
  const scale = BAR_MAX / Math.max(1, ...bars.map(({ log }) => Math.abs(log)));
  const height = (bars.length + 2) * ROW_HEIGHT;
  const shapes = bars.flatMap(({ name, unit, reference, log }, index) => {
    const y = (index + 2) * ROW_HEIGHT;
    const length = Math.round(Math.abs(log) * scale);
    const x = log < 0 ? AXIS_X - length : AXIS_X;
    const isBetter = unit === '1/s' ? log > 0 : log < 0;
    return [
      label(10, y, name),
      `<rect x="${x}" y="${y - 12}" width="${length}" height="15" fill="${isBetter ? BETTER : WORSE}"/>`,
      label(x + length + 5, y, formatNumber(reference.ratio)),
    ];
  });
  const other = bars[0]?.reference.name ?? 'nothing';
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13">
<rect width="100%" height="100%" fill="white"/>
${label(AXIS_X - BAR_MAX, 18, `Ours / ${other}, logarithmic. Blue: better. Orange: worse.`)}
${shapes.join('\n')}
<path d="M${AXIS_X} 26V${height - 12}" stroke="black"/>
</svg>
`;
}

function label(x: number, y: number, text: string): string {
  return `<text x="${x}" y="${y}">${text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`;
}
