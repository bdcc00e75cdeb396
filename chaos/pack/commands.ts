/** The commands of the lab that concern evidence packs. Each returns its exit code. */
import { randomUUID } from 'node:crypto';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import path from 'node:path';
import type { Target } from '../core/target.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { oneLine } from '../report/text.ts';
import { findRun, readRunOrGate } from '../core/run/run-directory.ts';
import { unjudgedIn } from './judge-again.ts';
import { loadKey } from './key.ts';
import { PackRefusedError } from './open.ts';
import { renderVerified } from './text.ts';
import { verifyPack } from './verify.ts';
import { writePack } from './write.ts';

export interface PackOptions {
  readonly run: string;
  readonly results: string;
  readonly key: string;
  /** null: beside the run's directory */
  readonly out: string | null;
}

export interface VerifyOptions {
  readonly pack: string;
  readonly trust: string | null;
  /** only a pack with all scenarios of the target's fixed gate passes */
  readonly needsWholeGate: boolean;
  /** The user has named the target, so the pack of any other is refused. */
  readonly needsSameTarget: boolean;
}

/** Signs what the directory holds, and judges nothing. */
export async function packEvidence(command: PackOptions): Promise<number> {
  const directory = findRun(command.run, command.results);
  const file = command.out ?? `${directory}.evidence.tar.gz`;
  const place = realPlaceOf(file);
  checkPlaces(directory, realPlaceOf(command.key), place);
  const key = loadKey(command.key);
  if (key.isNew) console.log(`created a new key: ${command.key}`);
  const found = readRunOrGate(directory);
  const run = 'gateId' in found ? found.gateId : found.runId;
  // An earlier pack stays until the new one is complete.
  const draft = `${place}.${randomUUID()}.part`;
  try {
    const count = writePack(directory, { ...found, run }, key, draft);
    // Asynchronous, so that a Ctrl-C during the packing is seen before the exit code is chosen.
    await rename(draft, place);
    console.log(`${oneLine(file)}: ${count} files, signed by\n${key.fingerprint}`);
    return EXIT_CODES.pass;
  } finally {
    await rm(draft, { force: true });
  }
}

export async function performVerify(
  { pack, trust, needsWholeGate, needsSameTarget }: VerifyOptions,
  target: Target | null,
): Promise<number> {
  if (!existsSync(pack)) throw new UsageError(`there is no file ${pack}`);
  try {
    const verified = await verifyPack(pack, trust, target);
    const foreignRun = verified.runs.find(({ results }) => results.target !== target?.name);
    if (needsSameTarget && foreignRun !== undefined)
      throw new PackRefusedError(
        `it is a pack of the target ${foreignRun.results.target}, not of ${target?.name}`,
      );

    process.stdout.write(renderVerified(verified, trust !== null, target));
    const isTooLittle = needsWholeGate && !verified.isWholeGate;
    if (isTooLittle) console.log('NOT THE WHOLE GATE: the packer may have left out runs that failed.');
    // A run that ended early may be a failed run that the packer has cut. A script must not take that for a pass.
    const hasEarly = verified.runs.some(({ results }) => unjudgedIn(results).length > 0);
    return trust === null || isTooLittle || hasEarly ? EXIT_CODES.inconclusive : EXIT_CODES.pass;
  } catch (error) {
    if (!(error instanceof PackRefusedError)) throw error;
    console.log(`REFUSED: ${error.message}`);
    return EXIT_CODES.fail;
  }
}

/** A pack takes the files of the run's directory. It must hold neither the private key nor itself. */
function checkPlaces(directory: string, key: string, out: string): void {
  if (out === key) throw new UsageError('--out must not be the file of the key');
  if (existsSync(out) && !statSync(out).isFile())
    throw new UsageError('--out must not be a directory, a pipe or a device');
  for (const [option, file] of Object.entries({ key, out })) {
    if (file.startsWith(directory + path.sep))
      throw new UsageError(`--${option} must not be in the directory that is packed: ${file}`);
  }
}

/** Resolves links, also on the way to a file that does not exist yet. */
function realPlaceOf(file: string): string {
  if (existsSync(file)) return realpathSync(file);
  const parent = path.dirname(file);
  return parent === file ? file : path.join(realPlaceOf(parent), path.basename(file));
}
