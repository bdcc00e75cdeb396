/** The part of a report that says why: a picture of the services, what their logs say, and why calls failed. */
import { TEST } from '../../core/link.ts';
import type { Diagnosis } from '../../core/run/results.ts';
import { both } from './bilingual.ts';
import { WIDTH } from './lanes.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { clockOf } from './scale.ts';

const BOX = { width: 130, height: 34 };
const ROW = 56;
const COLUMN_MAX = 260;
const NAME_LETTERS = 18;

export function renderDiagnosis(diagnosis: Diagnosis): Markup {
  const { nodes, links, failedCalls } = diagnosis;
  const rows = nodes.map(({ node, deaths, firstError, lines }) => {
    const ended = both(`ended by itself: ${deaths} ×`, `parou sozinho: ${deaths} ×`);
    const said = [firstError ?? [], lines].flat();
    return html`<tr>
      <td><a href="${encodeURIComponent(node)}.log">${node}.log</a></td>
      <td>
        ${deaths > 0 ? html`<b class="t-bad">${ended}</b>` : null}
        ${said.length + deaths > 0 ? listOf(said) : '–'}
      </td>
    </tr>`;
  });
  const calls = html`<tr>
    <td>${both('calls that failed', 'chamadas que falharam')}</td>
    <td>${listOf(failedCalls)}</td>
  </tr>`;
  return html`<section>
    <h2 id="services-title">${both('What the services said', 'O que os serviços disseram')}</h2>
    <p class="note">
      ${both(
        'Kinds of log line that are new since the first fault, from the first error on. Red marks a fault.',
        'Tipos de linha de log novos desde a primeira falha, a partir do primeiro erro. Vermelho indica falha.',
      )}
    </p>
    ${links.length === 0 ? null : html`<div class="wide">${pictureOf(diagnosis)}</div>`}
    <table>
      ${failedCalls.length === 0 ? null : calls}${rows}
    </table>
  </section>`;
}

function listOf(said: Diagnosis['failedCalls']): Markup {
  const items = said.map(
    ({ text, at, times }) =>
      html`<li>
        <button type="button" class="jump plain" data-at="${at}">${clockOf(at)}</button> ${times} ×
        <code>${text}</code>
      </li>`,
  );
  return html`<ul class="violations">
    ${items}
  </ul>`;
}

/** A node stands to the right of all that dial it. */
function pictureOf({ nodes, links }: Diagnosis): Markup {
  const names = [
    ...(links.some(({ from }) => from === TEST) ? [TEST] : []),
    ...nodes.map(({ node }) => node),
  ];
  const depths = new Map(names.map((name) => [name, 0]));
  // The rounds end a cycle.
  for (let round = 0; round < Math.min(names.length, 6); round += 1)
    for (const { from, to } of links)
      depths.set(to, Math.max(depths.get(to) ?? 0, (depths.get(from) ?? 0) + 1));
  const columns = [...Map.groupBy(names, (name) => depths.get(name) ?? 0)].toSorted(([a], [b]) => a - b);
  const step = Math.min(COLUMN_MAX, (WIDTH - BOX.width) / Math.max(1, columns.length - 1));
  const places = new Map(
    columns.flatMap(([, own], column) =>
      own.map((name, row) => [name, { x: 1 + column * step, y: 8 + row * ROW }] as const),
    ),
  );
  const arrows = links.map(({ from, to, isBroken }) => {
    const [start = { x: 0, y: 0 }, end = start] = [places.get(from), places.get(to)];
    const [x, y] = [start.x + BOX.width, start.y + BOX.height / 2];
    return html`<path
      class="${isBroken ? 'hit' : ''}"
      d="M${x} ${y} L${end.x - 8} ${end.y + BOX.height / 2} h8 m-6 -4 l6 4 l-6 4"
      ><title>${from} → ${to}</title></path
    >`;
  });
  const boxes = Array.from(places, ([name, { x, y }]) => {
    const isHit = nodes.some(({ node, isVictim }) => node === name && isVictim);
    return html`<rect
        class="${isHit ? 'hit' : ''}"
        x="${x}"
        y="${y}"
        width="${BOX.width}"
        height="${BOX.height}"
        rx="8"
      />
      <text class="node" x="${x + BOX.width / 2}" y="${y + 21}">${name.slice(-NAME_LETTERS)}</text>`;
  });
  const height = ROW * Math.max(...columns.map(([, own]) => own.length));
  return html`<svg
    class="services"
    viewBox="0 0 ${WIDTH} ${height}"
    role="img"
    aria-labelledby="services-title"
  >
    ${arrows}${boxes}
  </svg>`;
}
