/** The tables of a report: measurements, claims, and the evidence of the faults. */
import type { Violation } from '../../core/checker.ts';

import type { Proof, Results, TargetTexts } from '../../core/run/results.ts';
import type { Timeline } from '../timeline.ts';
import type { Translations } from '../translation.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { both, CHECK_WORDS, milliseconds, said } from './bilingual.ts';

/** Longer tables are cut; results.json has all rows. */
const ROWS_MAX = 400;

export function renderMeasurements(
  results: Results,
  { budgetsDescription, translations = {} }: TargetTexts,
): Markup | null {
  const { measurements: all, rounds } = results;
  if (all.length === 0) return null;
  const shown = all.slice(0, ROWS_MAX);
  return html`<section class="long">
    <h2>${both('Measured times and budgets', 'Tempos medidos e metas')}</h2>
    ${budgetsDescription === undefined ? null : html`<p class="note">${said(budgetsDescription, translations)}</p>`}
    <div class="wide">
      <table>
        <thead>
          <tr>
            ${rounds > 1 ? html`<th>${both('round', 'rodada')}</th>` : null}
            <th>${both('measured', 'medido')}</th>
            <th class="number">${both('took', 'levou')}</th>
            <th class="number">${both('budget', 'meta')}</th>
            <th></th>
            <th></th>
          </tr>
        </thead>
        <tbody>
          ${shown.map(
            ({ what, ms, budgetMs, round }) =>
              html`<tr>
                ${rounds > 1 ? html`<td>${round}</td>` : null}
                <td>${said(what, translations)}</td>
                <td class="number">${milliseconds(ms)}</td>
                <td class="number">${budgetMs === null ? null : `≤ ${milliseconds(budgetMs)}`}</td>
                <td class="bar">${meter(ms, budgetMs)}</td>
                <td>${kept(ms, budgetMs)}</td>
              </tr>`,
          )}
        </tbody>
      </table>
    </div>
    ${all.length > shown.length ? more(all.length - shown.length) : null}
  </section>`;
}

function more(count: number): Markup {
  return html`<p class="note">
    ${both(`${count} more are in results.json.`, `Mais ${count} estão em results.json.`)}
  </p>`;
}

function meter(ms: number | null, budgetMs: number | null): Markup | null {
  if (budgetMs === null) return null;
  const share = Math.min(100, Math.round(((ms ?? Infinity) / budgetMs) * 100));
  return html`<div class="meter ${isKept(ms, budgetMs) ? '' : 'over'}"><i style="width:${share}%"></i></div>`;
}

function kept(ms: number | null, budgetMs: number | null): Markup | null {
  if (budgetMs === null) return null;
  return isKept(ms, budgetMs)
    ? html`<span class="tag t-good">${both('met', 'cumprida')}</span>`
    : html`<span class="tag t-bad">${both('over', 'excedida')}</span>`;
}

function isKept(ms: number | null, budgetMs: number): boolean {
  return ms !== null && ms <= budgetMs;
}

const TONES = { pass: 't-good', fail: 't-bad', unknown: 't-unsure' } as const;

export function renderChecks(
  { checks: all, exceptions = [] }: Results,
  timeline: Timeline,
  translations: Translations,
): Markup {
  return html`<section class="long">
    <h2>${both('Claims', 'Afirmações')}</h2>
    <p class="note">
      ${both(
        'Each claim is judged from the history of the run alone. Click a violation to see its moment on the timeline.',
        'Cada afirmação é julgada apenas pelo histórico da execução. Clique em uma violação para ver seu momento.',
      )}
    </p>
    <div class="wide">
      <table>
        <thead>
          <tr>
            <th>${both('claim', 'afirmação')}</th>
            <th>${both('result', 'resultado')}</th>
            <th>${both('details', 'detalhes')}</th>
          </tr>
        </thead>
        <tbody>
          ${all.map(
            ({ claim, verdict: word, detail, violations, numbers = {} }) =>
              html`<tr>
                <td>${said(claim, translations)}</td>
                <td><span class="tag ${TONES[word]}">${CHECK_WORDS[word]}</span></td>
                <td>
                  ${detail}${counted(numbers)}${
                    violations.length === 0
                      ? null
                      : html`<ul class="violations">
                          ${violations.map((one) => violation(one, timeline))}
                        </ul>`
                  }
                </td>
              </tr>`,
          )}
          ${exceptions.map(
            ({ checker, reason }) =>
              html`<tr>
                <td>${checker}</td>
                <td><span class="tag ${TONES.unknown}">${both('not checked', 'não verificada')}</span></td>
                <td>${reason}</td>
              </tr>`,
          )}
        </tbody>
      </table>
    </div>
  </section>`;
}

/** The names end in the unit. */
function counted(numbers: Readonly<Record<string, number>>): Markup | null {
  const all = Object.entries(numbers);
  if (all.length === 0) return null;
  return html`<div class="numbers">
    ${all.map(([name, value]) => `${name} ${Math.round(value * 10) / 10}`).join(' · ')}
  </div>`;
}

function violation({ what, at: seenAt }: Violation, timeline: Timeline): Markup {
  // A lost write is detected at the end of the run, so jump to the time when it was made.
  const words = new Set(what.split(/[,:]? /));
  const at = timeline.writes.find(({ key }) => words.has(key))?.ackedAt ?? seenAt;
  if (at === null) return html`<li>${what}</li>`;
  return html`<li><button type="button" class="jump" data-at="${Math.round(at)}">${what}</button></li>`;
}

export function renderEvidence(proofs: readonly Proof[]): Markup | null {
  if (proofs.length === 0) return null;
  const rows = proofs
    .slice(0, ROWS_MAX)
    .flatMap(({ what, at, evidence: { checks: all, dropped, droppedBytes } }) => [
      html`<tr>
        <td rowspan="${all.length + 1}">
          <button type="button" class="jump plain" data-at="${Math.round(at)}">${what}</button>
        </td>
        <td>${dropped > 0 ? `${dropped} packets or chunks dropped (${droppedBytes} bytes)` : null}</td>
        <td></td>
      </tr>`,
      ...all.map(
        ({ claim, holds }) =>
          html`<tr>
            <td>${claim}</td>
            <td>
              <span class="tag ${holds ? 't-good' : 't-unsure'}"
                >${holds ? both('yes', 'sim') : both('no', 'não')}</span
              >
            </td>
          </tr>`,
      ),
    ]);
  return html`<section class="long">
    <h2>${both('Evidence of the faults', 'Evidências das falhas')}</h2>
    <p class="note">
      ${both(
        `Each fault is proven to have been in effect, and to be gone. Without this proof the verdict is inconclusive.`,
        `O laboratório comprova que cada falha ocorreu e foi desfeita. Sem essa prova, o veredito é inconclusivo.`,
      )}
    </p>
    <div class="wide">
      <table>
        <thead>
          <tr>
            <th>${both('fault', 'falha')}</th>
            <th>${both('check', 'verificação')}</th>
            <th></th>
          </tr>
        </thead>
        <tbody>
          ${rows}
        </tbody>
      </table>
    </div>
  </section>`;
}
