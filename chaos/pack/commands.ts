/**
 * Implements the lab's commands `pack` and `verify`. Each function returns the exit code of its command.
 *
 * This folder creates and verifies evidence packs. An evidence pack is a signed archive of the results of one run, or
 * of a gate (the set of scenarios that every change must pass). A third party can verify a pack without repeating the
 * runs. Read `manifest.ts` for the format, `pack-writer.ts` for the creation and `verification.ts` for the
 * verification.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import path from 'node:path';
import type { Target } from '../core/target.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { toSafeLine } from '../report/text.ts';
import { findSharedFolder } from '../report/shared/folder.ts';
import { findRun, readRunOrGate, RUN_FILES } from '../core/run/run-directory.ts';
import { hasOmittedFaults, listUnevaluatedScenarios } from './reevaluation.ts';
import { loadOrCreateSigningKey } from './key.ts';
import { PackRefusedError } from './pack-reader.ts';
import { renderVerificationReport } from './verification-report.ts';
import { verifyPack } from './verification.ts';
import { writePack } from './pack-writer.ts';

export interface PackOptions {
  /** The run or gate to pack, given as a directory, as an ID, or as `latest`. */
  readonly run: string;
  /** The directory in which a run is looked up by its ID. */
  readonly results: string;
  /** The path of the private signing key. The key is created if the file does not exist. */
  readonly key: string;
  /** The path of the pack to write. If it is null, the pack is written next to the run's directory. */
  readonly out: string | null;
  /** Whether to pack the local files, with their logs and responses, instead of the shared ones. Default: false. */
  readonly includesPrivate?: boolean;
}

export interface VerifyOptions {
  /** The path of the pack. */
  readonly pack: string;
  /** The fingerprint of the key that must have signed the pack. If it is null, the result is at best inconclusive. */
  readonly trust: string | null;
  /** Whether the pack passes only if it contains all scenarios of the target's gate. */
  readonly needsWholeGate: boolean;
  /**
   * Whether to refuse a pack whose results belong to another target (system under test) than the verifier's own. It is
   * true if the user has named a target.
   */
  readonly needsSameTarget: boolean;
}

/** Signs and archives the shared files of a run or a gate as they are, without checking the results. */
export async function packEvidence(options: PackOptions): Promise<number> {
  const runDirectory = findRun(options.run, options.results);
  const packPath = options.out ?? `${runDirectory}.evidence.tar.gz`;
  const realPackPath = resolveRealPath(packPath);
  checkPaths(runDirectory, resolveRealPath(options.key), realPackPath);
  const packedDirectory = options.includesPrivate === true ? runDirectory : requireSharedFolder(runDirectory);

  const key = loadOrCreateSigningKey(options.key);
  if (key.isNew) console.log(`created a new signing key: ${options.key}`);

  const results = readRunOrGate(packedDirectory);
  const runOrGateId = 'gateId' in results ? results.gateId : results.runId;

  // The pack is first written to a temporary file, so that an existing pack is replaced only by a complete pack.
  const temporaryPath = `${realPackPath}.${randomUUID()}.part`;
  try {
    const fileCount = writePack(packedDirectory, { ...results, run: runOrGateId }, key, temporaryPath);
    // The rename is asynchronous on purpose. It lets the event loop handle a Ctrl-C that was pressed during the
    // synchronous packing, before the exit code is chosen.
    await rename(temporaryPath, realPackPath);
    console.log(`${toSafeLine(packPath)}: ${fileCount} files, signed by\n${key.fingerprint}`);
    return EXIT_CODES.pass;
  } finally {
    await rm(temporaryPath, { force: true });
  }
}

/**
 * Verifies a pack and prints the result.
 *
 * @param target The verifier's own definition of the system under test, or null if the verifier has none.
 */
export async function runVerifyCommand(options: VerifyOptions, target: Target | null): Promise<number> {
  const { pack: packPath, trust: trustedFingerprint, needsWholeGate, needsSameTarget } = options;
  if (!existsSync(packPath))
    throw new UsageError(
      `there is no file ${packPath}; pass the path of an archive that the command \`pack\` has created`,
    );

  try {
    const verifiedPack = await verifyPack(packPath, trustedFingerprint, target);
    const otherTargetRun = verifiedPack.runs.find(({ results }) => results.target !== target?.name);
    if (needsSameTarget && otherTargetRun !== undefined)
      throw new PackRefusedError(
        `the pack contains results of the target ${otherTargetRun.results.target}, not of ${target?.name}; ` +
          "check the pack's path and --target",
      );

    const isSignerTrusted = trustedFingerprint !== null;
    process.stdout.write(renderVerificationReport(verifiedPack, isSignerTrusted, target));

    const lacksRequiredScenarios = needsWholeGate && !verifiedPack.isWholeGate;
    if (lacksRequiredScenarios)
      console.log(
        'NOT THE WHOLE GATE: the pack is not known to contain every required scenario and fault, so its author ' +
          'may have left out what failed. Request a pack of the full gate.',
      );

    // A run that appears to have ended early may be a failed run whose history the pack's author has truncated. The
    // exit code must not report such a pack as a pass.
    const hasUnevaluatedScenarios = verifiedPack.runs.some(
      ({ results }) => listUnevaluatedScenarios(results).length > 0,
    );
    // Likewise, a fault that appears to have been unsupported may be one that the author has removed to get a pass.
    const isComplete = !hasUnevaluatedScenarios && !verifiedPack.runs.some(hasOmittedFaults);
    const isConclusive = isSignerTrusted && !lacksRequiredScenarios && isComplete;
    return isConclusive ? EXIT_CODES.pass : EXIT_CODES.inconclusive;
  } catch (error) {
    if (!(error instanceof PackRefusedError)) throw error;
    console.log(`REFUSED: ${error.message}`);
    return EXIT_CODES.fail;
  }
}

/** @throws UsageError if the results have no shared files that `verify` could check. */
function requireSharedFolder(runDirectory: string): string {
  const remedy = 'To pack the local files with their logs and responses, pass --include-private';
  const folder = findSharedFolder(runDirectory);
  if (folder === null)
    throw new UsageError(`${runDirectory} has no folder \`shared\`, so its files may be private. ${remedy}`);

  const results = readRunOrGate(folder);
  const runNames = 'gateId' in results ? results.runs.map(({ directory }) => directory) : ['.'];
  if (!runNames.every((name) => existsSync(path.join(folder, name, RUN_FILES.history))))
    throw new UsageError(
      `the checkers of ${results.target} need values that the system has returned, and those may be private. ` +
        `${remedy}. If the system has only data that the lab generates, set \`hasOnlyGeneratedData\` in its target`,
    );
  return folder;
}

/**
 * Throws a `UsageError` if the paths of the key and the pack are unsafe. The files in the run's directory go into the
 * pack, so that directory must contain neither the private key nor the pack itself.
 */
function checkPaths(runDirectory: string, keyPath: string, packPath: string): void {
  if (packPath === keyPath)
    throw new UsageError('--out must not be the file of the signing key; choose another path');
  if (existsSync(packPath) && !statSync(packPath).isFile())
    throw new UsageError('--out must not be a directory, a pipe or a device; pass the path of a file');

  const pathsByOption = { key: keyPath, out: packPath };
  for (const [option, file] of Object.entries(pathsByOption)) {
    if (file.startsWith(runDirectory + path.sep))
      throw new UsageError(
        `--${option} must not be in the directory that is packed: ${file}; choose a path outside that directory`,
      );
  }
}

/** Resolves the symbolic links in a path. Unlike `realpathSync`, it also works if the file does not exist yet. */
function resolveRealPath(file: string): string {
  if (existsSync(file)) return realpathSync(file);

  const parent = path.dirname(file);
  const isRoot = parent === file;
  return isRoot ? file : path.join(resolveRealPath(parent), path.basename(file));
}
