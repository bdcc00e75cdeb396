/** Programs that Debian lacks come from conda-forge, where micromamba is installed. They stay in the user's cache. */
import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';

const INSTALL_BUDGET_MS = 300_000;

/**
 * @param spec a package with its version: `etcd=3.4.16`
 * @returns the path of a file of this package, which is installed at the first call
 */
export function condaFile(spec: string, file: string): string {
  return path.join(installCondaPackages([spec]), file);
}

/** @returns the directory of an environment with these packages, which are installed at the first call */
export function installCondaPackages(
  specs: readonly string[],
  cache = path.join(homedir(), '.cache'),
): string {
  const prefix = path.join(cache, 'aethel', specs.join('_').replaceAll('=', '-'));
  const installed = path.join(prefix, '.installed');
  if (!existsSync(installed)) {
    const args = [
      'create',
      '--quiet',
      '--yes',
      '--prefix',
      prefix,
      '--override-channels',
      '-c',
      'conda-forge',
    ];
    execFileSync('micromamba', [...args, ...specs], { stdio: 'pipe', timeout: INSTALL_BUDGET_MS });
    writeFileSync(installed, '');
  }
  return prefix;
}
