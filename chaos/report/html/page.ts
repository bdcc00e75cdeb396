/**
 * Renders the HTML document around the content of every report. A report is a single self-contained file, which loads
 * nothing from the network and runs only its own script.
 *
 * This folder renders the lab's HTML reports. Read `run-report.ts` for the report of one run, `gate-report.ts` for the
 * report of a set of runs, and `markup.ts` for the template tag `html` that all these files use.
 */
import { createHash } from 'node:crypto';
import { REPORT_SCRIPT } from './report-script.ts';
import { html, Markup } from './markup.ts';
import { REPORT_STYLE_SHEET } from './style.ts';

/** The content security policy allows only the script with this hash, so an injected script cannot run. */
const SCRIPT_HASH = createHash('sha256').update(REPORT_SCRIPT).digest('base64');
// `new Markup` marks a text as trusted HTML, which the tag `html` inserts without escaping it.
const SCRIPT_ELEMENT = new Markup(`<script>${REPORT_SCRIPT}</script>`);
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "style-src 'unsafe-inline'",
  `script-src 'sha256-${SCRIPT_HASH}'`,
  "base-uri 'none'",
  "form-action 'none'",
].join('; ');

/**
 * Returns a complete HTML document with the given title and content.
 *
 * @param extraStyleSheet Trusted CSS that follows the style sheet of the reports.
 */
export function renderPage(title: string, content: Markup, extraStyleSheet = ''): string {
  const styleElement = new Markup(`<style>${REPORT_STYLE_SHEET}${extraStyleSheet}</style>`);
  const page = html`<html lang="en" data-lang="en">
    <head>
      <meta charset="utf-8" />
      <meta http-equiv="Content-Security-Policy" content="${new Markup(CONTENT_SECURITY_POLICY)}" />
      <meta name="viewport" content="width=device-width, initial-scale=1" />
      <meta name="referrer" content="no-referrer" />
      <title>${title}</title>
      ${styleElement}
    </head>
    <body>
      <main>${content}</main>
      ${SCRIPT_ELEMENT}
    </body>
  </html>`;
  return `<!doctype html>\n${page.text}\n`;
}

/** The length of an ISO 8601 time up to and including its seconds. */
const ISO_SECONDS_LENGTH = 19;

/** Formats an ISO 8601 time for the header of a report, for example as `2025-01-31 12:00:00`. */
export function formatStartTime(isoTime: string): string {
  return isoTime.slice(0, ISO_SECONDS_LENGTH).replace('T', ' ');
}

/** The buttons with which the reader switches between English and Portuguese. */
export const LANGUAGE_SWITCH = html`<div class="languages" role="group" aria-label="Language / Idioma">
  <button type="button" data-language="en" aria-pressed="true">EN</button>
  <button type="button" data-language="pt-BR" aria-pressed="false">PT</button>
</div>`;
