/**
 * Renders the section of a run's HTML report that helps to find the cause of a failure. The section has a diagram of
 * the nodes and their connections, the errors of the clients' calls, and the lines that each node has logged since the
 * first fault.
 */
import { formatDuration } from '../../core/util/duration.ts';
import { TEST_PROCESS } from '../../core/link.ts';
import type { Diagnosis } from '../../core/run/results.ts';
import { renderBilingual } from './bilingual-text.ts';
import { CHARACTER_WIDTH, renderInBothLayouts, shortenNodeName } from './chart-layout.ts';
import type { ChartLayout } from './chart-layout.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';

/** The top left corner and the width of a node's box. All coordinates and sizes in this file are in SVG pixels. */
interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
}

const MAX_BOX_WIDTH = 130;
const BOX_HEIGHT = 34;
/** The space between two columns, which the arrows need. */
const MIN_COLUMN_GAP = 22;
const ROW_HEIGHT = 56;
const MAX_COLUMN_WIDTH = 260;
const LEFT_MARGIN = 1;
const TOP_MARGIN = 8;
/** The distance from the top of a box to the baseline of its label. */
const LABEL_BASELINE = 21;
/** The length of the horizontal segment at the end of an arrow. `renderArrow` repeats it as the SVG command `h8`. */
const ARROW_TIP_LENGTH = 8;
/** The maximum number of passes over the connections when nodes are assigned to columns. */
const MAX_LAYOUT_PASSES = 6;

export function renderDiagnosis(diagnosis: Diagnosis): Markup {
  // `links` are the connections between the nodes. `renderBilingual` takes each text in English and in Portuguese.
  const { nodes, links, failedCalls } = diagnosis;
  const nodeRows = nodes.map(renderNodeRow);
  const failedCallsRow = html`<tr>
    <td>${renderBilingual('calls that failed', 'chamadas que falharam')}</td>
    <td>${renderMessageList(failedCalls)}</td>
  </tr>`;

  return html`<section>
    <h2 id="services-title">
      ${renderBilingual('What the services logged', 'O que os serviços registraram')}
    </h2>
    <p class="note">
      ${renderBilingual(
        'These kinds of log line appeared only after the first fault. Each ' +
          'list starts at the first error. Red marks a fault.',
        'Tipos de linha de log novos desde a primeira falha, a partir do primeiro erro. Vermelho indica falha.',
      )}
    </p>
    ${links.length === 0 ? null : renderInBothLayouts((layout) => renderDiagram(diagnosis, layout))}
    <table>
      ${failedCalls.length === 0 ? null : failedCallsRow}${nodeRows}
    </table>
  </section>`;
}

/** Renders a link to a node's log file, the number of the node's unexpected exits, and its notable log lines. */
function renderNodeRow(nodeDiagnosis: Diagnosis['nodes'][number]): Markup {
  const { node, deaths: exitCount, firstError, lines } = nodeDiagnosis;
  const exitNotice = renderBilingual(`exited unexpectedly: ${exitCount} ×`, `parou sozinho: ${exitCount} ×`);
  const logMessages = firstError === null ? lines : [firstError, ...lines];
  const hasFindings = logMessages.length > 0 || exitCount > 0;

  return html`<tr>
    <td><a href="${encodeURIComponent(node)}.log">${node}.log</a></td>
    <td>
      ${exitCount > 0 ? html`<b class="t-bad">${exitNotice}</b>` : null}
      ${hasFindings ? renderMessageList(logMessages) : '–'}
    </td>
  </tr>`;
}

/** Renders each message with its count, and with a button that shows its first occurrence on the timeline. */
function renderMessageList(
  messages: readonly NonNullable<Diagnosis['nodes'][number]['firstError']>[],
): Markup {
  const items = messages.map(
    ({ text, at: firstSeenAt, times: count, frame }) =>
      html`<li>
        <button type="button" class="jump plain" data-at="${firstSeenAt}">
          ${formatDuration(firstSeenAt, 'clock')}
        </button>
        ${count} ×
        <code>${text}</code>${frame === undefined ? null : html`<br /><code>at ${frame}</code>`}
      </li>`,
  );
  return html`<ul class="violations">
    ${items}
  </ul>`;
}

/**
 * Renders a box for each node and an arrow for each connection. The CSS class `hit` highlights the boxes and arrows
 * that a fault has affected.
 */
function renderDiagram(diagnosis: Diagnosis, layout: ChartLayout): Markup {
  const columns = assignColumns(diagnosis);
  const positions = computeBoxPositions(columns, layout);

  const arrows = diagnosis.links.map((link) => renderArrow(link, positions));
  const boxes = Array.from(positions, ([name, position]) => {
    const isAffected = diagnosis.nodes.some(({ node, isVictim }) => node === name && isVictim);
    return renderBox(name, position, isAffected);
  });

  const rowCount = Math.max(...columns.map((column) => column.length));
  return html`<svg
    class="services"
    viewBox="0 0 ${layout.width} ${ROW_HEIGHT * rowCount}"
    role="img"
    aria-labelledby="services-title"
  >
    ${arrows}${boxes}
  </svg>`;
}

/**
 * Groups the names of the nodes into columns, from left to right, so that each node is to the right of all nodes that
 * connect to it.
 */
function assignColumns({ nodes, links }: Diagnosis): readonly (readonly string[])[] {
  const nodeNames = nodes.map(({ node }) => node);
  // The test's own process also gets a box if it connects to a node.
  const isTestConnected = links.some(({ from }) => from === TEST_PROCESS);
  const names = isTestConnected ? [TEST_PROCESS, ...nodeNames] : nodeNames;

  // Each pass makes the destination of every connection deeper than its source. If the connections form a cycle, the
  // depths never stop growing, so the number of passes is limited.
  const depths = new Map(names.map((name) => [name, 0]));
  const getDepth = (name: string): number => depths.get(name) ?? 0;
  const passCount = Math.min(names.length, MAX_LAYOUT_PASSES);
  for (let pass = 0; pass < passCount; pass += 1) {
    for (const { from, to } of links) depths.set(to, Math.max(getDepth(to), getDepth(from) + 1));
  }

  const namesByDepth = Map.groupBy(names, getDepth);
  const sortedDepths = [...namesByDepth.keys()].toSorted((first, second) => first - second);
  return sortedDepths.map((depth) => namesByDepth.get(depth) ?? []);
}

/** Returns each node's box, by the node's name. */
function computeBoxPositions(
  columns: readonly (readonly string[])[],
  layout: ChartLayout,
): ReadonlyMap<string, Box> {
  const gapCount = Math.max(1, columns.length - 1);
  const freeWidth = layout.width - 2 * LEFT_MARGIN;
  const width = Math.min(MAX_BOX_WIDTH, Math.floor((freeWidth - gapCount * MIN_COLUMN_GAP) / columns.length));
  const columnWidth = Math.min(MAX_COLUMN_WIDTH, Math.floor((freeWidth - width) / gapCount));

  const positions = new Map<string, Box>();
  for (const [columnIndex, names] of columns.entries()) {
    for (const [rowIndex, name] of names.entries()) {
      positions.set(name, {
        x: LEFT_MARGIN + columnIndex * columnWidth,
        y: TOP_MARGIN + rowIndex * ROW_HEIGHT,
        width,
      });
    }
  }
  return positions;
}

/** Renders an arrow from the right edge of the source's box to the left edge of the destination's box. */
function renderArrow(link: Diagnosis['links'][number], positions: ReadonlyMap<string, Box>): Markup {
  const sourceBox = positions.get(link.from) ?? { x: 0, y: 0, width: 0 };
  const destinationBox = positions.get(link.to) ?? sourceBox;
  const start = { x: sourceBox.x + sourceBox.width, y: sourceBox.y + BOX_HEIGHT / 2 };
  const end = { x: destinationBox.x - ARROW_TIP_LENGTH, y: destinationBox.y + BOX_HEIGHT / 2 };

  // The relative commands at the end of the path draw the horizontal tip and the arrowhead.
  return html`<path
    class="${link.isBroken ? 'hit' : ''}"
    d="M${start.x} ${start.y} L${end.x} ${end.y} h8 m-6 -4 l6 4 l-6 4"
    ><title>${link.from} → ${link.to}</title></path
  >`;
}

function renderBox(name: string, { x, y, width }: Box, isAffected: boolean): Markup {
  const centreX = x + width / 2;
  const label = shortenNodeName(name, Math.max(2, Math.floor(width / CHARACTER_WIDTH) - 2));
  return html`<rect
      class="${isAffected ? 'hit' : ''}"
      x="${x}"
      y="${y}"
      width="${width}"
      height="${BOX_HEIGHT}"
      rx="8"
    />
    <text class="node" x="${centreX}" y="${y + LABEL_BASELINE}">${label}</text>`;
}
