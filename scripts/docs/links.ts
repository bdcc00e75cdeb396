/** Finds dead relative links in Markdown, and mentions of files and ADRs that do not exist. */
import path from 'node:path';

const LINK = /\]\(([^)\s]+)\)/g;
const SOURCE_FILE = /`(?!x\.)([\w./-]+\.(?:ts|tsx|sh))`/g;
const PAGE = /(?<![\w./*-])[./]*(\w[\w./-]*\.md)\b/g;
const ADRS = /\bADRs?[\s*/#]+\d+(?:(?:,| and| to) \d+)*/g;
const OUTSIDE = /(?:https?:\/|node_modules)\/\S+/g;
/** Its examples are missing on purpose. */
const OWN_TEST = 'scripts/docs/docs.test.ts';
const FENCED = /^```[^]*?^```/gm;

/** @param files paths from the root of the project */
export function deadLinks(files: readonly string[], read: (file: string) => string): readonly string[] {
  const existing = new Set(files.flatMap((file) => [file, ...foldersOf(file)]));
  const isDead = (from: string, link: string): boolean => {
    const [target = '', anchor] = link.split('#');
    const file = target === '' ? from : path.posix.join(path.posix.dirname(from), target).replace(/\/$/, '');
    if (!existing.has(file)) return true;
    return (
      anchor !== undefined && file.endsWith('.md') && !anchorsOf(read(file)).has(decodeURIComponent(anchor))
    );
  };
  return files
    .filter((file) => file.endsWith('.md'))
    .flatMap((file) => {
      const links = [...read(file).replaceAll(FENCED, '').matchAll(LINK)].map(([, link = '']) => link);
      const relative = links.filter((link) => !/^[a-z]+:/.test(link));
      return relative.filter((link) => isDead(file, link)).map((link) => `${file}: dead link ${link}`);
    });
}

/**
 * Pages and ADRs that any text file mentions, and source files that a page in docs/ names in backticks. A file may be
 * named by the end of its path. `x.ts` stands for any file. Links are left to `deadLinks`.
 */
export function goneFiles(files: readonly string[], read: (file: string) => string): readonly string[] {
  const hasFile = (name: string): boolean => files.some((file) => `/${file}`.endsWith(`/${name}`));
  const hasAdr = (number: string): boolean =>
    files.some((file) => file.startsWith(`docs/adr/${number.padStart(4, '0')}-`));
  return files.flatMap((file) => {
    const text = read(file).replaceAll(LINK, '').replaceAll(OUTSIDE, '');
    if (file === OWN_TEST || text.includes('\0')) return [];
    const patterns = /^docs\/.*\.md$/.test(file) ? [PAGE, SOURCE_FILE] : [PAGE];
    const names = patterns.flatMap((pattern) => [...text.matchAll(pattern)].map(([, name = '']) => name));
    const numbers = text.match(ADRS)?.join().match(/\d+/g) ?? [];
    const gone = new Set([
      ...names.filter((name) => !hasFile(name)),
      ...numbers.filter((number) => !hasAdr(number)).map((number) => `ADR ${number}`),
    ]);
    return [...gone].map((name) => `${file}: ${name} is gone`);
  });
}

export function foldersOf(file: string): readonly string[] {
  const parts = file.split('/').slice(0, -1);
  return parts.map((_, index) => parts.slice(0, index + 1).join('/'));
}

/** The anchors of a page's headings, as GitHub makes them. */
function anchorsOf(markdown: string): ReadonlySet<string> {
  const headings = [...markdown.replaceAll(FENCED, '').matchAll(/^#+ (.+)$/gm)].map(
    ([, heading = '']) => heading,
  );
  return new Set(headings.map(anchorOf));
}

/** GitHub's rule: lower case, no punctuation, dashes for blanks. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_ -]/gu, '')
    .replaceAll(' ', '-');
}
