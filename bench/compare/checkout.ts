/** The other checkout of a comparison, ready to be built. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { UsageError } from '../../chaos/core/util/usage-error.ts';
import { THIS_CHECKOUT } from '../build.ts';
import type { Context } from '../suite.ts';

/**
 * A directory is used as it is. A revision is exported into the sandbox, and gets the packages of its own lock file.
 *
 * @param against a directory with a package.json, or a git revision of this repository
 * @returns the checkout's directory
 * @throws UsageError if it is neither, or if the directory has no packages
 */
export async function prepareCheckout(
  against: string,
  { sandbox, signal, progress }: Context,
): Promise<string> {
  if (existsSync(join(against, 'package.json'))) {
    if (!existsSync(join(against, 'node_modules'))) throw new UsageError(`Run npm ci in ${against} first.`);
    return resolve(against);
  }
  const run = async (cwd: string, program: string, ...args: readonly string[]): Promise<string> =>
    (await promisify(execFile)(program, args, { cwd, signal })).stdout.trim();
  const commit = await run(
    THIS_CHECKOUT,
    'git',
    'rev-parse',
    '--verify',
    '--end-of-options',
    `${against}^{commit}`,
  ).catch((cause: unknown) => {
    throw new UsageError(`${against} is neither a checkout nor a git revision.`, { cause });
  });
  progress(`installing the packages of ${commit}`);
  const directory = sandbox.newDirectory('checkout');
  const archive = join(directory, 'source.tar');
  await run(THIS_CHECKOUT, 'git', 'archive', '--output', archive, commit);
  await run(directory, 'tar', '-xf', archive);
  await run(directory, 'npm', 'ci');
  return directory;
}
