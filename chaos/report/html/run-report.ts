/** report.html: the verdict of one run, then its timeline, then every measurement, claim and proof. */

import type { EvidenceFile, Results, TargetTexts } from '../../core/run/results.ts';
import { quantile } from '../../core/util/quantile.ts';
import type { Timeline } from '../timeline.ts';
import { renderDiagnosis } from './diagnosis.ts';
import { renderEnvironment } from './environment.ts';
import { renderLatencies } from './latencies.ts';
import { renderLanes } from './lanes.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { LANGUAGES, renderPage } from './page.ts';
import { renderChecks, renderEvidence, renderMeasurements } from './tables.ts';
import { both, milliseconds, said, VERDICT_SENTENCES, VERDICT_WORDS, BACKEND_WORDS } from './bilingual.ts';

export interface ReportOf {
  readonly results: Results;
  readonly evidence: EvidenceFile;
  readonly timeline: Timeline;
  readonly target?: TargetTexts;
}

export function renderReport(report: ReportOf): string {
  const { results, evidence, timeline, target = {} } = report;
  const { translations = {} } = target;
  const { diagnosis, chapters = [] } = results;
  const errors = (diagnosis?.nodes ?? []).flatMap(({ node, firstError }) =>
    firstError === null ? [] : { node, at: firstError.at, label: `${node}: ${firstError.text}` },
  );
  const marks = [...timeline.marks, ...errors].toSorted((a, b) => a.at - b.at);
  const pictures = html`${diagnosis === undefined ? null : renderDiagnosis(diagnosis)}
  ${renderLanes({ ...timeline, marks }, chapters, translations)} ${latencies(timeline)}`;
  return renderPage(
    `${results.scenario}: ${results.verdict}`,
    html`${head(results, target)}${verdict(results)}${figures(report)}${pictures}
    ${renderMeasurements(results, target)}${renderChecks(results, timeline, translations)}
    ${renderEvidence(evidence.proofs)}${renderEnvironment(results)}${guide()}`,
  );
}

function head(results: Results, { title, translations = {} }: TargetTexts): Markup {
  const { scenario, says, backend, nodes, seed, rounds, startedAt, runId } = results;
  return html`<header class="top">
    <div>
      <div class="brand">
        ${title ?? results.target} · ${both('resilience report', 'relatório de resiliência')}
      </div>
      <h1>${scenario}</h1>
      <p class="soft">${said(says, translations)}</p>
      <p class="soft">
        ${nodes.length} ${BACKEND_WORDS[backend]} · ${both('seed', 'semente')}
        <code>${seed}</code>${rounds > 1 ? html` · ${rounds} ${both('rounds', 'rodadas')}` : null} ·
        ${startedAt.slice(0, 19).replace('T', ' ')} UTC · ${both('run', 'execução')} <code>${runId}</code>
      </p>
    </div>
    ${LANGUAGES}
  </header>`;
}

/** Violations are listed with their claims further down; here are only the other reasons. */
function verdict({ verdict: word, reasons: all, checks }: Results): Markup {
  const told = new Set(checks.flatMap(({ violations }) => violations.map(({ what }) => what)));
  const reasons = all.filter((reason) => !told.has(reason));
  return html`<div class="verdict v-${word}">
    <strong>${VERDICT_WORDS[word]}</strong>
    <div>
      ${VERDICT_SENTENCES[word]}${
        reasons.length === 0
          ? null
          : html`<ul>
              ${reasons.slice(0, 12).map((reason) => html`<li>${reason}</li>`)}
            </ul>`
      }
    </div>
  </div>`;
}

function figures({ results, evidence: { proofs }, timeline }: ReportOf): Markup {
  const times = timeline.writes.flatMap(({ tookMs }) => (tookMs === null ? [] : [tookMs]));
  const timeOf = (share: number): string => milliseconds(times.length === 0 ? null : quantile(times, share));
  const claims = results.checks.map(({ verdict: one }) => one === 'pass');
  const proven = proofs.flatMap(({ evidence: { checks } }) => checks.map(({ holds }) => holds));
  const share = (all: readonly boolean[]): string => `${all.filter(Boolean).length} / ${all.length}`;
  const figure = (label: Markup, value: string): Markup =>
    html`<div>
      <dt>${label}</dt>
      <dd>${value}</dd>
    </div>`;
  const lost = results.checks.find(({ checker }) => checker === 'no-lost-writes');
  const spread = [
    figure(both('readable everywhere, median', 'legível em todos, mediana'), timeOf(0.5)),
    figure(both('readable everywhere, p99', 'legível em todos, p99'), timeOf(0.99)),
  ];
  return html`<dl class="figures">
    ${figure(both('calls that succeeded', 'chamadas bem-sucedidas'), String(results.calls.ok))}
    ${lost === undefined ? null : figure(both('writes lost', 'escritas perdidas'), lostOf(lost))}
    ${timeline.budgetMs === null ? null : spread}
    ${figure(both('claims that held', 'afirmações confirmadas'), share(claims))}
    ${figure(both('fault checks that held', 'verificações das falhas'), share(proven))}
    ${figure(both('run time', 'duração'), `${(results.tookMs / 1000).toFixed(1)} s`)}
  </dl>`;
}

/** `?` where the checker came to no verdict. */
function lostOf(check: Results['checks'][number]): string {
  const lost = check.numbers?.['lost'];
  return check.verdict === 'unknown' || lost === undefined ? '?' : String(lost);
}

function latencies(timeline: Timeline): Markup | null {
  if (timeline.budgetMs === null) return null;
  const unseen = timeline.writes.filter(({ tookMs }) => tookMs === null).length;
  return html`<section>
    <h2 id="latencies-title">
      ${both(
        'Time from acknowledgement to readable on every node',
        'Tempo da confirmação até ser legível em todos os nós',
      )}
    </h2>
    <p class="note">
      ${both(
        `Each dot is one write or more. The budget applies to an undisturbed cluster; a fault may cost more.${
          unseen > 0
            ? ` ${unseen} writes were not seen on all nodes in time; the claims below say whether any is lost.`
            : ''
        }`,
        `Cada ponto é uma ou mais escritas. A meta vale para um cluster sem falhas; uma falha pode custar mais.${
          unseen > 0
            ? ` ${unseen} escritas não chegaram a todos os nós a tempo; as afirmações abaixo dizem se alguma se perdeu.`
            : ''
        }`,
      )}
    </p>
    <div class="wide">${renderLatencies(timeline, timeline.budgetMs)}</div>
  </section>`;
}

function guide(): Markup {
  return html`<footer>
    <p>
      ${both(
        `This report covers one run, on one machine, under the faults shown. It is a resilience test by fault
        injection, not a threat-led penetration test. The data behind the verdict is in the same directory:
        history.jsonl, evidence.json, schedule.json, results.json and the logs of the nodes.`,
        `Este relatório cobre uma execução, em uma máquina, sob as falhas mostradas. É um teste de resiliência
        por injeção de falhas, não um teste de intrusão orientado por ameaças. Os dados que sustentam o veredito
        estão no mesmo diretório: history.jsonl, evidence.json, schedule.json, results.json e os logs dos nós.`,
      )}
    </p>
  </footer>`;
}
