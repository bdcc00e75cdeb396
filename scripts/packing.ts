/** What the builders of a release's parts share. */
import { execFile } from 'node:child_process';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import project from '../package.json' with { type: 'json' };

export const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** Code is matched first, so that nothing in it is taken for a link. */
const CODE_OR_RELATIVE_LINK = /^```[^]*?^```|`[^`]*`|!?\[([^\]]*)\]\((?![a-z]+:)([^)#]+)(#[^)]*)?\)/gm;

export interface Job {
  /** the path of the one file to build */
  readonly file: string;
  /** empty, and removed afterwards */
  readonly directory: string;
  /** Only slow steps need to watch it. */
  readonly signal: AbortSignal;
}

/** Packs the job's directory as an npm package, with the project's version and licence. */
export async function npmPack({ file, directory }: Job, manifest: object): Promise<void> {
  const { version, license } = project;
  writeJson(path.join(directory, 'package.json'), { ...manifest, version, license });
  const packed = await run('npm', 'pack', directory, '--pack-destination', directory);
  renameSync(path.join(directory, packed), file);
}

/** Copies Markdown pages of the repository side by side. Links to files that stay behind become plain text. */
export function copyPages(pages: readonly string[], directory: string): void {
  for (const page of pages) {
    const relink = (code: string, title: string, target?: string, anchor: string = ''): string => {
      if (target === undefined) return code;
      const isCopied = pages.includes(path.join(path.dirname(page), target));
      return isCopied ? `[${title}](${path.basename(target)}${anchor})` : title;
    };
    const text = readFileSync(path.join(ROOT, page), 'utf8');
    writeFileSync(path.join(directory, path.basename(page)), text.replaceAll(CODE_OR_RELATIVE_LINK, relink));
  }
}

export async function compile(tsconfig: string, outDir: string): Promise<void> {
  await run(process.execPath, 'node_modules/typescript/bin/tsc', '-p', tsconfig, '--outDir', outDir);
}

/** Runs a program in the checkout. @returns its standard output; rejects with both outputs */
export function run(command: string, ...args: readonly string[]): Promise<string> {
  // On Windows, npm is a batch file, which `execFile` cannot start.
  const npmScript = process.env['npm_execpath'];
  if (command === 'npm' && process.platform === 'win32' && npmScript !== undefined)
    return run(process.execPath, npmScript, ...args);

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
