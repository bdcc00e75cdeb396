/** The commands of the lab that concern evidence packs. Each returns its exit code. */
import { randomUUID, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../sim/usage-error.ts';
import type { CountersignCommand, PackCommand, VerifyCommand } from '../command-options.ts';
import { EXIT_CODES } from '../kernel/verdict.ts';
import { oneLine } from '../reports/text.ts';
import { findRun, readResults, readRunOrGate } from '../runner/run-directory.ts';
import { attest, envelopeFileOf } from './attestation.ts';
import { describeImages } from './images.ts';
import { hasEndedEarly } from './judge-again.ts';
import { loadKey } from './key.ts';
import { PackRefusedError } from './open.ts';
import { linesOfEarly, renderStamp, renderVerified } from './text.ts';
import { checkStamp, requestStamp, STAMP_BYTES_MAX, stampFileOf, TimeStampError } from './time-stamp.ts';
import type { TimeStamp } from './time-stamp.ts';
import { verifyPack } from './verify.ts';
import type { Verified } from './verify.ts';
import { writePack } from './write.ts';

/** Signs what the directory holds, and judges nothing. */
export async function performPack(command: PackCommand, signal: AbortSignal): Promise<number> {
  const directory = findRun(command.run, command.results);
  const tsa = command.tsa && { url: command.tsa.url, authority: readAuthority(command.tsa.certificate) };
  const file = command.out ?? `${directory}.evidence.tar.gz`;
  checkPlaces(directory, realPlaceOf(command.key), realPlaceOf(file));
  const key = loadKey(command.key);
  if (key.isNew) console.log(`created a new key: ${command.key}`);
  const { runs, ...packed } = readPackable(directory);
  for (const trouble of await describeImages(directory, runs)) console.log(oneLine(trouble));
  try {
    const { manifest, stamped } = await replacePack(file, async (draft, beside) => {
      const written = await writePack(directory, packed, key, draft);
      attest(beside, { ...written, runs }, null, key);
      const reply = tsa && (await requestStamp(tsa.url, written.sha256, tsa.authority, signal));
      if (reply !== null) writeFileSync(stampFileOf(beside), reply.answer);
      return { ...written, stamped: reply };
    });
    console.log(`${oneLine(envelopeFileOf(file))}: its in-toto statement`);
    console.log(`${oneLine(file)}: ${manifest.files.length} files, signed by\n${key.fingerprint}`);
    if (stamped !== null) console.log(oneLine(`${stampFileOf(file)}: ${renderStamp(stamped.stamp)}`));
    return EXIT_CODES.pass;
  } catch (error) {
    if (!(error instanceof TimeStampError)) throw error;
    console.error(`chaos: no pack was written, because the time stamp failed: ${oneLine(error.message)}`);
    return signal.aborted ? EXIT_CODES.interrupted : EXIT_CODES.error;
  }
}

export function performVerify(command: VerifyCommand): Promise<number> {
  const { pack, trust, tsaCertificate, needsWholeGate } = command;
  return unlessRefused(pack, async () => {
    const authority = tsaCertificate === null ? null : readAuthority(tsaCertificate);
    const verified = await verifyPack(pack, trust);
    const unchecked = existsSync(stampFileOf(pack)) ? 'unchecked' : 'none';
    const stamp = authority === null ? unchecked : readStamp(stampFileOf(pack), verified.sha256, authority);
    process.stdout.write(renderVerified(verified, trust, stamp));
    const isTooLittle = needsWholeGate && !verified.isWholeGate;
    if (isTooLittle) console.log('NOT THE WHOLE GATE: the packer may have left out runs that failed.');
    return trust === null || isTooLittle ? EXIT_CODES.inconclusive : exitCodeOf(verified);
  });
}

/** Verifies the pack, then adds a signature. */
export function performCountersign({ pack, trust, key: keyFile }: CountersignCommand): Promise<number> {
  return unlessRefused(pack, async () => {
    const verified = await verifyPack(pack, trust);
    const key = loadKey(keyFile);
    if (key.isNew) console.log(`created a new key: ${keyFile}`);
    attest(pack, verified, verified.attestation, key);
    const { verdict } = verified.manifest;
    for (const line of linesOfEarly(verified.runs)) console.log(line);
    console.log(`${envelopeFileOf(pack)}: the verdict ${verdict} is now also signed by\n${key.fingerprint}`);
    return exitCodeOf(verified);
  });
}

/** A run that ended early may be a failed run that the packer has cut. A script must not take that for a pass. */
function exitCodeOf({ runs }: Verified): number {
  return runs.some(({ results }) => hasEndedEarly(results)) ? EXIT_CODES.inconclusive : EXIT_CODES.pass;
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

/** An earlier pack keeps its archive, envelope and time stamp until all new files are complete. */
async function replacePack<T>(
  file: string,
  write: (draft: string, beside: string) => Promise<T>,
): Promise<T> {
  const place = realPlaceOf(file);
  const suffix = `.${randomUUID()}.part`;
  // If the file is a link, the envelope stays beside the link, which may be on another file system.
  const [draft, beside] = [place + suffix, file + suffix];
  try {
    const written = await write(draft, beside);
    renameSync(envelopeFileOf(beside), envelopeFileOf(file));
    renameSync(draft, place);
    if (existsSync(stampFileOf(beside))) renameSync(stampFileOf(beside), stampFileOf(file));
    else rmSync(stampFileOf(file), { force: true });
    return written;
  } finally {
    for (const left of [draft, envelopeFileOf(beside), stampFileOf(beside)]) rmSync(left, { force: true });
  }
}

function readPackable(directory: string) {
  const found = readRunOrGate(directory);
  const { verdict, environment } = found;
  if (!('gateId' in found)) return { run: found.runId, verdict, environment, runs: [{ results: found }] };
  const runs = found.runs.map((one) => ({
    results: readResults(path.join(directory, one.directory)),
    known: one.known,
  }));
  return { run: found.gateId, verdict, environment, runs };
}

function readAuthority(file: string): X509Certificate {
  try {
    return new X509Certificate(readFileSync(file));
  } catch (cause) {
    throw new UsageError(`--tsa-cert: ${file} is not a certificate file`, { cause });
  }
}

/** If the user names an authority, the stamp is required. Otherwise, removing the file would be enough to pass. */
function readStamp(file: string, sha256: string, authority: X509Certificate): TimeStamp {
  if (!existsSync(file)) throw new PackRefusedError(`it has no time stamp: there is no file ${file}`);
  if (statSync(file).size > STAMP_BYTES_MAX) throw new PackRefusedError(`${file}: it is too large`);
  try {
    return checkStamp(readFileSync(file), sha256, authority);
  } catch (error) {
    throw error instanceof TimeStampError ? new PackRefusedError(`${file}: ${error.message}`) : error;
  }
}

async function unlessRefused(pack: string, perform: () => Promise<number>): Promise<number> {
  if (!existsSync(pack)) throw new UsageError(`there is no file ${pack}`);
  try {
    return await perform();
  } catch (error) {
    if (!(error instanceof PackRefusedError)) throw error;
    console.log(`REFUSED: ${error.message}`);
    return EXIT_CODES.fail;
  }
}
