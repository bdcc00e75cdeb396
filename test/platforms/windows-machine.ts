/**
 * A stand-in for a Windows machine: a clean clone and Node for Windows, under Wine. It runs the real cmd syntax,
 * paths, file attributes and Node binaries of Windows. It proves nothing about storage, because LMDB is patched.
 * Nor does it test the junctions with which npm links the workspaces on Windows (workspace-links.cjs).
 */
import { execFile, execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { open } from 'lmdb';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { newClone, ROOT } from '../support/new-machine.ts';
import { CURRENT_NODE, installWindowsNode, readRegistrySettings } from './node-installation.ts';

/** Blanks, brackets and dots are common in Windows paths, and have a meaning to cmd or in jest's patterns. */
const CLONE_NAME = '.work (x86)/aethel lattice';
const COMMAND_MS_MAX = 500_000;

export interface CommandResult {
  readonly exitCode: number;
  /** Both streams. */
  readonly output: string;
}

export class WindowsMachine {
  readonly #wineRoot: string;
  /** Wine sees this directory as Z:\mnt. */
  readonly #home: string;

  private constructor(wineRoot: string, home: string) {
    this.#wineRoot = wineRoot;
    this.#home = home;
  }

  /** The first call on a machine also installs Wine, which takes some minutes. */
  static async create(): Promise<WindowsMachine> {
    const bootstrap = path.join(ROOT, 'scripts/bootstrap/wine.sh');
    const wineRoot = execFileSync(bootstrap, { encoding: 'utf8', stdio: 'pipe', maxBuffer: Infinity }).trim();

    const { home, cwd, env } = newClone(CLONE_NAME);
    installWindowsNode(CURRENT_NODE, path.join(home, 'nodejs'));
    // Linux installs the packages, because Wine has no network here.
    await promisify(execFile)('npm', ['ci', '--os=win32', '--cpu=x64', '--no-bin-links'], {
      cwd,
      env: { ...env, ...readRegistrySettings() },
    });
    await patchLmdbForWine(path.join(cwd, 'node_modules'));
    copyFileSync(
      path.join(import.meta.dirname, 'workspace-links.cjs'),
      path.join(home, 'workspace-links.cjs'),
    );
    return new WindowsMachine(wineRoot, home);
  }

  /** Runs one line of cmd in the clone. Every process that it starts ends with it. */
  async run(command: string): Promise<CommandResult> {
    const batch = [
      '@echo off',
      String.raw`set PATH=Z:\mnt\nodejs\bin;%PATH%`,
      'set NODE_OPTIONS=--require Z:/mnt/workspace-links.cjs',
      `cd /d "${path.win32.join('Z:/mnt', CLONE_NAME)}"`,
      String.raw`call ${command} <NUL >Z:\mnt\output.txt 2>&1`,
      'exit /b %errorlevel%',
    ];
    const outputFile = path.join(this.#home, 'output.txt');
    writeFileSync(path.join(this.#home, 'command.bat'), batch.join('\r\n'));
    rmSync(outputFile, { force: true });

    const script = path.join(import.meta.dirname, 'run-in-wine.sh');
    const args = [this.#wineRoot, this.#home, String.raw`Z:\mnt\command.bat`];
    const exitCode = await new Promise<number>((resolve) => {
      execFile(script, args, { timeout: COMMAND_MS_MAX, killSignal: 'SIGKILL' }, (error) =>
        resolve(error === null ? 0 : Number(error.code ?? Number.NaN)),
      );
    });
    return { exitCode, output: readFileSync(outputFile, 'utf8').replaceAll('\r\n', '\n') };
  }
}

/**
 * On Windows, LMDB maps more than its file holds, and lets the system extend the file. Wine cannot do that, and LMDB
 * hangs. In the patched copy, a new store is an empty one from Linux that is already padded to the size of the map.
 */
async function patchLmdbForWine(packages: string): Promise<void> {
  const addon = path.join(packages, '@lmdb/lmdb-win32-x64/node.napi.node');
  replaceInFile(addon, 'VirtualAlloc\0', 'GetTickCount\0');

  const emptyStore = newDirectory();
  await open({ path: emptyStore, noSubdir: false, overlappingSync: false }).close();
  const emptyFile = readFileSync(path.join(emptyStore, 'data.mdb'), 'base64');

  const anchor = 'let userMapSize = options.mapSize;';
  const patch = `
    options.mapSize = 64 * 2 ** 20;
    const files = process.getBuiltinModule('node:fs');
    const dataFile = options.path + '/data.mdb';
    if (!options.readOnly && !files.existsSync(dataFile)) {
      files.mkdirSync(options.path, { recursive: true });
      files.writeFileSync(dataFile, '${emptyFile}', 'base64');
      files.truncateSync(dataFile, options.mapSize);
    }`;
  for (const file of ['lmdb/open.js', 'lmdb/dist/index.cjs']) {
    replaceInFile(path.join(packages, file), anchor, `${patch}\n${anchor}`);
  }
}

function replaceInFile(file: string, text: string, replacement: string): void {
  const content = readFileSync(file, 'latin1');
  if (!content.includes(text)) throw new Error(`${file} no longer contains ${JSON.stringify(text)}`);
  writeFileSync(file, content.replace(text, replacement), 'latin1');
}
