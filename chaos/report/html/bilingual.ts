/** Texts in both languages. A report contains both, and the page shows one of them. */
import { inPortuguese } from '../translation.ts';
import type { Translations } from '../translation.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';

export function both(en: string | Markup, pt: string | Markup): Markup {
  return html`<span lang="en">${en}</span><span lang="pt-BR">${pt}</span>`;
}

/** Inside an SVG. */
export function svgBoth(en: string, pt: string): Markup {
  return html`<tspan lang="en">${en}</tspan><tspan lang="pt-BR">${pt}</tspan>`;
}

/** A text and its translation, if it has one. */
export function said(en: string, translations: Translations): Markup {
  const pt = inPortuguese(en, translations);
  return en === pt ? html`${en}` : both(en, pt);
}

/** Inside an SVG. @param lettersMax longer texts are cut */
export function svgSaid(text: string, translations: Translations, lettersMax = Infinity): Markup {
  const [en, pt] = [text.slice(0, lettersMax), inPortuguese(text, translations).slice(0, lettersMax)];
  return en === pt ? html`${en}` : svgBoth(en, pt);
}

export const VERDICT_WORDS = {
  pass: both('Pass', 'Aprovado'),
  fail: both('Fail', 'Reprovado'),
  inconclusive: both('Inconclusive', 'Inconclusivo'),
  unsupported: both('Not supported here', 'Sem suporte aqui'),
  error: both('Lab error', 'Erro do laboratório'),
  interrupted: both('Interrupted', 'Interrompido'),
} as const;

export const VERDICT_SENTENCES = {
  pass: both(
    'Every claim held. Every fault is proven to have been in effect, and to be gone.',
    'Todas as afirmações se confirmaram. Cada falha comprovadamente ocorreu e foi desfeita.',
  ),
  fail: both('At least one claim did not hold.', 'Pelo menos uma afirmação não se confirmou.'),
  inconclusive: both(
    'A fault is not proven, or there was too little to judge. This is not a pass.',
    'Uma falha não foi comprovada, ou houve muito pouco a julgar. Isto não é uma aprovação.',
  ),
  unsupported: both(
    'This scenario cannot run here, so this run proves nothing.',
    'Este cenário não pode ser executado aqui; esta execução nada prova.',
  ),
  error: both(
    'The lab itself failed, so this run says nothing about the nodes.',
    'O próprio laboratório falhou; esta execução nada diz sobre os nós.',
  ),
  interrupted: both('The run was interrupted.', 'A execução foi interrompida.'),
} as const;

export const BACKEND_WORDS = {
  containers: both('containers', 'contêineres'),
  processes: both('processes', 'processos'),
  simulated: both('simulated nodes', 'nós simulados'),
} as const;

export const CHECK_WORDS = {
  pass: both('held', 'confirmada'),
  fail: both('broken', 'violada'),
  unknown: both('undecided', 'indefinida'),
} as const;

export function milliseconds(ms: number | null): string {
  return ms === null ? '–' : `${Math.round(ms)} ms`;
}
