/** The HTML of the pages that explain problems. They load no scripts or other files, so they work offline. */
import { hash } from 'node:crypto';
import type { Response } from 'express';

const STYLE =
  ':root{color-scheme:light dark}body{font:16px/1.5 system-ui,sans-serif;max-width:62rem;' +
  'margin:2rem auto;padding:0 1rem}' +
  'code{font:0.9em ui-monospace,monospace}table{border-collapse:collapse;width:100%}' +
  'td,th{border:1px solid #8886;padding:.3rem .5rem;text-align:left;vertical-align:top}';
const STYLE_HASH = `'sha256-${hash('sha256', STYLE, 'base64')}'`;

/** @param body HTML */
export function sendPage(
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
export function inline(text: string): string {
  return escaped(text).replaceAll(/`([^`]+)`/g, '<code>$1</code>');
}

/** @param rows cells as text with `code` */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const row = (cells: readonly string[], tag: 'td' | 'th'): string =>
    `<tr>${cells.map((cell) => `<${tag}>${inline(cell)}</${tag}>`).join('')}</tr>`;
  return `<table>${row(head, 'th')}${rows.map((cells) => row(cells, 'td')).join('')}</table>`;
}
