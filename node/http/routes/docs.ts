/** Serves the API documentation: for programs at `/openapi.json`, for people at `/problems`. */
import type { Request, Router, Response } from 'express';
import { HttpProblem, isProblem, PROBLEM_SLUGS, statusOf, titleOf } from '../../errors.ts';
import { openApiDocument } from '../openapi/document.ts';
import { LANGUAGES, PROBLEM_HELP, type Language } from '../openapi/problem-help.ts';
import { noQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter } from './context.ts';
import { hash } from 'node:crypto';

const TITLES: Readonly<Record<Language, string>> = { en: 'Problems', 'pt-BR': 'Problemas' };

/** These routes need no token. */
export function docRoutes(): Router {
  let json: string | null = null;
  const router = newRouter();

  router
    .route('/openapi.json')
    .get(noQuery, (_request, response) => {
      json ??= JSON.stringify(openApiDocument());
      response.type('application/json').send(json);
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/problems')
    .get(noQuery, (request, response) => {
      const language = languageOf(request);
      const rows = PROBLEM_SLUGS.map((slug) => [
        `\`${slug}\``,
        String(statusOf(slug)),
        PROBLEM_HELP[slug][LANGUAGES.indexOf(language)] ?? '',
      ]);
      const title = TITLES[language];
      sendPage(response, {
        title,
        language,
        body: `<h1>${title}</h1>${table(['type', 'status', ''], rows)}`,
      });
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/problems/:name')
    .get(noQuery, (request, response) => {
      const name = String(request.params['name']);
      if (!isProblem(name)) throw new HttpProblem('not-found', 'There is no such problem; see /problems.');
      const language = languageOf(request);
      const help = PROBLEM_HELP[name][LANGUAGES.indexOf(language)] ?? '';
      const body =
        `<h1>${statusOf(name)} ${titleOf(name)}</h1><p>${inline(help)}</p>` +
        `<p><code>urn:aethel:problem:${name}</code> · <a href="/problems">${TITLES[language]}</a></p>`;
      sendPage(response, { title: titleOf(name), language, body });
    })
    .all(onlyMethods('GET, HEAD'));

  return router;
}

function languageOf(request: Request): Language {
  const language = request.acceptsLanguages('en', 'pt-BR', 'pt');
  return language === 'pt-BR' || language === 'pt' ? 'pt-BR' : 'en';
}

// The HTML of the pages that explain problems. They load no scripts or other files, so they work offline.

const STYLE =
  ':root{color-scheme:light dark}body{font:16px/1.5 system-ui,sans-serif;max-width:62rem;' +
  'margin:2rem auto;padding:0 1rem}' +
  'code{font:0.9em ui-monospace,monospace}table{border-collapse:collapse;width:100%}' +
  'td,th{border:1px solid #8886;padding:.3rem .5rem;text-align:left;vertical-align:top}';
const STYLE_HASH = `'sha256-${hash('sha256', STYLE, 'base64')}'`;

/** @param body HTML */
function sendPage(
  response: Response,
  { title, language, body }: { readonly title: string; readonly language: string; readonly body: string },
): void {
  const text =
    `<!doctype html><html lang="${language}"><head><meta charset="utf-8"><title>${escaped(title)}</title>` +
    `<meta name="viewport" content="width=device-width"><style>${STYLE}</style></head><body>${body}</body></html>`;
  const policy = `default-src 'none'; style-src ${STYLE_HASH}; frame-ancestors 'none'`;
  response.set('Content-Security-Policy', policy).type('html').send(text);
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;');
}

/** Escapes the text, and shows what stands in backticks as code. */
function inline(text: string): string {
  return escaped(text).replaceAll(/`([^`]+)`/g, '<code>$1</code>');
}

/** @param rows cells as text with `code` */
function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const row = (cells: readonly string[], tag: 'td' | 'th'): string =>
    `<tr>${cells.map((cell) => `<${tag}>${inline(cell)}</${tag}>`).join('')}</tr>`;
  return `<table>${row(head, 'th')}${rows.map((cells) => row(cells, 'td')).join('')}</table>`;
}
