/**
 * Implements `npm run check -- docs`, which checks that the documents match the code:
 *
 * - The generated pages are up to date. pages.ts lists these pages and their generators.
 * - Relative links in Markdown lead to files and headings that exist (links.ts).
 * - Every page, source file and ADR (architecture decision record) that is mentioned exists (links.ts).
 * - The map of the source tree in docs/explanation/architecture.md names every folder of the top two levels, and no
 *   folder that does not exist (source-tree-map.ts).
 * - The log messages that the pages for operators quote occur in the node's source code (log-quotes.ts).
 * - No line of prose or code is longer than 120 characters (line-widths.ts).
 *
 * `npm run docs` runs this file with `--write`, which rewrites the generated pages before the checks.
 *
 * This folder generates and checks the documents. Read pages.ts next.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { listDeadLinks, listStaleMentions } from './links.ts';
import { listMapProblems } from './source-tree-map.ts';
import { GENERATED_FILES } from './pages.ts';
import { listUnknownQuotes } from './log-quotes.ts';
import { listWideLines } from './line-widths.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const ARCHITECTURE_PAGE = 'docs/explanation/architecture.md';
/** The pages for operators that quote the node's log messages. */
const PAGES_WITH_LOG_QUOTES = [
  ...['run', 'secure', 'members', 'backup', 'recover', 'monitor'].map((name) => `docs/how-to/${name}.md`),
  'docs/explanation/consistency.md',
];
const EXIT_FAILED = 1;

const outdatedPageProblems: string[] = [];
for (const [page, generate] of Object.entries(GENERATED_FILES)) {
  const text = await generate();
  if (process.argv.includes('--write')) writeFileSync(path.join(ROOT, page), text);
  if (readProjectFile(page) !== text) outdatedPageProblems.push(`${page} is not current: run npm run docs`);
}

const projectFiles = listProjectFiles();
const problems = [
  ...outdatedPageProblems,
  ...listDeadLinks(projectFiles, readProjectFile),
  ...listStaleMentions(projectFiles, readProjectFile),
  ...listMapProblems(readProjectFile(ARCHITECTURE_PAGE), projectFiles).map(
    (problem) => `${ARCHITECTURE_PAGE}: ${problem}`,
  ),
  ...PAGES_WITH_LOG_QUOTES.flatMap(listQuoteProblems),
  ...listWideLines(projectFiles, readProjectFile),
];

if (problems.length === 0) {
  console.log('The documents are current.');
} else {
  for (const problem of problems) console.error(problem);
  console.log(`${problems.length} problems in the documents.`);
  process.exitCode = EXIT_FAILED;
}

/** Lists the files that git tracks, and new files that git does not ignore. Deleted files are left out. */
function listProjectFiles(): readonly string[] {
  const deletedFiles = new Set(listGitFiles('--deleted'));
  const knownFiles = listGitFiles('--cached', '--others', '--exclude-standard');
  return knownFiles.filter((file) => !deletedFiles.has(file));
}

function listGitFiles(...options: readonly string[]): readonly string[] {
  const output = execFileSync('git', ['ls-files', '-z', ...options], { cwd: ROOT, encoding: 'utf8' });
  return output.split('\0').filter(Boolean);
}

function listQuoteProblems(page: string): readonly string[] {
  const quotes = listUnknownQuotes(readProjectFile(page), readNodeSource());
  return quotes.map((quote) => `${page}: no log message in node/ contains the quoted text "${quote}"`);
}

/** Returns all source code in node/, except tests, as one text. */
function readNodeSource(): string {
  const sourceFiles = projectFiles.filter(
    (file) => /^node\/(?!test\/).*\.ts$/.test(file) && !file.endsWith('.test.ts'),
  );
  return sourceFiles.map(readProjectFile).join('\n');
}

function readProjectFile(file: string): string {
  return readFileSync(path.join(ROOT, file), 'utf8');
}
