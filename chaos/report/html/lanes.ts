/** The picture of a run. Each node has a strip for each lane in which it has a state. Faults are bands over them. */
import { hash } from 'node:crypto';
import type { Band, Mark, Strip, Timeline } from '../timeline.ts';
import type { PlayedChapter } from '../../core/run/results.ts';
import { inPortuguese } from '../translation.ts';
import type { Translations } from '../translation.ts';
import { both, said, svgSaid } from './bilingual.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { clockOf, round, scaleOf, ticksOf } from './scale.ts';
import type { Scale } from './scale.ts';

export const WIDTH = 1_120;
const LEFT = 180;
const RIGHT = WIDTH - 14;
const LABELS = 46;
/** labels above the lanes alternate between two rows, so that neighbours do not overlap */
const ROWS = [28, 14] as const;
const LETTER = 6.2;
/** Longer labels are cut; the title has the whole text. */
const LABEL_LETTERS = 40;
const NAME_LETTERS = 14;
const STRIP = 17;
/** below the strips of a node, for the label of a fault */
const GAP = 20;
const AXIS = 26;
/** A larger cluster shows its first nodes, and a line says so. */
const NODES_MAX = 40;

/** The strips of one node, and where they stand. */
interface Row {
  readonly node: string;
  readonly strips: readonly Strip[];
  readonly top: number;
  readonly height: number;
}

export function timelineScale(timeline: Timeline): Scale {
  return scaleOf(timeline.from, timeline.to, LEFT, RIGHT);
}

/** One chart for the whole run, or one for each chapter. */
export function renderLanes(
  timeline: Timeline,
  chapters: readonly PlayedChapter[],
  translations: Translations,
): Markup {
  const byNode = Map.groupBy(timeline.strips, ({ node }) => node);
  // A node that no client uses, such as a database, has a row for its faults.
  for (const node of timeline.bands.flatMap(({ nodes }) => nodes)) byNode.set(node, byNode.get(node) ?? []);
  const all = [...byNode];
  let bottom = LABELS;
  const rows = all.slice(0, NODES_MAX).map(([node, strips]): Row => {
    const [top, height] = [bottom, Math.max(1, strips.length) * STRIP + GAP];
    bottom += height;
    return { node, strips, top, height };
  });
  const chart = ({ from, to }: Pick<Timeline, 'from' | 'to'>): Markup => {
    const scale = scaleOf(from, to, LEFT, RIGHT);
    const bands = timeline.bands.filter((band) => band.from <= to && (band.to ?? to) >= from);
    const marks = timeline.marks.filter(({ at }) => from <= at && at <= to);
    const content = html`${renderBands(bands, rows, scale, translations)}
    ${rows.map((row) => renderRow(row, scale, translations))}
    ${renderMarks(marks, scale, bottom, translations)}`;
    return html`<div class="wide">${renderChart(scale, bottom, content)}</div>`;
  };
  const ofChapter = ({ name, says, skipped, ...times }: PlayedChapter): Markup =>
    html`<h3 id="${name}">${name}</h3>
      <p class="note">${said(says, translations)}</p>
      ${skipped === undefined ? chart(times) : html`<p class="t-unsure">${said('skipped', {})}: ${skipped}</p>`}`;
  const lastTo = chapters.at(-1)?.to ?? Infinity;
  const end = (): Markup =>
    html`<h3>${both('Final reads', 'Leituras finais')}</h3>
      ${chart({ from: lastTo, to: timeline.to })}`;
  const lanes = [...new Set(timeline.strips.map(({ lane }) => lane))];
  const legend = new Map(
    lanes.flatMap((lane) => Object.values(lane.legend)).map((one) => [one.means, one.colour]),
  );
  const more = all.length - rows.length;
  return html`<section>
    <h2 id="lanes-title">${both('Timeline of every node', 'Linha do tempo de cada nó')}</h2>
    <p class="note">
      ${lanes.map(({ says }) => (says === undefined ? null : html`${said(says, translations)} `))}
      ${more > 0 ? both(`${more} more nodes are in history.jsonl.`, `Mais ${more} nós estão em history.jsonl.`) : null}
    </p>
    ${chapters.length === 0 ? chart(timeline) : null}
    <p class="legend">
      ${Array.from(legend, ([means, colour]) => swatch(colour, said(means, translations)))}
      <span><i class="k-band"></i>${both('fault', 'falha')}</span>
    </p>
    ${chapters.map(ofChapter)} ${lastTo < timeline.to ? end() : null}
  </section>`;
}

function swatch(colour: string, label: Markup): Markup {
  return html`<span><i class="c-${colour}"></i>${label}</span>`;
}

/** The frame of a timeline: its axis, and the cursor that the page's script moves. */
function renderChart(scale: Scale, bottom: number, content: Markup): Markup {
  return html`<svg
    class="lanes"
    viewBox="0 0 ${WIDTH} ${bottom + AXIS}"
    role="img"
    aria-labelledby="lanes-title"
    data-from="${scale.from}"
    data-to="${scale.to}"
    data-left="${LEFT}"
    data-right="${RIGHT}"
  >
    ${axis(scale, bottom)} ${content}
    <g class="cursor" visibility="hidden">
      <line x1="0" x2="0" y1="${LABELS - 12}" y2="${bottom}" />
      <text y="${LABELS - 3}"></text>
    </g>
  </svg>`;
}

function axis(scale: Scale, bottom: number): Markup {
  return html`<g class="axis"
    >${ticksOf(scale).map(
      (at) =>
        html`<line x1="${scale.x(at)}" x2="${scale.x(at)}" y1="${LABELS - 4}" y2="${bottom}" /><text
            x="${scale.x(at)}"
            y="${bottom + 17}"
            >${clockOf(at)}</text
          >`,
    )}</g
  >`;
}

function renderRow({ node, strips, top }: Row, scale: Scale, translations: Translations): Markup {
  return html`<g class="lane">
    <text class="node" x="0" y="${top + 15}">${node.slice(-NAME_LETTERS)}</text>
    ${strips.map((strip, i) => renderStrip(strip, scale, top + 3 + i * STRIP, translations))}
  </g>`;
}

function renderStrip({ lane, changes }: Strip, scale: Scale, y: number, translations: Translations): Markup {
  // Of the changes within one pixel, only the first and the last are drawn.
  const within = changes.filter(
    ({ at }, i) => at <= scale.to && (changes[i + 1]?.at ?? Infinity) > scale.from,
  );
  const pixels = within.map(({ at }) => Math.floor(scale.x(at)));
  const shown = within.filter((_, i) => pixels[i] !== pixels[i - 1] || pixels[i] !== pixels[i + 1]);
  const boxes = shown.map(({ at, state }, i) => {
    if (state === '') return null;
    const x = scale.x(at);
    const width = round(Math.max(0.6, scale.x(shown[i + 1]?.at ?? scale.to) - x));
    const known = Object.hasOwn(lane.legend, state) ? lane.legend[state] : undefined;
    const paint = known === undefined ? html`fill="${colourOf(state)}"` : html`class="c-${known.colour}"`;
    const hasRoom = known !== undefined && width > 12 + LETTER * lettersOf(known.means, translations);
    return html`<rect ${paint} x="${x}" y="${y}" width="${width}" height="${STRIP - 2}" />${
        hasRoom
          ? html`<text class="state" x="${x + 6}" y="${y + 11.5}"
              >${svgSaid(known.means, translations)}</text
            >`
          : null
      }`;
  });
  const name = svgSaid(lane.name, translations, NAME_LETTERS);
  return html`<text class="name" x="${LEFT - 8}" y="${y + 12}">${name}</text>${boxes}`;
}

/** Different states most likely differ in colour. */
function colourOf(state: string): string {
  const digest = hash('sha256', state, 'buffer');
  return `hsl(${digest.readUInt16BE() % 360} 62% ${42 + (digest.readUInt8(2) % 26)}%)`;
}

/** A label stands in the first of the band's rows that has room. Without one, only the title has it. */
function renderBands(
  bands: readonly Band[],
  rows: readonly Row[],
  scale: Scale,
  translations: Translations,
): readonly Markup[] {
  const ends = new Map<Row, number>();
  return bands.map((band) => {
    const affected = rows.filter(({ node }) => band.nodes.length === 0 || band.nodes.includes(node));
    const x = scale.x(band.from);
    const width = round(Math.max(1.5, scale.x(band.to ?? scale.to) - x));
    const length = LETTER * lettersOf(band.label, translations);
    const left = round(Math.min(x + 5, RIGHT - length));
    const label = svgSaid(band.label, translations);
    const row = affected.find((one) => (ends.get(one) ?? -Infinity) < left);
    if (row !== undefined) ends.set(row, left + length);
    return html`<g class="band"
      ><title>${titleOf(band)}</title>
      ${affected.map(({ top, height }) => html`<rect x="${x}" y="${top}" width="${width}" height="${height - 3}" />`)}
      ${row ? html`<text x="${left}" y="${row.top + row.height - 6}">${label}</text>` : null}
    </g>`;
  });
}

function titleOf({ label, from, to, nodes }: Band): string {
  const until = to === null ? '…' : clockOf(to);
  return `${label}${nodes.length === 0 ? '' : `: ${nodes.join(', ')}`} (${clockOf(from)} – ${until})`;
}

/** The label's length in the language in which it is longer. */
function lettersOf(label: string, translations: Translations): number {
  return Math.max(label.length, inPortuguese(label, translations).length);
}

function renderMarks(
  marks: readonly Mark[],
  scale: Scale,
  bottom: number,
  translations: Translations,
): readonly Markup[] {
  const ends = ROWS.map(() => -Infinity);
  return marks.map(({ at, label, node }) => {
    const x = scale.x(at);
    const half = (Math.min(lettersOf(label, translations), LABEL_LETTERS) * LETTER) / 2;
    const middle = round(Math.min(Math.max(x, LEFT + half), RIGHT - half));
    const row = ends.findIndex((end) => end < middle - half);
    if (row >= 0) ends[row] = middle + half;
    const text = html`<text x="${middle}" y="${ROWS[row] ?? 0}"
      >${svgSaid(label, translations, LABEL_LETTERS)}</text
    >`;
    return html`<g class="mark"
      ><title>${node === '' || label.startsWith(`${node}: `) ? label : `${node}: ${label}`}</title
      ><line x1="${x}" x2="${x}" y1="${LABELS - 14}" y2="${bottom}" />${row >= 0 ? text : null}</g
    >`;
  });
}
