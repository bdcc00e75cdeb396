/**
 * `npm run check -- docs`: checks that the documents match the code.
 *
 *   - the generated pages are current;
 *   - relative links in Markdown lead to a file and a heading that exist, and so do names of source files;
 *   - every page and ADR that a text file mentions exists;
 *   - the map in docs/explanation/architecture.md names every folder of the top two levels, and none that is gone;
 *   - log messages that the operators' pages quote are in the node's source;
 *   - no line of prose or code is above 120 characters.
 *
 * `npm run docs` first writes the generated pages.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { deadLinks, goneFiles } from './links.ts';
import { mapProblems } from './map.ts';
import { GENERATED_PAGES } from './pages.ts';
import { unknownQuotes } from './quotes.ts';
import { wideLines } from './widths.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const MAP = 'docs/explanation/architecture.md';
const QUOTING = [
  ...['run', 'secure', 'members', 'backup', 'recover', 'monitor'].map((name) => `docs/how-to/${name}.md`),
  'docs/explanation/consistency.md',
];
const EXIT_FAILED = 1;

const stale: string[] = [];
for (const [page, generate] of Object.entries(GENERATED_PAGES)) {
  const text = await generate();
  if (process.argv.includes('--write')) writeFileSync(path.join(ROOT, page), text);
  if (read(page) !== text) stale.push(`${page} is not current: run npm run docs`);
}
const files = projectFiles();
const problems = [
  ...stale,
  ...deadLinks(files, read),
  ...goneFiles(files, read),
  ...mapProblems(read(MAP), files).map((problem) => `${MAP}: ${problem}`),
  ...QUOTING.flatMap((page) =>
    unknownQuotes(read(page), nodeSource()).map((quote) => `${page}: no log message says "${quote}"`),
  ),
  ...wideLines(files, read),
];
for (const problem of problems) console.error(problem);
console.log(
  problems.length === 0 ? 'The documents are current.' : `${problems.length} problems in the documents.`,
);
if (problems.length > 0) process.exitCode = EXIT_FAILED;

/** Tracked files, and new ones that are not ignored; without those that are deleted but not committed yet. */
function projectFiles(): readonly string[] {
  const list = (...args: readonly string[]): readonly string[] =>
    execFileSync('git', ['ls-files', '-z', ...args], { cwd: ROOT, encoding: 'utf8' })
      .split('\0')
      .filter(Boolean);
  const deleted = new Set(list('--deleted'));
  return list('--cached', '--others', '--exclude-standard').filter((file) => !deleted.has(file));
}

function nodeSource(): string {
  return files
    .filter((file) => /^node\/(?!test\/).*\.ts$/.test(file) && !file.endsWith('.test.ts'))
    .map(read)
    .join('\n');
}

function read(file: string): string {
  return readFileSync(path.join(ROOT, file), 'utf8');
}
