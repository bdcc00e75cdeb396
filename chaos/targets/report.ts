/** report.html of a run against a target. Its picture shows how each node answered its clients. */
import { say } from '../kernel/messages/message.ts';
import { both, svgSaid } from '../reports/html/bilingual.ts';
import { renderChart, timelineScale } from '../reports/html/lanes.ts';
import { html } from '../reports/html/markup.ts';
import type { Markup } from '../reports/html/markup.ts';
import { renderRunPage } from '../reports/html/run-report.ts';
import { round } from '../reports/html/scale.ts';
import type { Scale } from '../reports/html/scale.ts';
import type { EvidenceFile, Results } from '../reports/results.ts';
import type { Band, Timeline } from '../reports/timeline.ts';
import { isRead, linesOf } from './history.ts';
import type { Line, LineOf, Operation } from './history.ts';

const TOP = 46;
const LANE = 58;
const STRIP = 13;
/** pixels per mark */
const COLUMN = 6;
/** If a column has several outcomes, the one listed first here is drawn. */
const OUTCOMES = [
  ['ok', 'p2p', both('succeeded', 'bem-sucedida')],
  ['info', 'none', both('outcome unknown', 'resultado desconhecido')],
  ['fail', 'down', both('refused or unanswered', 'recusada ou sem resposta')],
] as const;

export function renderTargetReport(results: Results, evidence: EvidenceFile, lines: readonly Line[]): string {
  const operations = linesOf(lines, 'operation');
  const [from = 0, to = results.tookMs] = linesOf(lines, 'mark').map(({ at }) => at);
  const timeline: Timeline = { from, to, lanes: [], bands: [], marks: [], writes: [] };
  const scale = timelineScale(timeline);
  const shown = operations.filter(({ endedAt }) => endedAt >= from && endedAt <= to);
  const lanes = results.nodes.map((node, i) => {
    const own = shown.filter((operation) => operation.node === node);
    const top = TOP + i * LANE;
    return html`<g>
      ${linesOf(lines, 'fault').flatMap((fault) => (fault.nodes.includes(node) ? band(fault, scale, top) : []))}
      <text class="name" x="${scale.left - 8}" y="${top + 36}">${node.slice(-14)}</text>
      ${strip(
        own.filter((operation) => !isRead(operation)),
        scale,
        top + 19,
      )}
      ${strip(own.filter(isRead), scale, top + 21 + STRIP)}
    </g>`;
  });
  const picture = html`<section>
    <h2 id="lanes-title">${both('What each node answered', 'O que cada nó respondeu')}</h2>
    <p class="note">
      ${both(
        'One lane per node. The upper strip shows writes, or the steady probe. The lower strip shows reads.',
        'Uma faixa por nó. A barra de cima mostra as escritas, ou a sonda. A barra de baixo mostra as leituras.',
      )}
    </p>
    <div class="wide">${renderChart(scale, TOP + lanes.length * LANE, html`${lanes}`)}</div>
    <p class="legend">
      ${OUTCOMES.map(([, colour, words]) => html`<span><i style="background:var(--${colour})"></i>${words}</span>`)}
      <span><i class="k-band"></i>${both('fault', 'falha')}</span>
    </p>
  </section>`;
  return renderRunPage({ results, evidence, timeline }, picture);
}

/** The faults of a history, for the journal and the trace. */
export function bandsOf(lines: readonly Line[]): readonly Band[] {
  return linesOf(lines, 'fault').map(({ kind, nodes, begunAt, liftedAt }) => ({
    label: kind,
    nodes,
    from: begunAt,
    to: liftedAt,
  }));
}

function band({ kind, begunAt, liftedAt }: LineOf<'fault'>, scale: Scale, top: number): Markup {
  const x = scale.x(begunAt);
  return html`<g class="band">
    <rect x="${x}" y="${top + 2}" width="${round(scale.x(liftedAt) - x)}" height="${LANE - 6}" />
    <text x="${round(x + 5)}" y="${top + 15}">${svgSaid(say(`fault.${kind}`))}</text>
  </g>`;
}

function strip(operations: readonly Operation[], scale: Scale, y: number): readonly Markup[] {
  const columns = Map.groupBy(operations, ({ endedAt }) => Math.floor(scale.x(endedAt) / COLUMN));
  return Array.from(columns, ([column, all]) => {
    const [, colour = ''] = OUTCOMES.find(([wanted]) => all.some(({ outcome }) => outcome === wanted)) ?? [];
    return html`<rect
      x="${column * COLUMN}"
      y="${y}"
      width="${COLUMN}"
      height="${STRIP}"
      fill="var(--${colour})"
    />`;
  });
}
