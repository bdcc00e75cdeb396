/**
 * Configures how Vite builds the demo's web page. JSX is compiled for Preact. The page loads nothing from a CDN and has
 * no inline script, because the Content Security Policy of the demo's server forbids both.
 */
import { defineConfig } from 'vite';
import { fileURLToPath } from 'node:url';

export default defineConfig({
  root: fileURLToPath(new URL('./page', import.meta.url)),
  base: './',
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  build: { target: 'es2023', modulePreload: false, assetsInlineLimit: 0, reportCompressedSize: false },
});
