/**
 * Provides the helpers that the release scripts share: running programs, compiling TypeScript, copying documents and
 * packing npm packages.
 */
import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import project from '../package.json' with { type: 'json' };

/** The root directory of the repository. */
export const ROOT = fileURLToPath(new URL('..', import.meta.url));
/**
 * Matches one of three things in Markdown: a fenced code block, inline code, or a relative link or image. For
 * `[title](target#anchor)`, it captures the three parts. Code is matched only so that text inside code is not mistaken
 * for a link.
 */
const CODE_OR_RELATIVE_LINK = /^```[^]*?^```|`[^`]*`|!?\[([^\]]*)\]\((?![a-z]+:)([^)#]+)(#[^)]*)?\)/gm;

/** The input for building one file of a release. */
export interface ReleaseJob {
  /** The path of the file to build. */
  readonly file: string;
  /** An empty working directory, which is removed afterwards. */
  readonly directory: string;
  /** Aborts when the user interrupts the release. Only slow steps need to check this signal. */
  readonly signal: AbortSignal;
}

/**
 * Packs the job's working directory as an npm package, and moves the tarball to `job.file`.
 *
 * @param manifest the content of package.json, to which the project's version and licence are added
 */
export async function packNpmPackage(job: ReleaseJob, manifest: object): Promise<void> {
  const { file, directory } = job;
  const { version, license } = project;
  writeJson(path.join(directory, 'package.json'), { ...manifest, version, license });

  // The file exists once the owner has chosen a licence. Most licences require that every copy contains their text.
  const licenceFile = path.join(ROOT, 'LICENSE');
  if (existsSync(licenceFile)) copyFileSync(licenceFile, path.join(directory, 'LICENSE'));

  const tarballName = await runProgram('npm', 'pack', directory, '--pack-destination', directory);
  renameSync(path.join(directory, tarballName), file);
}

/**
 * Copies Markdown pages of the repository and their pictures into one flat directory, and adjusts the links between
 * them. A link to a file that is not copied becomes plain text.
 *
 * @param pages paths relative to the repository's root
 */
export function copyPages(pages: readonly string[], directory: string): void {
  for (const page of pages) {
    const copy = path.join(directory, path.basename(page));
    if (!page.endsWith('.md')) {
      copyFileSync(path.join(ROOT, page), copy);
      continue;
    }

    const rewriteLink = (
      matchedText: string,
      title: string,
      target?: string,
      anchor: string = '',
    ): string => {
      // A match without a target is code, which stays as it is.
      if (target === undefined) return matchedText;

      const isTargetCopied = pages.includes(path.join(path.dirname(page), target));
      if (!isTargetCopied) return title;

      const imageMark = matchedText.startsWith('!') ? '!' : '';
      return `${imageMark}[${title}](${path.basename(target)}${anchor})`;
    };

    const text = readFileSync(path.join(ROOT, page), 'utf8');
    const rewrittenText = text.replaceAll(CODE_OR_RELATIVE_LINK, rewriteLink);
    writeFileSync(copy, rewrittenText);
  }
}

/** Runs the TypeScript compiler on a project, and writes the output to `outDir`. */
export async function compileTypeScript(tsconfig: string, outDir: string): Promise<void> {
  await runProgram(process.execPath, 'node_modules/typescript/bin/tsc', '-p', tsconfig, '--outDir', outDir);
}

/**
 * Runs a program in the repository's root directory.
 *
 * @returns the program's standard output, without trailing whitespace
 * @throws if the program fails. The error's message contains both standard error and standard output.
 */
export function runProgram(command: string, ...args: readonly string[]): Promise<string> {
  // On Windows, npm is a batch file, which `execFile` cannot start. So Node.js runs npm's JavaScript file directly.
  const npmScript = process.env['npm_execpath'];
  if (command === 'npm' && process.platform === 'win32' && npmScript !== undefined)
    return runProgram(process.execPath, npmScript, ...args);

  return new Promise((resolve, reject) => {
    execFile(command, args, { cwd: ROOT, maxBuffer: Infinity }, (error, stdout) => {
      if (error === null) resolve(stdout.trimEnd());
      else reject(new Error(`${error.message}${stdout}`.trimEnd()));
    });
  });
}

export function writeJson(file: string, content: unknown): void {
  writeFileSync(file, `${JSON.stringify(content, null, 2)}\n`);
}
