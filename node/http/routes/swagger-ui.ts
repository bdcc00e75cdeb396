/** The API for people: Swagger UI at `/docs`. The node serves the library's files itself, so the page works offline. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Router } from 'express';
import { onlyMethods } from '../middleware/methods.ts';
import { noQuery } from '../request/query.ts';
import { newRouter, type RouteContext } from './context.ts';

const FILES = [
  ['swagger-ui-bundle.js', 'js'],
  ['swagger-ui.css', 'css'],
] as const;

const SCRIPT = "SwaggerUIBundle({ url: '/openapi.json', dom_id: '#api', deepLinking: true });";
const PAGE = `<!doctype html>
<html lang="en">
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width">
  <title>Aethel Lattice API</title>
  <link rel="stylesheet" href="/docs/swagger-ui.css">
  <noscript>This page needs JavaScript. It shows <a href="/openapi.json">openapi.json</a>.</noscript>
  <main id="api"></main>
  <script src="/docs/swagger-ui-bundle.js"></script>
  <script>${SCRIPT}</script>
</html>`;
/** The page may load from and call this node only. */
const POLICY = [
  "default-src 'none'",
  `script-src 'self' 'sha256-${hash('sha256', SCRIPT, 'base64')}'`,
  "style-src 'self'",
  'img-src data:',
  "connect-src 'self'",
  "frame-ancestors 'none'",
].join('; ');

/** `/docs` and its files. They need no token. */
export function swaggerUi({ admission }: RouteContext): Router {
  const router = newRouter();

  router
    .route('/docs')
    .get(noQuery, (_request, response) => {
      response.set('Content-Security-Policy', POLICY).type('html').send(PAGE);
    })
    .all(onlyMethods('GET, HEAD'));

  for (const [name, type] of FILES) {
    // Read once. `express.static` would hold a file descriptor for each slow client.
    let bytes: Buffer | undefined;
    const read = (): Buffer =>
      (bytes ??= readFileSync(createRequire(import.meta.url).resolve(`swagger-ui-dist/${name}`)));
    router
      .route(`/docs/${name}`)
      .get(noQuery, (_request, response) => admission.sendPage(response.type(type), read))
      .all(onlyMethods('GET, HEAD'));
  }

  return router;
}
