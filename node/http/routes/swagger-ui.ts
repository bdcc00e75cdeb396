/**
 * Serves Swagger UI at `/docs`, so that people can browse and try the HTTP API. The node serves the library's files
 * itself, so the page works offline.
 */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Router } from 'express';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { rejectQueryParameters } from '../request/query.ts';
import { createStrictRouter, type RouteContext } from './context.ts';

/**
 * The files of the package `swagger-ui-dist` that the page loads. Express derives the Content-Type from `extension`.
 */
const ASSETS = [
  { fileName: 'swagger-ui-bundle.js', extension: 'js' },
  { fileName: 'swagger-ui.css', extension: 'css' },
] as const;

const STARTUP_SCRIPT = "SwaggerUIBundle({ url: '/openapi.json', dom_id: '#api', deepLinking: true });";
const PAGE_HTML = `<!doctype html>
<html lang="en">
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width">
  <title>Aethel Lattice API</title>
  <link rel="stylesheet" href="/docs/swagger-ui.css">
  <noscript>This page needs JavaScript. It shows <a href="/openapi.json">openapi.json</a>.</noscript>
  <main id="api"></main>
  <script src="/docs/swagger-ui-bundle.js"></script>
  <script>${STARTUP_SCRIPT}</script>
</html>`;
/** The policy lets the page load files only from this node, and send requests only to this node. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  `script-src 'self' 'sha256-${hash('sha256', STARTUP_SCRIPT, 'base64')}'`,
  "style-src 'self'",
  'img-src data:',
  "connect-src 'self'",
  "frame-ancestors 'none'",
].join('; ');

/** Creates the router for `/docs` and its assets. These routes need no token. */
export function createSwaggerUiRouter({ admission }: RouteContext): Router {
  const router = createStrictRouter();

  router
    .route('/docs')
    .get(rejectQueryParameters, (_request, response) => {
      response.set('Content-Security-Policy', CONTENT_SECURITY_POLICY).type('html').send(PAGE_HTML);
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  for (const { fileName, extension } of ASSETS) {
    // Each file is read once and kept in memory. `express.static` would hold a file descriptor for each slow client.
    let cachedContent: Buffer | undefined;
    const loadContent = (): Buffer => {
      cachedContent ??= readAsset(fileName);
      return cachedContent;
    };

    // `admission.sendPage` limits the memory that unsent responses take. It calls `loadContent` when there is room.
    router
      .route(`/docs/${fileName}`)
      .get(rejectQueryParameters, (_request, response) =>
        admission.sendPage(response.type(extension), loadContent),
      )
      .all(rejectMethodsExcept('GET, HEAD'));
  }

  return router;
}

function readAsset(fileName: string): Buffer {
  const filePath = createRequire(import.meta.url).resolve(`swagger-ui-dist/${fileName}`);
  return readFileSync(filePath);
}
