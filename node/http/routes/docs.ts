/**
 * The routes that document the HTTP API. `/openapi.json` serves the OpenAPI document. `/problems` and `/problems/:name`
 * serve HTML pages that explain each type of problem (error response). The pages load no scripts or other files, so
 * they work offline.
 */
import { hash } from 'node:crypto';
import type { Request, Router, Response } from 'express';
import {
  HttpProblem,
  isProblemSlug,
  PROBLEM_SLUGS,
  getProblemStatus,
  getProblemTitle,
  type ProblemSlug,
} from '../../errors.ts';
import { buildOpenApiDocument } from '../openapi/document.ts';
import { LANGUAGES, PROBLEM_HELP, type Language } from '../openapi/problem-help.ts';
import { rejectQueryParameters } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter } from './context.ts';

const PROBLEM_LIST_TITLES: Readonly<Record<Language, string>> = { en: 'Problems', 'pt-BR': 'Problemas' };

const STYLESHEET =
  ':root{color-scheme:light dark}body{font:16px/1.5 system-ui,sans-serif;max-width:62rem;' +
  'margin:2rem auto;padding:0 1rem}' +
  'code{font:0.9em ui-monospace,monospace}table{border-collapse:collapse;width:100%}' +
  'td,th{border:1px solid #8886;padding:.3rem .5rem;text-align:left;vertical-align:top}';
/** The Content-Security-Policy allows the inline stylesheet by this hash. */
const STYLESHEET_HASH = `'sha256-${hash('sha256', STYLESHEET, 'base64')}'`;

interface HtmlPage {
  /** The title as plain text. */
  readonly title: string;
  readonly language: Language;
  readonly bodyHtml: string;
}

/** Creates the router for the documentation. Its routes need no token. */
export function createDocsRouter(): Router {
  let cachedOpenApiJson: string | null = null;
  const router = createStrictRouter();

  router
    .route('/openapi.json')
    .get(rejectQueryParameters, (_request, response) => {
      cachedOpenApiJson ??= JSON.stringify(buildOpenApiDocument());
      response.type('application/json').send(cachedOpenApiJson);
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/problems')
    .get(rejectQueryParameters, (request, response) => {
      sendHtmlPage(response, buildProblemListPage(chooseLanguage(request)));
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/problems/:name')
    .get(rejectQueryParameters, (request, response) => {
      const name = String(request.params['name']);
      if (!isProblemSlug(name))
        throw new HttpProblem(
          'not-found',
          'There is no problem type with this name. /problems lists all types.',
        );
      sendHtmlPage(response, buildProblemPage(name, chooseLanguage(request)));
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  return router;
}

/** Chooses the language of a page from the request's Accept-Language header. The default is English. */
function chooseLanguage(request: Request): Language {
  const preferredLanguage = request.acceptsLanguages('en', 'pt-BR', 'pt');
  const prefersPortuguese = preferredLanguage === 'pt-BR' || preferredLanguage === 'pt';
  return prefersPortuguese ? 'pt-BR' : 'en';
}

/** Builds the page with a table of all types of problem. A slug is the short name of a type, such as `not-found`. */
function buildProblemListPage(language: Language): HtmlPage {
  const rows = PROBLEM_SLUGS.map((slug) => [
    `\`${slug}\``,
    String(getProblemStatus(slug)),
    getHelpText(slug, language),
  ]);
  const tableHtml = renderTable(['type', 'status', ''], rows);
  const title = PROBLEM_LIST_TITLES[language];
  return { title, language, bodyHtml: `<h1>${title}</h1>${tableHtml}` };
}

/** Builds the page that explains one type of problem. */
function buildProblemPage(slug: ProblemSlug, language: Language): HtmlPage {
  const helpHtml = renderText(getHelpText(slug, language));
  const bodyHtml =
    `<h1>${getProblemStatus(slug)} ${getProblemTitle(slug)}</h1><p>${helpHtml}</p>` +
    `<p><code>urn:aethel:problem:${slug}</code> · <a href="/problems">${PROBLEM_LIST_TITLES[language]}</a></p>`;
  return { title: getProblemTitle(slug), language, bodyHtml };
}

function getHelpText(slug: ProblemSlug, language: Language): string {
  // `PROBLEM_HELP` has one text per language, in the order of `LANGUAGES`.
  const translations = PROBLEM_HELP[slug];
  return translations[LANGUAGES.indexOf(language)] ?? '';
}

function sendHtmlPage(response: Response, page: HtmlPage): void {
  const { title, language, bodyHtml } = page;
  const html =
    `<!doctype html><html lang="${language}"><head><meta charset="utf-8"><title>${escapeHtml(title)}</title>` +
    `<meta name="viewport" content="width=device-width"><style>${STYLESHEET}</style></head><body>${bodyHtml}` +
    '</body></html>';
  const policy = `default-src 'none'; style-src ${STYLESHEET_HASH}; frame-ancestors 'none'`;
  response.set('Content-Security-Policy', policy).type('html').send(html);
}

/** Renders an HTML table. Each cell is plain text, which may contain code in backticks. */
function renderTable(headerCells: readonly string[], rows: readonly (readonly string[])[]): string {
  const headerHtml = renderRow(headerCells, 'th');
  const rowsHtml = rows.map((cells) => renderRow(cells, 'td')).join('');
  return `<table>${headerHtml}${rowsHtml}</table>`;
}

function renderRow(cells: readonly string[], cellTag: 'td' | 'th'): string {
  const cellsHtml = cells.map((cell) => `<${cellTag}>${renderText(cell)}</${cellTag}>`).join('');
  return `<tr>${cellsHtml}</tr>`;
}

/** Converts plain text to HTML, and marks the parts between backticks as code. */
function renderText(text: string): string {
  return escapeHtml(text).replaceAll(/`([^`]+)`/g, '<code>$1</code>');
}

function escapeHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;');
}
