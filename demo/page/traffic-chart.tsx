/**
 * The chart of payments on the demo's page. It shows settled payments per second as a line, late payments as bars, and
 * the duration of each fault as a band. Like the measures beside it, the chart shows one ledger.
 *
 * A payment is late if it has had no outcome in time. The data counts a settled payment as an `acknowledged` write, and
 * a late payment as a `failed` write. All lengths are in pixels.
 */
import type { FaultView, TrafficSecond } from '../room/model.ts';
import { getShownFigures, listChartFaults } from '../room/reducer.ts';
import { usePage } from './page-context.ts';
import { useSize } from './use-size.ts';

/** The length of the time axis. */
const WINDOW_SECONDS = 120;
/** The rate above the chart is the average over this many seconds. */
const RATE_AVERAGE_SECONDS = 5;
/** The space around the plot, which holds the labels. */
const MARGIN = { top: 16, bottom: 18, left: 30, right: 6 };

/** The vertical axis reaches at least this multiple of the highest value. */
const AXIS_HEADROOM_FACTOR = 1.15;
const MIN_AXIS_MAXIMUM = 10;

/** A fault's band is labelled only if it is wider than this. */
const BAND_LABEL_THRESHOLD = 60;
/** The approximate width of one character of a band's label. */
const LABEL_CHARACTER_WIDTH = 6;

/** Converts a value of the data to a coordinate in the chart. */
type Scale = (value: number) => number;

export function TrafficChart() {
  const { view, texts, formatter } = usePage();
  const [containerRef, size] = useSize({ width: 600, height: 120 });
  const { width, height } = size;

  const { books: ledger, traffic } = getShownFigures(view);
  const isAudited = view.closedSession !== null;
  const title = isAudited ? texts.closedChartTitle : texts.chartTitle;

  // The current second is not drawn. It is incomplete, so the line would always end in a dip.
  const currentSecond = traffic.at(-1)?.second ?? Math.floor(view.cluster.now / 1000);
  const windowEnd = currentSecond - 1;
  const windowStart = windowEnd - WINDOW_SECONDS;
  const samples = traffic.filter(({ second }) => second > windowStart && second <= windowEnd);
  const samplesWithLatePayments = samples.filter((sample) => sample.failed > 0);

  const peakCounts = samples.map((sample) => Math.max(sample.acknowledged, sample.failed));
  const axisMaximum = computeAxisMaximum(Math.max(1, ...peakCounts));
  const gridValues = [0, axisMaximum / 2, axisMaximum];
  const plotWidth = width - MARGIN.left - MARGIN.right;
  const plotHeight = height - MARGIN.top - MARGIN.bottom;
  const toX: Scale = (second) => MARGIN.left + ((second - windowStart) / WINDOW_SECONDS) * plotWidth;
  const toY: Scale = (count) => height - MARGIN.bottom - (count / axisMaximum) * plotHeight;

  const { settledCount = 0, lateCount = 0 } = ledger?.measures ?? {};
  const formattedSettledCount = formatter.formatCount(settledCount);
  const formattedRate = formatter.formatRate(computeRecentRate(samples));
  const formattedLateCount = formatter.formatCount(lateCount);

  return (
    <section class="panel traffic" aria-label={title}>
      <div class="panel-head">
        <h2 class="panel-title">{title}</h2>
        <p class="figures">
          {!isAudited && (
            <span class="figure">
              <b>{formattedRate}</b>
              <span>{texts.perSecond}</span>
            </span>
          )}
          <span class="figure" data-measure="settled">
            <b>{formattedSettledCount}</b>
            <span>{texts.settledPayments}</span>
          </span>
          <span class={`figure${lateCount > 0 ? ' is-bad' : ''}`} data-measure="late">
            <b>{formattedLateCount}</b>
            <span>{texts.latePayments}</span>
          </span>
        </p>
      </div>
      <div class="chart" ref={containerRef}>
        <svg
          width={width}
          height={height}
          role="img"
          aria-label={texts.describeChart(formattedSettledCount, formattedLateCount)}
        >
          <FaultBands
            faults={listChartFaults(view)}
            currentSecond={currentSecond}
            toX={toX}
            width={width}
            height={height}
          />
          {gridValues.map((count) => (
            <g key={count}>
              <line
                class="chart-grid"
                x1={MARGIN.left}
                x2={width - MARGIN.right}
                y1={toY(count)}
                y2={toY(count)}
              />
              <text class="chart-tick" x={MARGIN.left - 6} y={toY(count) + 3.5} text-anchor="end">
                {formatter.formatCount(count)}
              </text>
            </g>
          ))}
          <path class="chart-area" d={createAreaPath(samples, toX, toY)} />
          <path class="chart-line" d={createLinePath(samples, toX, toY)} />
          {samplesWithLatePayments.map((sample) => (
            <line
              key={sample.second}
              class="chart-failed"
              x1={toX(sample.second)}
              x2={toX(sample.second)}
              y1={toY(0)}
              y2={toY(sample.failed)}
            />
          ))}
          <text class="chart-tick" x={width - MARGIN.right} y={height - 4} text-anchor="end">
            {texts.describeTimeWindow(WINDOW_SECONDS)}
          </text>
        </svg>
      </div>
    </section>
  );
}

interface FaultBandsProps {
  readonly faults: readonly FaultView[];
  /** The time in seconds since the epoch. The band of a fault that is still active ends here. */
  readonly currentSecond: number;
  readonly toX: Scale;
  readonly width: number;
  readonly height: number;
}

function FaultBands({ faults, currentSecond, toX, width, height }: FaultBandsProps) {
  const { texts } = usePage();

  // Faults are ordered by their start. Of several bands that overlap, only the first gets a label.
  let labelledUntilX = 0;

  const renderBand = (fault: FaultView) => {
    const startSecond = fault.from / 1000;
    const endSecond = fault.until === null ? currentSecond : fault.until / 1000;
    const startX = Math.max(MARGIN.left, toX(startSecond));
    const endX = Math.min(width - MARGIN.right, toX(endSecond));
    if (endX <= startX) return null;

    const bandWidth = endX - startX;
    const maxLabelLength = Math.floor(bandWidth / LABEL_CHARACTER_WIDTH);
    const hasLabel = bandWidth > BAND_LABEL_THRESHOLD && startX >= labelledUntilX;
    if (hasLabel) labelledUntilX = endX;

    return (
      <g key={fault.id} class={`band band-${fault.request.kind}`}>
        <rect x={startX} y={MARGIN.top} width={bandWidth} height={height - MARGIN.top - MARGIN.bottom} />
        <line x1={startX} x2={startX} y1={MARGIN.top} y2={height - MARGIN.bottom} />
        {hasLabel && (
          <text x={startX + 4} y={MARGIN.top - 4}>
            {truncate(texts.describeFault(fault.request), maxLabelLength)}
          </text>
        )}
      </g>
    );
  };

  return <>{faults.map(renderBand)}</>;
}

/** Returns the average number of settled payments per second in the newest samples. */
function computeRecentRate(samples: readonly TrafficSecond[]): number {
  const recentSamples = samples.slice(-RATE_AVERAGE_SECONDS);
  const settledCount = recentSamples.reduce((sum, sample) => sum + sample.acknowledged, 0);
  return settledCount / Math.max(1, recentSamples.length);
}

function truncate(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;

  // The text ends after a whole word.
  const lastSpaceIndex = text.lastIndexOf(' ', maxLength - 1);
  return lastSpaceIndex === -1 ? '' : `${text.slice(0, lastSpaceIndex)} …`;
}

/** Creates the SVG path of the line of settled payments. */
function createLinePath(samples: readonly TrafficSecond[], toX: Scale, toY: Scale): string {
  const segments = samples.map((sample, index) => {
    const command = index === 0 ? 'M' : 'L';
    return `${command}${toX(sample.second).toFixed(1)} ${toY(sample.acknowledged).toFixed(1)}`;
  });
  return segments.join('');
}

/** Creates the SVG path of the area between the line of settled payments and the time axis. */
function createAreaPath(samples: readonly TrafficSecond[], toX: Scale, toY: Scale): string {
  const firstSample = samples[0];
  const lastSample = samples.at(-1);
  if (firstSample === undefined || lastSample === undefined) return '';

  const linePath = createLinePath(samples, toX, toY);
  const startX = toX(firstSample.second).toFixed(1);
  const endX = toX(lastSample.second).toFixed(1);
  const axisY = toY(0);
  return `${linePath}L${endX} ${axisY}L${startX} ${axisY}Z`;
}

/** Returns a round number for the top of the vertical axis, which is 1, 2, 3 or 5 times a power of ten. */
function computeAxisMaximum(highestValue: number): number {
  const requiredMaximum = highestValue * AXIS_HEADROOM_FACTOR;
  const exponent = Math.floor(Math.log10(Math.max(MIN_AXIS_MAXIMUM, requiredMaximum)));
  const powerOfTen = 10 ** exponent;

  for (const factor of [1, 2, 3, 5]) {
    if (factor * powerOfTen >= requiredMaximum) return factor * powerOfTen;
  }
  return 10 * powerOfTen;
}
