/**
 * Renders the timeline chart in a run's HTML report as SVG. Time runs from left to right, and each node has one row.
 *
 * A row contains one strip (a coloured horizontal bar) for each lane, which is an aspect of the node's state such as
 * the outcome of its latest read. Faults are shaded bands on top of the rows, and events are labelled vertical lines
 * called marks. All coordinates and sizes are in SVG pixels.
 */
import { formatDuration } from '../../core/util/duration.ts';
import { hash } from 'node:crypto';
import type { FaultBand, TimelineMark, TimelineStrip, Timeline } from '../timeline.ts';
import type { RecordedChapter } from '../../core/run/results.ts';
import { translateToPortuguese } from '../translation.ts';
import type { Translations } from '../translation.ts';
import {
  formatInBothLanguages,
  renderBilingual,
  renderTranslated,
  renderTranslatedSvg,
} from './bilingual-text.ts';
import { CHARACTER_WIDTH, renderInBothLayouts, shortenNodeName } from './chart-layout.ts';
import type { ChartLayout } from './chart-layout.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { clamp, roundCoordinate, createTimeScale, computeTickTimes } from './time-scale.ts';
import type { TimeScale } from './time-scale.ts';

// The plot area leaves room for the labels of marks at the top, and for the labels of the time axis at the bottom.
const PLOT_TOP = 46;
const TIME_AXIS_HEIGHT = 26;

// The vertical lines begin slightly above the plot area.
const GRID_LINE_TOP = PLOT_TOP - 4;
const CURSOR_LINE_TOP = PLOT_TOP - 12;
const MARK_LINE_TOP = PLOT_TOP - 14;
const CURSOR_LABEL_Y = PLOT_TOP - 3;

/** The labels of marks are placed on two text lines with these y coordinates, so that close labels do not overlap. */
const MARK_LABEL_BASELINES = [28, 14] as const;

/** The height of a strip, including the space that separates it from the next strip. */
const STRIP_HEIGHT = 17;
const STRIP_SPACING = 2;
/** The distance from the top of a row to its first strip. */
const ROW_TOP_PADDING = 3;
/** The space that each row has below its strips, for the label of a fault. */
const FAULT_LABEL_HEIGHT = 20;
/** The space between the parts of a band in two adjacent rows. */
const BAND_SPACING = 3;

/** The position of each kind of label, relative to the element that the label belongs to. */
const LABEL_OFFSETS = {
  tick: { belowPlot: 17 },
  nodeName: { belowRowTop: 15 },
  laneName: { leftOfPlot: 8, belowStripTop: 12 },
  state: { padding: 6, belowStripTop: 11.5 },
  fault: { padding: 5, aboveRowBottom: 6 },
} as const;

// Very short states and faults are drawn at least this wide, so that they stay visible.
const MIN_STATE_WIDTH = 0.6;
const MIN_BAND_WIDTH = 1.5;

// A state that its lane's legend does not list gets a generated colour with a medium lightness.
const MIN_LIGHTNESS_PERCENT = 42;
const LIGHTNESS_RANGE_PERCENT = 26;

/** Longer labels of marks are shortened. Their tooltips show the whole text. */
const MAX_MARK_LABEL_LENGTH = 40;
/** Longer names of lanes are shortened. */
const MAX_LANE_NAME_LENGTH = 14;
/** Longer names of nodes are shortened. In the narrow layout, such a name has a line of its own. */
const MAX_NODE_NAME_LENGTH = { wide: 16, narrow: 48 };
/** For a larger cluster, the chart shows only the first nodes, and a note states how many are left out. */
const MAX_SHOWN_NODES = 40;

/** The strips of one node, and their vertical position in the chart. */
interface NodeRow {
  readonly node: string;
  readonly strips: readonly TimelineStrip[];
  readonly top: number;
  /** The y coordinate of the first strip. */
  readonly stripsTop: number;
  readonly height: number;
}

/** The data that all charts of one report have in common. */
interface ChartContext {
  readonly timeline: Timeline;
  readonly stripsByNode: ReadonlyMap<string, readonly TimelineStrip[]>;
  readonly translations: Translations;
}

/**
 * Renders the timeline section of a report. A run with chapters (several scenarios that have shared one cluster) gets
 * one chart for each chapter. Any other run gets a single chart.
 */
export function renderTimelineSection(
  timeline: Timeline,
  chapters: readonly RecordedChapter[],
  translations: Translations,
): Markup {
  const stripsByNode = groupStripsByNode(timeline);
  const context: ChartContext = { timeline, stripsByNode, translations };

  const lanes = [...new Set(timeline.strips.map((strip) => strip.lane))];
  const laneDescriptions = lanes.map((lane) =>
    lane.description === undefined ? null : html`${renderTranslated(lane.description, translations)} `,
  );

  const hiddenNodeCount = stripsByNode.size - MAX_SHOWN_NODES;
  const hiddenNodesNote = renderBilingual(
    `${hiddenNodeCount} more nodes are in history.jsonl.`,
    `Mais ${hiddenNodeCount} nós estão em history.jsonl.`,
  );

  const wholeRunChart = chapters.length === 0 ? renderChart(context, timeline.from, timeline.to) : null;
  const chapterCharts = chapters.map((chapter) => renderChapter(context, chapter));

  return html`<section>
    <h2 id="lanes-title">${renderBilingual('Timeline of every node', 'Linha do tempo de cada nó')}</h2>
    <p class="note">${laneDescriptions} ${hiddenNodeCount > 0 ? hiddenNodesNote : null}</p>
    ${wholeRunChart}
    <p class="legend">
      ${renderLegendItems(lanes, translations)}
      <span><i class="k-band"></i>${renderBilingual('fault', 'falha')}</span>
    </p>
    ${chapterCharts} ${renderFinalReads(context, chapters)}
  </section>`;
}

function groupStripsByNode(timeline: Timeline): ReadonlyMap<string, readonly TimelineStrip[]> {
  const stripsByNode = Map.groupBy(timeline.strips, (strip) => strip.node);

  // A node that no client uses, such as a database, has no strips. It still needs a row to show its faults.
  const nodesWithFaults = timeline.bands.flatMap((band) => band.nodes);
  for (const node of nodesWithFaults) {
    if (!stripsByNode.has(node)) stripsByNode.set(node, []);
  }
  return stripsByNode;
}

/** Stacks the rows of the nodes from top to bottom. */
function layOutRows(
  stripsByNode: ReadonlyMap<string, readonly TimelineStrip[]>,
  { isNarrow }: ChartLayout,
): readonly NodeRow[] {
  const shownEntries = [...stripsByNode].slice(0, MAX_SHOWN_NODES);
  const rows: NodeRow[] = [];
  const nameHeight = isNarrow ? STRIP_HEIGHT : 0;
  let top = PLOT_TOP;
  for (const [node, strips] of shownEntries) {
    const height = nameHeight + Math.max(1, strips.length) * STRIP_HEIGHT + FAULT_LABEL_HEIGHT;
    rows.push({ node, strips, top, stripsTop: top + nameHeight + ROW_TOP_PADDING, height });
    top += height;
  }
  return rows;
}

/** Renders a colour sample and a description for each distinct state that the lanes define. */
function renderLegendItems(
  lanes: readonly TimelineStrip['lane'][],
  translations: Translations,
): readonly Markup[] {
  const legendEntries = lanes.flatMap((lane) => Object.values(lane.legend));
  const coloursByDescription = new Map(legendEntries.map((entry) => [entry.meaning, entry.colour]));
  return Array.from(
    coloursByDescription,
    ([description, colour]) =>
      html`<span><i class="c-${colour}"></i>${renderTranslated(description, translations)}</span>`,
  );
}

/** Renders the heading of a chapter, followed by its chart or by the reason why the chapter was skipped. */
function renderChapter(context: ChartContext, chapter: RecordedChapter): Markup {
  const { name, says: description, skipped: skipReason } = chapter;
  const content =
    skipReason === undefined
      ? renderChart(context, chapter.from, chapter.to)
      : html`<p class="t-unsure">
          ${renderBilingual('skipped', 'pulado')}: ${renderTranslated(skipReason, context.translations)}
        </p>`;

  return html`<h3 id="${name}">${name}</h3>
    <p class="note">${renderTranslated(description, context.translations)}</p>
    ${content}`;
}

/**
 * Renders a chart of the time after the last chapter, in which the clients read the final state. Returns null if there
 * is no such time or no chapter.
 */
function renderFinalReads(context: ChartContext, chapters: readonly RecordedChapter[]): Markup | null {
  const lastChapter = chapters.at(-1);
  const runEnd = context.timeline.to;
  if (lastChapter === undefined || lastChapter.to >= runEnd) return null;

  return html`<h3>${renderBilingual('Final reads', 'Leituras finais')}</h3>
    ${renderChart(context, lastChapter.to, runEnd)}`;
}

/** Renders the chart for one period of the run. */
function renderChart(context: ChartContext, startTime: number, endTime: number): Markup {
  return renderInBothLayouts((layout) =>
    renderDrawing(context, layout, createTimeScale(startTime, endTime, layout.plotLeft, layout.plotRight)),
  );
}

function renderDrawing(
  { timeline, stripsByNode, translations }: ChartContext,
  layout: ChartLayout,
  scale: TimeScale,
): Markup {
  const { startTime, endTime } = scale;
  const rows = layOutRows(stripsByNode, layout);
  const lastRow = rows.at(-1);
  const plotBottom = lastRow === undefined ? PLOT_TOP : lastRow.top + lastRow.height;

  const visibleBands = timeline.bands.filter((band) => {
    const bandEnd = band.to ?? endTime;
    return band.from <= endTime && bandEnd >= startTime;
  });
  const visibleMarks = timeline.marks.filter((mark) => startTime <= mark.at && mark.at <= endTime);

  const content = html`${renderBands(visibleBands, rows, scale, translations)}
  ${rows.map((row) => renderRow(row, layout, scale, translations))}
  ${renderMarks(visibleMarks, scale, plotBottom, translations)}`;
  return renderChartFrame(layout, scale, plotBottom, content);
}

/** Renders the SVG element around a chart's content, with the time axis and a cursor that the page's script moves. */
function renderChartFrame(
  layout: ChartLayout,
  scale: TimeScale,
  plotBottom: number,
  content: Markup,
): Markup {
  return html`<svg
    class="lanes"
    viewBox="0 0 ${layout.width} ${plotBottom + TIME_AXIS_HEIGHT}"
    role="img"
    aria-labelledby="lanes-title"
    data-from="${scale.startTime}"
    data-to="${scale.endTime}"
    data-left="${scale.left}"
    data-right="${scale.right}"
  >
    ${renderTimeAxis(scale, plotBottom)} ${content}
    <g class="cursor" visibility="hidden">
      <line x1="0" x2="0" y1="${CURSOR_LINE_TOP}" y2="${plotBottom}" />
      <text y="${CURSOR_LABEL_Y}"></text>
    </g>
  </svg>`;
}

function renderTimeAxis(scale: TimeScale, plotBottom: number): Markup {
  const labelY = plotBottom + LABEL_OFFSETS.tick.belowPlot;
  const ticks = computeTickTimes(scale).map((time) => {
    const x = scale.toX(time);
    return html`<line x1="${x}" x2="${x}" y1="${GRID_LINE_TOP}" y2="${plotBottom}" /><text
        x="${x}"
        y="${labelY}"
        >${formatDuration(time, 'clock')}</text
      >`;
  });
  return html`<g class="axis">${ticks}</g>`;
}

function renderRow(
  { node, strips, top, stripsTop }: NodeRow,
  layout: ChartLayout,
  scale: TimeScale,
  translations: Translations,
): Markup {
  const name = shortenNodeName(node, MAX_NODE_NAME_LENGTH[layout.isNarrow ? 'narrow' : 'wide']);
  const nameY = top + LABEL_OFFSETS.nodeName.belowRowTop;
  const renderedStrips = strips.map((strip, index) => {
    const stripTop = stripsTop + index * STRIP_HEIGHT;
    return renderStrip(strip, scale, stripTop, translations);
  });

  return html`<g class="lane">
    <text class="node" x="0" y="${nameY}">${name}</text>
    ${renderedStrips}
  </g>`;
}

/** Renders the name of a strip's lane, and a rectangle for each state that the strip has within the scale's period. */
function renderStrip(
  strip: TimelineStrip,
  scale: TimeScale,
  top: number,
  translations: Translations,
): Markup {
  const changes = selectVisibleChanges(strip.changes, scale);
  const rectangles = changes.map((change, index) => {
    // An empty state means that the node has no state in this lane, which leaves a gap in the strip.
    if (change.state === '') return null;

    const endTime = changes[index + 1]?.at ?? scale.endTime;
    const left = scale.toX(change.at);
    const width = roundCoordinate(Math.max(MIN_STATE_WIDTH, scale.toX(endTime) - left));
    return renderState(change.state, strip.lane, { left, top, width }, translations);
  });

  const name = renderTranslatedSvg(strip.lane.name, translations, MAX_LANE_NAME_LENGTH);
  const nameX = scale.left - LABEL_OFFSETS.laneName.leftOfPlot;
  const nameY = top + LABEL_OFFSETS.laneName.belowStripTop;
  return html`<text class="name" x="${nameX}" y="${nameY}">${name}</text>${rectangles}`;
}

/**
 * Returns the changes whose states overlap the scale's period. If several changes fall on the same pixel, only the
 * first and the last of them are kept.
 */
function selectVisibleChanges(changes: TimelineStrip['changes'], scale: TimeScale): TimelineStrip['changes'] {
  const changesInPeriod = changes.filter((change, index) => {
    const endTime = changes[index + 1]?.at ?? Infinity;
    return change.at <= scale.endTime && endTime > scale.startTime;
  });

  const pixels = changesInPeriod.map((change) => Math.floor(scale.toX(change.at)));
  return changesInPeriod.filter((_change, index) => {
    const isFirstInPixel = pixels[index] !== pixels[index - 1];
    const isLastInPixel = pixels[index] !== pixels[index + 1];
    return isFirstInPixel || isLastInPixel;
  });
}

/** Renders the rectangle for one state. A state from the lane's legend also gets a label, if the label fits. */
function renderState(
  state: string,
  lane: TimelineStrip['lane'],
  bounds: { readonly left: number; readonly top: number; readonly width: number },
  translations: Translations,
): Markup {
  const { left, top, width } = bounds;
  const legendEntry = Object.hasOwn(lane.legend, state) ? lane.legend[state] : undefined;
  const colourAttribute =
    legendEntry === undefined
      ? html`fill="${computeStateColour(state)}"`
      : html`class="c-${legendEntry.colour}"`;

  let label: Markup | null = null;
  if (legendEntry !== undefined) {
    const { padding, belowStripTop } = LABEL_OFFSETS.state;
    const requiredWidth = 2 * padding + CHARACTER_WIDTH * getLabelLength(legendEntry.meaning, translations);
    if (width > requiredWidth) {
      const text = renderTranslatedSvg(legendEntry.meaning, translations);
      label = html`<text
        class="state c-${legendEntry.colour}"
        x="${left + padding}"
        y="${top + belowStripTop}"
        >${text}</text
      >`;
    }
  }

  const height = STRIP_HEIGHT - STRIP_SPACING;
  return html`<rect ${colourAttribute} x="${left}" y="${top}" width="${width}" height="${height}" />${label}`;
}

/** Derives a colour from the hash of a state, so that equal states look equal and different states usually differ. */
function computeStateColour(state: string): string {
  const digest = hash('sha256', state, 'buffer');
  const hueDegrees = digest.readUInt16BE() % 360;
  const lightnessPercent = MIN_LIGHTNESS_PERCENT + (digest.readUInt8(2) % LIGHTNESS_RANGE_PERCENT);
  return `hsl(${hueDegrees} 62% ${lightnessPercent}%)`;
}

/**
 * Renders the band of each fault over the rows of the affected nodes. A band's label goes into the first of these rows
 * in which it does not overlap an earlier label. If there is no such row, only the band's tooltip shows the label.
 */
function renderBands(
  bands: readonly FaultBand[],
  rows: readonly NodeRow[],
  scale: TimeScale,
  translations: Translations,
): readonly Markup[] {
  // This map holds the x coordinate at which the last label in each row ends.
  const labelEndsByRow = new Map<NodeRow, number>();

  return bands.map((band) => {
    // A band without a list of nodes affects all nodes.
    const affectedRows = rows.filter(({ node }) => band.nodes.length === 0 || band.nodes.includes(node));
    const left = scale.toX(band.from);
    const width = computeBandWidth(band, scale);
    const rectangles = affectedRows.map(
      (row) =>
        html`<rect x="${left}" y="${row.top}" width="${width}" height="${row.height - BAND_SPACING}" />`,
    );

    const labelWidth = CHARACTER_WIDTH * getLabelLength(band.label, translations);
    const labelLeft = roundCoordinate(Math.min(left + LABEL_OFFSETS.fault.padding, scale.right - labelWidth));
    // A row without a label so far is free from its start, which -Infinity stands for.
    const labelRow = affectedRows.find((row) => (labelEndsByRow.get(row) ?? -Infinity) < labelLeft);

    let label: Markup | null = null;
    if (labelRow !== undefined) {
      labelEndsByRow.set(labelRow, labelLeft + labelWidth);
      const labelY = labelRow.top + labelRow.height - LABEL_OFFSETS.fault.aboveRowBottom;
      label = html`<text x="${labelLeft}" y="${labelY}"
        >${renderTranslatedSvg(band.label, translations)}</text
      >`;
    }

    return html`<g class="band">
      <title>${formatBandTooltip(band, translations)}</title>
      ${rectangles} ${label}
    </g>`;
  });
}

/** Returns the width of a fault's band. The band of a fault that was never healed extends to the end of the scale. */
export function computeBandWidth(band: FaultBand, scale: TimeScale): number {
  const endTime = band.to ?? scale.endTime;
  return roundCoordinate(Math.max(MIN_BAND_WIDTH, scale.toX(endTime) - scale.toX(band.from)));
}

function formatBandTooltip({ label, from, to, nodes }: FaultBand, translations: Translations): string {
  const nodeList = nodes.length === 0 ? '' : `: ${nodes.join(', ')}`;
  const endText = to === null ? '…' : formatDuration(to, 'clock');
  return `${formatInBothLanguages(label, translations)}${nodeList} (${formatDuration(from, 'clock')} – ${endText})`;
}

/** Returns the number of characters of a label in English or in Portuguese, whichever is longer. */
function getLabelLength(label: string, translations: Translations): number {
  return Math.max(label.length, translateToPortuguese(label, translations).length);
}

/**
 * Renders a vertical line for each mark. A mark's label goes on the first text line on which it does not overlap an
 * earlier label. If there is no such line, only the mark's tooltip shows the label.
 */
function renderMarks(
  marks: readonly TimelineMark[],
  scale: TimeScale,
  plotBottom: number,
  translations: Translations,
): readonly Markup[] {
  // This array holds the x coordinate at which the last label on each text line ends.
  const labelEndsByLine = MARK_LABEL_BASELINES.map(() => -Infinity);

  return marks.map((mark) => {
    const x = scale.toX(mark.at);
    const labelLength = Math.min(getLabelLength(mark.label, translations), MAX_MARK_LABEL_LENGTH);
    const halfLabelWidth = (labelLength * CHARACTER_WIDTH) / 2;
    // The label is centred on the mark, unless it would then extend beyond the plot area.
    const labelCentre = roundCoordinate(clamp(x, scale.left + halfLabelWidth, scale.right - halfLabelWidth));
    const freeLineIndex = labelEndsByLine.findIndex((labelEnd) => labelEnd < labelCentre - halfLabelWidth);

    let label: Markup | null = null;
    if (freeLineIndex >= 0) {
      labelEndsByLine[freeLineIndex] = labelCentre + halfLabelWidth;
      const text = renderTranslatedSvg(mark.label, translations, MAX_MARK_LABEL_LENGTH);
      label = html`<text x="${labelCentre}" y="${MARK_LABEL_BASELINES[freeLineIndex] ?? 0}">${text}</text>`;
    }

    return html`<g class="mark"
      ><title>${formatMarkTooltip(mark, translations)}</title
      ><line x1="${x}" x2="${x}" y1="${MARK_LINE_TOP}" y2="${plotBottom}" />${label}</g
    >`;
  });
}

/** Returns a mark's label, prefixed with the name of its node unless the label already begins with that name. */
function formatMarkTooltip({ node, label }: TimelineMark, translations: Translations): string {
  // An empty name means that the mark belongs to no node.
  const needsNodePrefix = node !== '' && !label.startsWith(`${node}: `);
  const text = formatInBothLanguages(label, translations);
  return needsNodePrefix ? `${node}: ${text}` : text;
}
