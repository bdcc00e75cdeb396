/**
 * Renders the three tables in a run's HTML report: the measured times, the results of the checked claims, and the
 * evidence that each fault took effect and was healed. The report has each text in English and in Portuguese.
 */
import { findScenarioAt } from '../../core/run/results.ts';
import { describeViolation } from '../../core/checker.ts';
import type { Violation } from '../../core/checker.ts';
import type { Proof, RunResults, TargetTexts } from '../../core/run/results.ts';
import type { Timeline } from '../timeline.ts';
import type { Translations } from '../translation.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import {
  renderBilingual,
  CHECK_RESULT_LABELS,
  formatMilliseconds,
  renderTranslated,
} from './bilingual-text.ts';

/** The maximum number of measurements, and of proofs, that a table shows. The run's JSON files contain all of them. */
const MAX_SHOWN_ENTRIES = 400;

/** Renders each measured time next to its budget (its time limit). Returns null if the run has measured nothing. */
export function renderMeasurementsTable(results: RunResults, target: TargetTexts): Markup | null {
  const { measurements, rounds } = results;
  if (measurements.length === 0) return null;

  const { budgetsDescription, translations = {} } = target;
  const budgetsNote =
    budgetsDescription === undefined
      ? null
      : html`<p class="note">${renderTranslated(budgetsDescription, translations)}</p>`;

  const hasRoundColumn = rounds > 1;
  const shownMeasurements = measurements.slice(0, MAX_SHOWN_ENTRIES);
  const rows = shownMeasurements.map((measurement) =>
    renderMeasurementRow(measurement, results, translations),
  );
  const omittedCount = measurements.length - shownMeasurements.length;

  return html`<section class="long">
    <h2>${renderBilingual('Measured times and budgets', 'Tempos medidos e metas')}</h2>
    ${budgetsNote}
    <div class="wide">
      <table>
        <thead>
          <tr>
            ${results.chapters === undefined ? null : html`<th>${renderBilingual('scenario', 'cenário')}</th>`}
            ${hasRoundColumn ? html`<th>${renderBilingual('round', 'rodada')}</th>` : null}
            <th>${renderBilingual('measured', 'medido')}</th>
            <th class="number">${renderBilingual('took', 'levou')}</th>
            <th class="number">${renderBilingual('budget', 'meta')}</th>
            ${hasLimits(results) ? html`<th class="number">${renderBilingual('limit', 'limite')}</th>` : null}
            <td class="bar"></td>
            <td></td>
          </tr>
        </thead>
        <tbody>
          ${rows}
        </tbody>
      </table>
    </div>
    ${omittedCount > 0 ? renderOmittedNote(omittedCount) : null}
  </section>`;
}

function renderMeasurementRow(
  measurement: RunResults['measurements'][number],
  results: RunResults,
  translations: Translations,
): Markup {
  const { what: description, ms: durationMs, budgetMs, limitMs = budgetMs, round } = measurement;
  return html`<tr>
    ${results.chapters === undefined ? null : html`<td>${findScenarioAt(results, measurement.from)}</td>`}
    ${results.rounds > 1 ? html`<td>${round}</td>` : null}
    <td>${renderTranslated(description, translations)}</td>
    <td class="number">${formatMilliseconds(durationMs)}</td>
    ${renderUpperBoundCell(budgetMs)} ${hasLimits(results) ? renderUpperBoundCell(limitMs) : null}
    <td class="bar">${renderBudgetBar(durationMs, budgetMs)}</td>
    <td>${renderBudgetStatus(durationMs, budgetMs, results)}</td>
  </tr>`;
}

/** Returns whether the target has tolerated more than the budget for any measured time. */
function hasLimits({ measurements }: RunResults): boolean {
  return measurements.some(({ limitMs }) => limitMs !== undefined);
}

function renderUpperBoundCell(boundMs: number | null): Markup {
  return html`<td class="number">${boundMs === null ? null : `≤ ${formatMilliseconds(boundMs)}`}</td>`;
}

function renderOmittedNote(count: number): Markup {
  return html`<p class="note">
    ${renderBilingual(`${count} more are in results.json.`, `Mais ${count} estão em results.json.`)}
  </p>`;
}

/** Renders a bar that shows how much of its budget a duration has used. Returns null if there is no budget. */
function renderBudgetBar(durationMs: number | null, budgetMs: number | null): Markup | null {
  if (budgetMs === null) return null;

  // A null duration means that the awaited event never happened, so the bar is full.
  const usedFraction = (durationMs ?? Infinity) / budgetMs;
  const widthPercent = Math.min(100, Math.round(usedFraction * 100));
  const statusClass = isWithinBudget(durationMs, budgetMs) ? '' : 'over';
  return html`<div class="meter ${statusClass}"><i style="width:${widthPercent}%"></i></div>`;
}

function renderBudgetStatus(
  durationMs: number | null,
  budgetMs: number | null,
  { verdict }: RunResults,
): Markup | null {
  if (budgetMs === null) return null;
  if (isWithinBudget(durationMs, budgetMs))
    return html`<span class="tag t-good">${renderBilingual('met', 'cumprida')}</span>`;

  // A target may accept more than a budget, or leave a budget unchecked in some scenarios.
  return verdict === 'pass'
    ? html`<span class="t-unsure">${renderBilingual('over, but tolerated', 'excedida, mas tolerada')}</span>`
    : html`<span class="tag t-bad">${renderBilingual('over', 'excedida')}</span>`;
}

/** A null duration means that the awaited event never happened, which exceeds any budget. */
function isWithinBudget(durationMs: number | null, budgetMs: number): boolean {
  return durationMs !== null && durationMs <= budgetMs;
}

const CSS_CLASS_BY_VERDICT = { pass: 't-good', fail: 't-bad', unknown: 't-unsure' } as const;

/** Renders the result of each checked claim, followed by the checkers that the scenario has switched off. */
export function renderClaimsTable(
  results: RunResults,
  timeline: Timeline,
  translations: Translations,
): Markup {
  const checkRows = results.checks.map((check) => renderCheckRow(check, timeline, translations));
  const disabledCheckers = results.exceptions ?? [];
  const disabledCheckerRows = disabledCheckers.map(({ checker, reason }) =>
    renderDisabledCheckerRow(checker, renderTranslated(reason, translations)),
  );

  return html`<section class="long claims">
    <h2>${renderBilingual('Claims', 'Afirmações')}</h2>
    <p class="note">
      ${renderBilingual(
        "Each claim is checked only against the run's recorded history. " +
          'Click a violation to see it on the timeline.',
        'Cada afirmação é julgada apenas pelo histórico da execução. Clique em uma violação para ver seu momento.',
      )}
    </p>
    <div class="wide">
      <table>
        <thead>
          <tr>
            <th>${renderBilingual('claim', 'afirmação')}</th>
            <th>${renderBilingual('result', 'resultado')}</th>
            <th>${renderBilingual('details', 'detalhes')}</th>
          </tr>
        </thead>
        <tbody>
          ${checkRows} ${disabledCheckerRows}
        </tbody>
      </table>
    </div>
  </section>`;
}

function renderCheckRow(
  check: RunResults['checks'][number],
  timeline: Timeline,
  translations: Translations,
): Markup {
  const { claim, verdict, detail, violations, numbers = {} } = check;
  const violationList = html`<ul class="violations">
    ${violations.map((violation) => renderViolation(violation, timeline))}
  </ul>`;

  return html`<tr>
    <td>${renderTranslated(claim, translations)}</td>
    <td><span class="tag ${CSS_CLASS_BY_VERDICT[verdict]}">${CHECK_RESULT_LABELS[verdict]}</span></td>
    <td>
      ${renderTranslated(detail, translations)}${renderStatistics(numbers)}
      ${violations.length === 0 ? null : violationList}
    </td>
  </tr>`;
}

function renderDisabledCheckerRow(checker: string, reason: Markup): Markup {
  return html`<tr>
    <td><code>${checker}</code></td>
    <td>
      <span class="tag ${CSS_CLASS_BY_VERDICT.unknown}"
        >${renderBilingual('not checked', 'não verificada')}</span
      >
    </td>
    <td>${reason}</td>
  </tr>`;
}

/** Renders the statistics of a checker, rounded to one decimal. The name of each value already ends in its unit. */
function renderStatistics(valuesByName: Readonly<Record<string, number>>): Markup | null {
  const texts = Object.entries(valuesByName).map(([name, value]) => `${name} ${Math.round(value * 10) / 10}`);
  if (texts.length === 0) return null;

  return html`<div class="numbers">${texts.join(' · ')}</div>`;
}

/** Renders a violation of a claim. If its time is known, it is a button that shows that time on the timeline. */
function renderViolation(violation: Violation, timeline: Timeline): Markup {
  const description = describeViolation(violation);
  const detectedAt = violation.at;

  // A lost write is detected only at the end of the run, but the time of the write itself is more useful. So if the
  // description contains the key of a write, the button shows the time at which that write was acknowledged.
  const words = new Set(description.split(/[,:]? /));
  const mentionedWrite = timeline.writes.find(({ key }) => words.has(key));
  const time = mentionedWrite?.ackedAt ?? detectedAt;

  if (time === null) return html`<li>${description}</li>`;
  return html`<li>
    <button type="button" class="jump" data-at="${Math.round(time)}">${description}</button>
  </li>`;
}

/** Renders the proofs that each fault took effect and was healed. Returns null if the run has no proofs. */
export function renderEvidenceTable(proofs: readonly Proof[], translations: Translations): Markup | null {
  if (proofs.length === 0) return null;

  const rows = proofs.slice(0, MAX_SHOWN_ENTRIES).flatMap((proof) => renderProofRows(proof, translations));
  return html`<section class="long">
    <h2>${renderBilingual('Evidence of the faults', 'Evidências das falhas')}</h2>
    <p class="note">
      ${renderBilingual(
        'The lab verifies that each fault took effect and was removed. If it cannot, the verdict is inconclusive.',
        `O laboratório comprova que cada falha ocorreu e foi desfeita. Sem essa prova, o veredito é inconclusivo.`,
      )}
    </p>
    <div class="wide">
      <table>
        <thead>
          <tr>
            <th>${renderBilingual('fault', 'falha')}</th>
            <th>${renderBilingual('check', 'verificação')}</th>
            <td></td>
          </tr>
        </thead>
        <tbody>
          ${rows}
        </tbody>
      </table>
    </div>
  </section>`;
}

/** Renders a first row that names the fault, followed by one row for each check of the proof. */
function renderProofRows(proof: Proof, translations: Translations): readonly Markup[] {
  const { checks, dropped: droppedCount, droppedBytes } = proof.evidence;
  const droppedText =
    droppedCount > 0
      ? renderBilingual(
          `${droppedCount} packets or chunks dropped (${droppedBytes} bytes)`,
          `${droppedCount} pacotes ou blocos descartados (${droppedBytes} bytes)`,
        )
      : null;

  const firstRow = html`<tr>
    <td rowspan="${checks.length + 1}">
      <button type="button" class="jump plain" data-at="${Math.round(proof.at)}">
        ${renderTranslated(proof.what, translations)}
      </button>
    </td>
    <td>${droppedText}</td>
    <td></td>
  </tr>`;
  return [firstRow, ...checks.map((check) => renderProofCheckRow(check, translations))];
}

function renderProofCheckRow(
  { claim, holds: hasPassed }: Proof['evidence']['checks'][number],
  translations: Translations,
): Markup {
  // A failed check is shown as unsure, because it makes the run inconclusive rather than failed.
  const cssClass = hasPassed ? 't-good' : 't-unsure';
  const result = hasPassed ? renderBilingual('yes', 'sim') : renderBilingual('no', 'não');
  return html`<tr>
    <td>${renderTranslated(claim, translations)}</td>
    <td>
      <span class="tag ${cssClass}">${result}</span>
    </td>
  </tr>`;
}
