/** Serves the API documentation: for programs at `/openapi.json`, for people at `/problems`. */
import type { Request, Router } from 'express';
import { HttpProblem, isProblem, PROBLEM_SLUGS, statusOf, titleOf } from '../../errors.ts';
import { inline, sendPage, table } from './html.ts';
import { openApiDocument } from '../openapi/document.ts';
import { LANGUAGES, PROBLEM_HELP, type Language } from '../openapi/problem-help.ts';
import { noQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter } from './context.ts';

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
