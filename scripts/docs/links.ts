/**
 * Finds broken references in the documentation: relative Markdown links that lead nowhere, and mentions of missing
 * files and ADRs (architecture decision records, in docs/adr).
 */
import path from 'node:path';

/** Matches the end of a Markdown link, and captures the link's target. */
const LINK_PATTERN = /\]\(([^)\s]+)\)/g;
/** Captures the name of a source file in backticks. Names such as `x.ts` are placeholders, and do not match. */
const SOURCE_FILE_PATTERN = /`(?!x\.)([\w./-]+\.(?:ts|tsx|sh))`/g;
/**
 * Captures the path of a Markdown page, without leading dots and slashes. The lookbehind at the start rejects a match
 * that begins in the middle of a path or of a glob pattern.
 */
const PAGE_PATTERN = /(?<![\w./*-])[./]*(\w[\w./-]*\.md)\b/g;
/** Matches a mention of one or more ADRs, such as "ADR 1" or "ADRs 1, 2 and 3", even across lines of a comment. */
const ADR_MENTION_PATTERN = /\bADRs?[\s*/#]+\d+(?:(?:,| and| to) \d+)*/g;
/** Matches URLs and paths in node_modules, which name files outside the project. */
const EXTERNAL_PATH_PATTERN = /(?:https?:\/|node_modules)\/\S+/g;
/** Matches a fenced code block. `[^]` matches any character, including a line break. */
const CODE_BLOCK_PATTERN = /^```[^]*?^```/gm;
/** The test of this file is not checked, because it mentions missing files on purpose. */
const EXEMPT_TEST_FILE = 'scripts/docs/docs.test.ts';

/**
 * Returns one message for each relative link in a Markdown file whose target file or heading does not exist.
 *
 * @param files the paths of all files of the project, relative to its root
 */
export function listDeadLinks(
  files: readonly string[],
  readFile: (file: string) => string,
): readonly string[] {
  const existingPaths = new Set(files.flatMap((file) => [file, ...listParentFolders(file)]));

  const isDeadLink = (sourceFile: string, link: string): boolean => {
    const [target = '', anchor] = link.split('#');
    const targetPath = resolveLinkTarget(sourceFile, target);
    if (!existingPaths.has(targetPath)) return true;
    if (anchor === undefined || !targetPath.endsWith('.md')) return false;

    const anchors = collectAnchors(readFile(targetPath));
    return !anchors.has(decodeURIComponent(anchor));
  };

  const markdownFiles = files.filter((file) => file.endsWith('.md'));
  return markdownFiles.flatMap((file) => {
    const prose = readFile(file).replaceAll(CODE_BLOCK_PATTERN, '');
    const hasUrlScheme = (link: string): boolean => /^[a-z]+:/.test(link);
    const relativeLinks = listCaptures(prose, LINK_PATTERN).filter((link) => !hasUrlScheme(link));
    return relativeLinks.filter((link) => isDeadLink(file, link)).map((link) => `${file}: dead link ${link}`);
  });
}

/**
 * Returns one message for each mention of something that does not exist. The check covers Markdown pages and ADRs that
 * any text file mentions, and source files that a page in docs/ names in backticks. A mention may give only the end of
 * a file's path. Markdown links are skipped, because `listDeadLinks` checks them.
 *
 * @param files the paths of all files of the project, relative to its root
 */
export function listStaleMentions(
  files: readonly string[],
  readFile: (file: string) => string,
): readonly string[] {
  // The added slashes make sure that only whole names of files and folders match.
  const hasFile = (name: string): boolean => files.some((file) => `/${file}`.endsWith(`/${name}`));
  const hasAdr = (adrNumber: string): boolean =>
    files.some((file) => file.startsWith(`docs/adr/${adrNumber.padStart(4, '0')}-`));

  return files.flatMap((file) => {
    const text = readFile(file).replaceAll(LINK_PATTERN, '').replaceAll(EXTERNAL_PATH_PATTERN, '');
    const isBinary = text.includes('\0');
    if (file === EXEMPT_TEST_FILE || isBinary) return [];

    const isDocsPage = /^docs\/.*\.md$/.test(file);
    const patterns = isDocsPage ? [PAGE_PATTERN, SOURCE_FILE_PATTERN] : [PAGE_PATTERN];
    const mentionedFiles = patterns.flatMap((pattern) => listCaptures(text, pattern));
    const missingFiles = mentionedFiles.filter((name) => !hasFile(name));

    const adrMentions = text.match(ADR_MENTION_PATTERN) ?? [];
    const adrNumbers = adrMentions.join().match(/\d+/g) ?? [];
    const missingAdrs = adrNumbers
      .filter((adrNumber) => !hasAdr(adrNumber))
      .map((adrNumber) => `ADR ${adrNumber}`);

    const missingNames = new Set([...missingFiles, ...missingAdrs]);
    return [...missingNames].map((name) => `${file}: mentions ${name}, which does not exist`);
  });
}

/** Lists the folders that contain a file. For `a/b/c.ts`, these are `a` and `a/b`. */
export function listParentFolders(file: string): readonly string[] {
  const folderNames = file.split('/').slice(0, -1);
  return folderNames.map((_, index) => folderNames.slice(0, index + 1).join('/'));
}

/** Converts a heading to its anchor as GitHub does: in lower case, without punctuation, and with dashes for spaces. */
export function toHeadingAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_ -]/gu, '')
    .replaceAll(' ', '-');
}

/** Returns the path of a link's target, relative to the project's root. An empty target means the source file. */
function resolveLinkTarget(sourceFile: string, target: string): string {
  if (target === '') return sourceFile;

  const targetPath = path.posix.join(path.posix.dirname(sourceFile), target);
  // A link to a folder may end with a slash.
  return targetPath.replace(/\/$/, '');
}

/** Returns the anchors of all headings of a page. */
function collectAnchors(markdown: string): ReadonlySet<string> {
  const prose = markdown.replaceAll(CODE_BLOCK_PATTERN, '');
  const headings = listCaptures(prose, /^#+ (.+)$/gm);
  return new Set(headings.map(toHeadingAnchor));
}

/** Returns the first capture group of every match. */
function listCaptures(text: string, pattern: RegExp): readonly string[] {
  return Array.from(text.matchAll(pattern), (match) => match[1] ?? '');
}
