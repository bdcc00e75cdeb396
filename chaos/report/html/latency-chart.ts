/**
 * Renders the chart in a run's HTML report that shows how long each acknowledged write took to become readable on all
 * nodes. The x axis is the time of the write, and the y axis is its latency on a logarithmic scale. All coordinates and
 * sizes are in SVG pixels.
 */
import { formatDuration } from '../../core/util/duration.ts';
import type { FaultBand, Timeline } from '../timeline.ts';
import type { ChartLayout } from './chart-layout.ts';
import { computeBandWidth } from './timeline-chart.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { clamp, roundCoordinate, computeTickTimes, createTimeScale } from './time-scale.ts';
import type { TimeScale } from './time-scale.ts';
import { renderBilingualSvg } from './bilingual-text.ts';

const PLOT_TOP = 10;
const PLOT_HEIGHT = 150;
const PLOT_BOTTOM = PLOT_TOP + PLOT_HEIGHT;
const TIME_AXIS_HEIGHT = 26;
const TIME_LABEL_Y = PLOT_BOTTOM + 18;

/** The space between a label of the latency axis and the plot area. */
const LATENCY_LABEL_MARGIN = 10;
/** Moving a label's baseline down by this distance centres the label on its grid line. */
const LATENCY_LABEL_BASELINE_SHIFT = 4;
/** The distance of the budget's label from the budget's line, and from the right edge of the plot area. */
const BUDGET_LABEL_MARGIN = 4;

// Latencies outside this range are drawn at the edge of the chart.
const MIN_LATENCY_MS = 1;
const MAX_LATENCY_MS = 10_000;
const GRID_LINE_LATENCIES_MS = [1, 10, 100, 1_000, 10_000];

/** The chart is divided into square cells of this size. All writes in one cell share a dot, to keep the file small. */
const CELL_SIZE = 3;
const MIN_DOT_RADIUS = 1.7;
const MAX_DOT_RADIUS = 4;

interface ChartPoint {
  readonly x: number;
  readonly y: number;
  writeCount: number;
}

/**
 * Renders the chart as an SVG element.
 *
 * @param budgetMs The limit for the 99th percentile of the latencies, which is drawn as a horizontal line.
 */
export function renderLatencyChart(timeline: Timeline, budgetMs: number, layout: ChartLayout): Markup {
  const scale = createTimeScale(timeline.from, timeline.to, layout.plotLeft, layout.plotRight);
  const timeLabels = computeTickTimes(scale).map(
    (time) => html`<text x="${scale.toX(time)}" y="${TIME_LABEL_Y}">${formatDuration(time, 'clock')}</text>`,
  );
  const gridLines = GRID_LINE_LATENCIES_MS.map((latencyMs) => renderGridLine(latencyMs, scale));
  const faultBands = timeline.bands.map((band) => renderFaultBand(band, scale));
  const dots = groupWritesIntoDots(timeline, scale).map(renderDot);
  const budgetY = convertLatencyToY(budgetMs);

  return html`<svg
    class="latencies"
    viewBox="0 0 ${layout.width} ${PLOT_BOTTOM + TIME_AXIS_HEIGHT}"
    role="img"
    aria-labelledby="latencies-title"
  >
    <g class="axis">${timeLabels} ${gridLines}</g>
    ${faultBands}
    <line class="budget" x1="${scale.left}" x2="${scale.right}" y1="${budgetY}" y2="${budgetY}" />
    <text class="budget" x="${scale.right - BUDGET_LABEL_MARGIN}" y="${budgetY - BUDGET_LABEL_MARGIN}">
      ${renderBilingualSvg(`budget p99, ${budgetMs} ms`, `meta p99, ${budgetMs} ms`)}
    </text>
    ${dots}
  </svg>`;
}

function convertLatencyToY(latencyMs: number): number {
  const clampedMs = clamp(latencyMs, MIN_LATENCY_MS, MAX_LATENCY_MS);
  // The bottom of the axis is 1 ms, whose logarithm is 0.
  const heightFraction = Math.log10(clampedMs) / Math.log10(MAX_LATENCY_MS);
  return roundCoordinate(PLOT_BOTTOM - heightFraction * PLOT_HEIGHT);
}

/** Returns one dot for each cell that contains a write. Writes that never reached all nodes are left out. */
function groupWritesIntoDots(timeline: Timeline, scale: TimeScale): readonly ChartPoint[] {
  const dotsByCell = new Map<string, ChartPoint>();
  for (const { ackedAt, tookMs } of timeline.writes) {
    if (tookMs === null) continue;

    const x = snapToCell(scale.toX(ackedAt));
    const y = snapToCell(convertLatencyToY(tookMs));
    const cellKey = `${x} ${y}`;
    const dot = dotsByCell.get(cellKey);
    if (dot === undefined) dotsByCell.set(cellKey, { x, y, writeCount: 1 });
    else dot.writeCount += 1;
  }
  return [...dotsByCell.values()];
}

function snapToCell(coordinate: number): number {
  return Math.round(coordinate / CELL_SIZE) * CELL_SIZE;
}

function renderGridLine(latencyMs: number, scale: TimeScale): Markup {
  const y = convertLatencyToY(latencyMs);
  const label = latencyMs < 1_000 ? `${latencyMs} ms` : `${latencyMs / 1_000} s`;
  return html`<line x1="${scale.left}" x2="${scale.right}" y1="${y}" y2="${y}" /><text
      class="name"
      x="${scale.left - LATENCY_LABEL_MARGIN}"
      y="${y + LATENCY_LABEL_BASELINE_SHIFT}"
      >${label}</text
    >`;
}

/** Shades the period in which a fault was active. */
function renderFaultBand(band: FaultBand, scale: TimeScale): Markup {
  return html`<g class="band"
    ><rect
      x="${scale.toX(band.from)}"
      y="${PLOT_TOP}"
      width="${computeBandWidth(band, scale)}"
      height="${PLOT_HEIGHT}"
  /></g>`;
}

/** Renders a dot whose radius grows with the logarithm of the number of its writes. */
function renderDot({ x, y, writeCount }: ChartPoint): Markup {
  const radius = roundCoordinate(Math.min(MAX_DOT_RADIUS, MIN_DOT_RADIUS + Math.log10(writeCount)));
  return html`<circle class="dot" cx="${x}" cy="${y}" r="${radius}" />`;
}
