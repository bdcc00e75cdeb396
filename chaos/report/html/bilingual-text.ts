/**
 * Renders texts in English and Portuguese for the HTML reports. A report contains both versions of each text, and its
 * style sheet hides the language that the reader has not selected.
 */
import { formatDuration } from '../../core/util/duration.ts';
import { translateToPortuguese } from '../translation.ts';
import type { Translations } from '../translation.ts';
import { shortenLabel } from './chart-layout.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';

/**
 * A text that is known only at run time, such as a claim or a sentence of a summary. A literal is not of this type, so
 * a page's own text compiles only with its translation, in `renderBilingual`.
 */
export type RunTimeText<Text extends string> = string extends Text ? Text : never;

/** Renders the given English and Portuguese versions of a text. */
export function renderBilingual(english: string | Markup, portuguese: string | Markup): Markup {
  return html`<span lang="en">${english}</span><span lang="pt-BR">${portuguese}</span>`;
}

/** Renders the given English and Portuguese versions of a text inside an SVG `<text>` element. */
export function renderBilingualSvg(english: string, portuguese: string): Markup {
  return html`<tspan lang="en">${english}</tspan><tspan lang="pt-BR">${portuguese}</tspan>`;
}

/** Looks up the translation of an English text and renders both versions, or only the English if there is none. */
export function renderTranslated<Text extends string>(
  english: RunTimeText<Text>,
  translations: Translations,
): Markup {
  const portuguese = translateToPortuguese(english, translations);
  return english === portuguese ? html`${english}` : renderBilingual(english, portuguese);
}

/**
 * Looks up the translation of an English text, and renders both versions inside an SVG `<text>` element.
 *
 * @param maxLength Each version is shortened to this number of characters.
 */
export function renderTranslatedSvg<Text extends string>(
  text: RunTimeText<Text>,
  translations: Translations,
  maxLength = Infinity,
): Markup {
  const english = shortenLabel(text, maxLength);
  const portuguese = shortenLabel(translateToPortuguese(text, translations), maxLength);
  return english === portuguese ? html`${english}` : renderBilingualSvg(english, portuguese);
}

/** Returns a text together with its translation, for a tooltip, which a style sheet cannot switch. */
export function formatInBothLanguages(english: string, translations: Translations): string {
  return [...new Set([english, translateToPortuguese(english, translations)])].join(' / ');
}

/** The label for each verdict of a run. */
export const BILINGUAL_VERDICT_LABELS = {
  pass: renderBilingual('Pass', 'Aprovado'),
  fail: renderBilingual('Fail', 'Reprovado'),
  inconclusive: renderBilingual('Inconclusive', 'Inconclusivo'),
  unsupported: renderBilingual('Not supported here', 'Sem suporte aqui'),
  error: renderBilingual('Lab error', 'Erro do laboratório'),
  interrupted: renderBilingual('Interrupted', 'Interrompido'),
} as const;

/** The sentence that explains each verdict of a run. */
export const VERDICT_EXPLANATIONS = {
  pass: renderBilingual(
    'All checks passed. The lab verified that every fault took effect and was removed again.',
    'Todas as afirmações se confirmaram. Cada falha comprovadamente ocorreu e foi desfeita.',
  ),
  fail: renderBilingual(
    'At least one claim about the system was violated. See the violations below.',
    'Pelo menos uma afirmação sobre o sistema foi violada. Veja as violações abaixo.',
  ),
  inconclusive: renderBilingual(
    'The lab could not verify a fault, or had too little data to check a claim. ' +
      'This is not a pass. Fix the cause, and run the test again.',
    'Uma falha não foi comprovada, ou houve poucos dados para verificar uma afirmação. ' +
      'Isto não é uma aprovação. Corrija a causa e execute o teste novamente.',
  ),
  unsupported: renderBilingual(
    'This scenario cannot run in this environment, so it was not tested.',
    'Este cenário não pode ser executado neste ambiente e, por isso, não foi testado.',
  ),
  error: renderBilingual(
    'The lab itself failed, so this run has no valid result for the ' +
      'nodes. Fix the error, and run the test again.',
    'O próprio laboratório falhou; esta execução nada diz sobre os ' +
      'nós. Corrija o erro e execute o teste novamente.',
  ),
  interrupted: renderBilingual('The run was interrupted.', 'A execução foi interrompida.'),
} as const;

/** The label for each backend, which is the environment in which the nodes run. */
export const BACKEND_LABELS = {
  containers: renderBilingual('containers', 'contêineres'),
  processes: renderBilingual('processes', 'processos'),
  simulated: renderBilingual('simulated nodes', 'nós simulados'),
} as const;

/** The label for each result of checking a single claim. */
export const CHECK_RESULT_LABELS = {
  pass: renderBilingual('passed', 'confirmada'),
  fail: renderBilingual('violated', 'violada'),
  unknown: renderBilingual('undecided', 'indefinida'),
} as const;

/** Formats a duration for both languages. A missing duration (null) is shown as a dash. */
export function formatMilliseconds(ms: number | null): string {
  return ms === null ? '–' : formatDuration(ms);
}
