/**
 * `npm run release`: builds the files of a release, and publishes nothing. See `--help`. The files are built in a
 * temporary directory, so a run that fails or is interrupted leaves the output directory as it was.
 */
import { hash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Command, Option } from 'commander';
import { connectEngine } from '../chaos/backends/docker/engine.ts';
import { getErrorMessage } from '../chaos/core/util/error-message.ts';
import { listenForInterrupts } from '../chaos/core/util/interrupt.ts';
import project from '../package.json' with { type: 'json' };
import { ROOT, run, writeJson } from './packing.ts';
import { PARTS } from './release-parts.ts';
import { versionMismatches } from './versions.ts';

const SUMS = 'SHA256SUMS';
const PROVENANCE = 'provenance.json';
const EXIT_USAGE = 2;

const { only, out, draft } = new Command('npm run release --')
  .description(`Builds version ${project.version}: all parts, ${PROVENANCE} and ${SUMS}. Publishes nothing.`)
  .addOption(
    new Option(
      '--only <part...>',
      'only these parts and their checksums; allows uncommitted changes',
    ).choices(PARTS.map(({ name }) => name)),
  )
  .option('--out <directory>', 'a new or empty directory for the files', 'release')
  .option('--draft', 'allow uncommitted changes; the provenance records that')
  .addHelpText(
    'after',
    `\nParts:\n${PARTS.map(({ name, file }) => `  ${name.padEnd(11)}${file}`).join('\n')}`,
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
  .parse()
  .opts<{ only?: readonly string[]; out: string; draft?: true }>();
const parts = PARTS.filter(({ name }) => only?.includes(name) ?? true);
const { signal, getExitCode } = listenForInterrupts();

try {
  await checkPreconditions();
  await release();
} catch (error) {
  // Ctrl-C also ends the child processes, and their failure can arrive before this process has handled the signal.
  await setImmediate();
  console.error(signal.aborted ? 'Interrupted. No file was written.' : getErrorMessage(error));
  process.exitCode = signal.aborted ? getExitCode() : 1;
}

async function checkPreconditions(): Promise<void> {
  if (existsSync(out) && readdirSync(out).length > 0)
    throw new Error(`${out} is not empty. Remove it, or name another directory with --out.`);
  const mismatches = versionMismatches();
  if (mismatches.length > 0) throw new Error(mismatches.join('\n'));
  const changes = only === undefined ? await uncommittedChanges() : '';
  if (changes !== '' && draft !== true)
    throw new Error(`A release is built from a commit. Commit these changes, or add --draft:\n${changes}`);
  if (!parts.some(({ name }) => name === 'image')) return;
  await connectEngine().catch((error: unknown) => {
    throw new Error(
      `The image needs Docker; --only builds the other parts without it.\n${getErrorMessage(error)}`,
    );
  });
}

function uncommittedChanges(): Promise<string> {
  return run('git', 'status', '--porcelain');
}

async function release(): Promise<void> {
  // Source maps hold relative paths, so the directory must be at the same depth of the checkout on every machine.
  const stage = mkdtempSync(path.join(ROOT, '.release-'));
  const digestOf = (file: string): string => hash('sha256', readFileSync(path.join(stage, file)));
  try {
    for (const [index, { name, file, build }] of parts.entries()) {
      signal.throwIfAborted();
      console.log(`[${index + 1}/${parts.length}] ${file}`);
      const directory = path.join(stage, name);
      mkdirSync(directory);
      await build({ file: path.join(stage, file), directory, signal });
    }
    const files = parts.map(({ file }) => file);
    if (only === undefined) {
      const subject = files.map((name) => ({ name, digest: { sha256: digestOf(name) } }));
      writeJson(path.join(stage, PROVENANCE), await provenanceOf(subject));
      files.push(PROVENANCE);
    }
    writeFileSync(path.join(stage, SUMS), files.map((file) => `${digestOf(file)}  ${file}\n`).join(''));
    // Lets a pending signal arrive. The rest is synchronous, so Ctrl-C cannot leave half of the files.
    await setImmediate(null, { signal });
    mkdirSync(out, { recursive: true });
    for (const file of [...files, SUMS]) copyFileSync(path.join(stage, file), path.join(out, file));
    console.log(`The release is in ${path.resolve(out)}.`);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

/** An in-toto statement with SLSA provenance v1. */
async function provenanceOf(subject: readonly object[]): Promise<object> {
  return {
    _type: 'https://in-toto.io/Statement/v1',
    subject,
    predicateType: 'https://slsa.dev/provenance/v1',
    predicate: {
      buildDefinition: {
        buildType: 'https://slsa.dev/provenance/v1#npm-run-release',
        externalParameters: { command: 'npm ci && npm run release' },
        internalParameters: { node: process.version, platform: `${process.platform}-${process.arch}` },
        resolvedDependencies: [
          {
            name: 'source',
            digest: { gitCommit: await run('git', 'rev-parse', 'HEAD') },
            annotations: { isDraft: (await uncommittedChanges()) !== '' },
          },
          {
            name: 'package-lock.json',
            digest: { sha256: hash('sha256', readFileSync(path.join(ROOT, 'package-lock.json'))) },
          },
        ],
      },
      runDetails: { builder: { id: process.env['AETHEL_BUILDER'] ?? 'urn:aethel:builder:unnamed' } },
    },
  };
}
