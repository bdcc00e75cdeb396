/** The result of a sweep, as lines of text and as a page: its findings, and a map of points by faults. */
import path from 'node:path';
import type { Verdict } from '../core/verdict.ts';
import { VERDICT_WORDS } from '../report/html/bilingual.ts';
import { html } from '../report/html/markup.ts';
import { renderPage } from '../report/html/page.ts';
import { oneLine, table } from '../report/text.ts';
import type { Finding, Outcome, State } from './sweep.ts';
import { getTrialKey } from './trials.ts';
import type { SweepVariants, Trial } from './trials.ts';

export interface SweepMap {
  readonly state: State;
  readonly variants: SweepVariants;
  readonly trials: readonly Trial[];
  readonly verdict: Verdict;
  readonly problems: readonly string[];
}

type Cell = Outcome | 'not tried';

const SIGNS: Readonly<Record<Cell, readonly [sign: string, tone: string]>> = {
  held: ['✓', 't-good'],
  broke: ['✕', 't-bad'],
  'not reached': ['?', 't-unsure'],
  unsupported: ['-', 'soft'],
  'not tried': ['·', 'soft'],
};
const LEGEND = Object.entries(SIGNS)
  .map(([cell, [sign]]) => `${sign} ${cell}`)
  .join(', ');

/** @param handBack the lines that say how to repeat a finding */
export function linesOf(map: SweepMap, handBack: (finding: Finding) => readonly string[]): readonly string[] {
  const tables = tablesOf(map).flatMap(({ head, rows }) =>
    table(
      head,
      rows.map(([name, cells]) => [name.slice(0, 60), ...cells.map((cell) => (cell ? SIGNS[cell][0] : ''))]),
    ),
  );
  const findings = map.state.findings.flatMap((finding) => [
    oneLine(headlineOf(finding, map.variants)),
    ...[...detailsOf(finding), `report: ${finding.report}`, ...handBack(finding)].map(
      (line) => `  ${oneLine(line)}`,
    ),
    '',
  ]);
  const remarks = [...map.problems, ...map.state.notes].map(oneLine);
  return [...tables, ...(tables.length > 0 ? [LEGEND, ''] : []), ...findings, ...remarks, countOf(map)];
}

/** @param directory where the page lies */
export function renderMap(map: SweepMap, directory: string): string {
  const { state, verdict, problems } = map;
  const listOf = (lines: readonly string[]) =>
    html`<ul>
      ${lines.map((line) => html`<li>${line}</li>`)}
    </ul>`;
  const findings = state.findings.map(
    (finding) =>
      html`<section>
        <h2>
          <a href="${path.relative(directory, finding.report)}">${headlineOf(finding, map.variants)}</a>
        </h2>
        ${listOf(detailsOf(finding))}
      </section>`,
  );
  const cellOf = (cell: Cell | null) =>
    html`<td class="property ${cell && SIGNS[cell][1]}" title="${cell}">${cell && SIGNS[cell][0]}</td>`;
  const tables = tablesOf(map).map(
    ({ head: [kind = '', ...ways], rows }) =>
      html`<section class="long wide">
        <table>
          <tr>
            <th>${kind}</th>
            ${ways.map((way) => html`<th class="property">${way}</th>`)}
          </tr>
          ${rows.map(
            ([name, cells]) =>
              html`<tr>
                <td><code>${name}</code></td>
                ${cells.map(cellOf)}
              </tr>`,
          )}
        </table>
      </section>`,
  );
  return renderPage(
    `${state.target}: sweep`,
    html`<div class="brand">${state.target} · sweep · seed ${state.seed}</div>
      <div class="verdict v-${verdict}">
        <strong>${VERDICT_WORDS[verdict]}</strong>
        <div>${countOf(map)} ${listOf([...problems, ...state.notes])}</div>
      </div>
      ${findings}${tables}
      <footer>${LEGEND}</footer>`,
  );
}

function tablesOf({ state, trials }: SweepMap) {
  const own = new Set(trials.map(getTrialKey));
  return Array.from(
    Map.groupBy(trials, ({ point }) => point.kind),
    ([kind, all]) => {
      const ways = [...new Set(all.map(({ way }) => way))];
      const points = [...new Set(all.map(({ point }) => point))].toSorted((a, b) =>
        a.name.localeCompare(b.name),
      );
      const cellOf = (key: string): Cell | null =>
        own.has(key) ? (state.outcomes[key] ?? 'not tried') : null;
      const rows = points.map(
        (point) => [point.name, ways.map((way) => cellOf(getTrialKey({ point, way })))] as const,
      );
      return { head: [kind, ...ways], rows };
    },
  );
}

/** A point has held if each of its trials has, as far as the project supports them. */
function countOf(map: SweepMap): string {
  const rows = tablesOf(map).flatMap((one) =>
    one.rows.map(([, cells]) => cells.filter((cell) => cell !== null)),
  );
  const held = rows.filter(
    (cells) => cells.includes('held') && cells.every((cell) => cell === 'held' || cell === 'unsupported'),
  );
  const counts = Object.keys(SIGNS).flatMap((wanted) => {
    const { length } = rows.flat().filter((cell) => cell === wanted);
    return length === 0 ? [] : `${length} ${wanted}`;
  });
  return `${held.length} of ${rows.length} points held; trials: ${counts.join(', ') || 'none'}`;
}

function headlineOf({ checker, steps, repeated, contrast }: Finding, variants: SweepVariants): string {
  const other = contrast === null ? '' : `; ${contrast.failed} of ${contrast.of} if ${contrast.says}`;
  return `${checker} fails ${repeated.failed} of ${repeated.of} times: ${variants.describeTrials(steps)}${other}`;
}

function detailsOf({ reasons, logged, alike }: Finding): readonly string[] {
  return [
    ...reasons,
    ...(logged === null ? [] : [`first new error in a log: ${logged}`]),
    ...(alike.length === 0 ? [] : [`${alike.length} more trials failed alike, such as ${alike[0]}`]),
  ];
}
