/** Finds dead relative links in Markdown, and mentions of source files that no longer exist. */
import path from 'node:path';

const LINK = /\]\(([^)\s]+)\)/g;
const SOURCE_FILE = /`(?!x\.)([\w./-]+\.(?:ts|tsx|sh))`/g;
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

/** Source files that are named in backticks, by their path or the end of it. `x.ts` stands for any file. */
export function goneFiles(files: readonly string[], read: (file: string) => string): readonly string[] {
  const isThere = (name: string): boolean => files.some((file) => `/${file}`.endsWith(`/${name}`));
  return files
    .filter((file) => /^docs\/.*\.md$/.test(file))
    .flatMap((file) => {
      const names = [...read(file).matchAll(SOURCE_FILE)].map(([, name = '']) => name);
      return [...new Set(names)].filter((name) => !isThere(name)).map((name) => `${file}: ${name} is gone`);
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
