/**
 * Defines the commands `backup`, `verify`, `restore` and `import`, which save the whole state of a cluster to one file
 * and load it again (ADR 46). The logic behind them is in node/backup.
 */
import { createReadStream, existsSync, mkdtempSync, readdirSync, statSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BatchWriter, restoreCluster, type ClusterClient } from '../backup/cluster-restore.ts';
import { restoreDirectory } from '../backup/directory-restore.ts';
import { verifyBackup, type BackupFile } from '../backup/backup-file.ts';
import { CommandError, EXIT_CODE, RefusedError } from '../errors.ts';
import { BackupFormatError } from '../protocol/backup/format.ts';
import { CodecError } from '../protocol/codec.ts';
import { RESTORE_DRAFT_DIR, RESTORED_SLOT } from '../storage/state-directory.ts';
import type { CommandContext, Command } from './command.ts';
import { printBackup, saveBackup } from './download.ts';
import { formatKey, warnAboutUnreadableKeys } from './entry-commands.ts';
import { parseListing } from './listing-file.ts';
import { fetchAllEntries, writeEntries } from './entries-api.ts';
import { SALVAGE_COMMAND } from './salvage-command.ts';
import { formatIsoTime } from './node-commands.ts';
import { assertValidSettings, readLocalSetting } from './settings.ts';

/** An error message lists at most this many of the keys that the node refused. */
const MAX_REFUSED_KEYS_SHOWN = 10;
const SALVAGE_ADVICE = 'run "aethel salvage FILE --out NEW" to copy its intact records to a new backup';
const MISSING_PROOF_WARNING =
  'this backup has an older format without proof of deletes. A node with data from before the backup could bring ' +
  'deleted values back, so empty the state directory of such a node before you start it';
const STATUS_NOT_FOUND = 404;
/** The options of `restore` that are valid only together with `--cluster`. */
const CLUSTER_ONLY_OPTIONS = ['delete-others', 'at', 'token-file', 'ca-file', 'cert-file'];

export const BACKUP_COMMANDS: readonly Command[] = [
  {
    name: 'backup',
    summary: 'write all data of a running node to a backup file',
    args: '<file>',
    needsNode: true,
    onClosedPipe: 'fail',
    options: [
      [
        '--incomplete',
        'take the backup even if the node is full and therefore lacks records of other members',
      ],
    ],
    help:
      'Clients may keep writing; the backup is a consistent snapshot. "-" writes to standard output. An ' +
      'existing file is replaced only after the new backup is verified. Until then, <file>.part holds the ' +
      'received data. The command resumes from there after a broken connection. After an interruption, run the ' +
      'same command again. The command exits with 7 if the file is damaged. It does not verify standard output; ' +
      'run "aethel verify" on the saved output. Values that the node cannot read are omitted, their keys are ' +
      'listed, and the exit code is 7 too. Such a backup is written to <file>.incomplete if <file> exists.',
    examples: [
      'aethel backup monday.aethel',
      'docker compose exec -T node aethel backup - > new.aethel && mv new.aethel monday.aethel',
    ],
    run: runBackup,
  },
  {
    name: 'verify',
    summary: 'verify a backup offline: every signature, and the signed Merkle root of all records',
    args: '<file>',
    help: 'Exits with 7 if the backup is damaged. Make sure that you trust the node that signed it.',
    examples: ['aethel verify monday.aethel'],
    run: runVerify,
  },
  {
    name: 'restore',
    summary: 'restore a backup into an empty state directory, or roll a running cluster back to it',
    args: '<file>',
    needsNode: true,
    options: [
      ['--replace', 'replace the store of a stopped node, which keeps its identity; the old store is kept'],
      ['--cluster', 'write the values in the backup to the running cluster, through the node given by --at'],
      ['--delete-others', 'with --cluster: delete the keys that the backup does not have'],
    ],
    help:
      'Without --cluster, restores into AETHEL_STATE_DIR, or the first slot of AETHEL_STATE_SLOTS, which must ' +
      'be empty unless --replace is given. Then start the node. "-" reads standard input. The backup is ' +
      'verified first.',
    examples: [
      'aethel restore monday.aethel',
      'docker compose run --rm -T node restore - < monday.aethel',
      'aethel restore monday.aethel --cluster --delete-others',
    ],
    run: runRestore,
  },
  SALVAGE_COMMAND,
  {
    name: 'import',
    summary: 'import keys and values from the output of "aethel list --json", even from another version',
    args: '<file>',
    needsNode: true,
    help:
      '"-" reads standard input. Every line is checked first. Values keep their expiry times, and replace those ' +
      'that the cluster has. If a key has conflicting values, only the winning value is written. After an ' +
      'interruption, run the command again.',
    examples: ['aethel import entries.jsonl', 'docker compose exec -T node aethel import - < entries.jsonl'],
    run: runImport,
  },
];

async function runBackup(context: CommandContext): Promise<number> {
  const [destination = '-'] = context.args;
  const download = destination === '-' ? await printBackup(context) : await saveBackup(context, destination);

  // If the backup went to standard output, the summary must go to standard error.
  const { file, bytes, omitted: omittedKeys } = download;
  if (file === '-') context.warn(`${bytes} bytes written`);
  else context.printResult(`${file}: ${bytes} bytes`, download);

  warnAboutUnreadableKeys(context, omittedKeys);
  return omittedKeys.length === 0 ? EXIT_CODE.ok : EXIT_CODE.negativeResult;
}

async function runVerify(context: CommandContext): Promise<number> {
  const [file = ''] = context.args;
  try {
    const content = await verifyBackup(() => openInput(file));
    // The note is the node's signed summary at the end of the backup.
    const { size, root, timestamp, peerId } = content.note;

    const lines = [
      `valid: ${size} keys with a value, as of ${formatIsoTime(timestamp)}`,
      ...content.omittedKeys.map((key) => `omitted, because the node could not read it: ${formatKey(key)}`),
      `root: ${root}`,
      `signed by ${peerId} (make sure that you trust this node)`,
    ];
    context.printResult(lines.join('\n'), {
      valid: true,
      keys: size,
      // `paths` counts all keys, including deleted keys and those that the cluster uses internally.
      paths: content.keyCount,
      root,
      timestamp,
      peer_id: peerId,
      omitted: content.omittedKeys,
    });
    return EXIT_CODE.ok;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    context.printResult(`invalid: ${error.reason}`, { valid: false, reason: error.reason });
    return EXIT_CODE.negativeResult;
  }
}

async function runRestore(context: CommandContext): Promise<undefined> {
  const isClusterRestore = context.hasFlag('cluster');
  const clusterOnlyOption = CLUSTER_ONLY_OPTIONS.find(
    (option) => context.hasFlag(option) || context.getOption(option) !== undefined,
  );
  if (!isClusterRestore && clusterOnlyOption !== undefined)
    throw new CommandError(
      `--${clusterOnlyOption} works only with --cluster. Add --cluster to restore the backup into a running cluster, ` +
        `or omit --${clusterOnlyOption} to restore it into the local state directory.`,
    );
  if (isClusterRestore && context.hasFlag('replace'))
    throw new CommandError(
      '--replace and --cluster exclude each other; use --replace for a ' +
        'stopped node, or --cluster for a running cluster',
    );

  const restore = isClusterRestore ? restoreIntoCluster : restoreIntoStateDirectory;
  try {
    await runWithRereadableInput(context.args[0] ?? '', (file) => restore(context, file));
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    if (error instanceof BackupFormatError) throw new CommandError(error.reason, EXIT_CODE.store);
    throw new CommandError(`the backup is damaged: ${error.reason}; ${SALVAGE_ADVICE}`, EXIT_CODE.store);
  }
}

async function restoreIntoCluster(context: CommandContext, file: BackupFile): Promise<void> {
  const cluster = createClusterClient(context);
  const result = await restoreCluster(file, cluster, {
    shouldDeleteOtherKeys: context.hasFlag('delete-others'),
  });

  const { written, deleted, unchanged, others: otherKeyCount } = result;
  const otherKeysNote =
    otherKeyCount === 0 ? '' : `; ${otherKeyCount} keys that the backup does not have were left alone`;
  context.printResult(
    `${written} keys written, ${deleted} deleted, ${unchanged} unchanged${otherKeysNote}`,
    result,
  );
  if (!result.has_proof_of_deletes) context.warn(MISSING_PROOF_WARNING);
  assertNoneRefused(result.refused);
}

async function restoreIntoStateDirectory(context: CommandContext, file: BackupFile): Promise<void> {
  const shouldReplaceStore = context.hasFlag('replace');
  const directory = chooseStateDirectory(shouldReplaceStore);
  const result = await restoreDirectory(directory, file, { shouldReplaceStore });

  const oldStoreNote = result.oldStorePath === null ? '' : `; the old store is now ${result.oldStorePath}`;
  const json = { directory, records: result.recordCount, replaced: result.oldStorePath };
  context.printResult(`${result.recordCount} records restored into ${directory}${oldStoreNote}`, json);
  if (!result.hasProofOfDeletes) context.warn(MISSING_PROOF_WARNING);
}

async function runImport(context: CommandContext): Promise<undefined> {
  const writer = new BatchWriter(createClusterClient(context));
  let expiredCount = 0;

  await runWithRereadableInput(context.args[0] ?? '', async (file) => {
    // `file` is either a path, or a function that opens a new stream.
    const openListing = typeof file === 'string' ? () => openInput(file) : file;

    for await (const _entry of parseListing(openListing())) {
      // This first pass only parses the lines, so that an invalid line is reported before anything is written.
    }

    for await (const entry of parseListing(openListing())) {
      const hasExpired = (entry.expiresAt ?? Infinity) <= Date.now();
      if (hasExpired) expiredCount += 1;
      else await writer.add(entry);
    }
  });
  await writer.flush();

  const written = writer.acceptedCount;
  context.printResult(`${written} keys written, ${expiredCount} expired`, {
    written,
    expired: expiredCount,
    refused: writer.refusedKeys,
  });
  assertNoneRefused(writer.refusedKeys);
}

function assertNoneRefused(refusedKeys: readonly string[]): void {
  if (refusedKeys.length === 0) return;

  const examples = refusedKeys.slice(0, MAX_REFUSED_KEYS_SHOWN).map(formatKey).join(', ');
  throw new CommandError(
    `the node refused ${refusedKeys.length} keys, for example ${examples}; ` +
      'write one of them with "aethel put" to see the reason',
    EXIT_CODE.refused,
  );
}

/** Implements the operations of a restore or an import with the HTTP API of the node that the command addresses. */
function createClusterClient(context: CommandContext): ClusterClient {
  let acceptsTombstones = true;
  return {
    recordRestore: async ({ root, peerId, timestamp }) => {
      const body = JSON.stringify({
        merkle_root: root,
        peer_id: peerId,
        timestamp,
        delete_others: context.hasFlag('delete-others'),
      });
      await context.createClient().request('/api/lattice/restores', { method: 'POST', body });
    },
    listEntries: () => fetchAllEntries(context.createClient()),
    write: (entries) => writeEntries(context.createClient(), entries),
    addTombstones: async (records) => {
      if (!acceptsTombstones) return;

      const body = JSON.stringify({
        tombstones: records.map(({ bytes }) => Buffer.from(bytes).toString('base64')),
      });
      try {
        await context.createClient().request('/api/lattice/tombstones', { method: 'POST', body });
      } catch (error) {
        if (!(error instanceof RefusedError) || error.status !== STATUS_NOT_FOUND) throw error;
        acceptsTombstones = false;
        context.warn(
          'this node is too old to take the proof of deletes; upgrade it, and run the command again',
        );
      }
    },
  };
}

/**
 * Returns the directory into which the backup is restored. This is usually AETHEL_STATE_DIR.
 *
 * If several nodes share a volume, AETHEL_STATE_SLOTS names a directory with one subdirectory (a *slot*) for each node.
 * The backup then goes into the first slot. The node in that slot later passes the data on to the others.
 */
function chooseStateDirectory(shouldReplaceStore: boolean): string {
  assertValidSettings('AETHEL_STATE_SLOTS', 'AETHEL_STATE_DIR');
  const slotsDir = readLocalSetting('AETHEL_STATE_SLOTS');
  if (slotsDir === null) return readLocalSetting('AETHEL_STATE_DIR') ?? '';

  const names = existsSync(slotsDir) ? readdirSync(slotsDir) : [];
  // The backup goes into `slot-0`. Any slot with a higher number belongs to another node.
  const hasOtherSlots = names.some((name) => /^slot-[1-9]/.test(name));
  if (hasOtherSlots && !shouldReplaceStore) {
    throw new CommandError(
      `${slotsDir} already holds the slots of a cluster; use --replace to replace a damaged ` +
        'store, or --cluster to roll a running cluster back to the backup',
      EXIT_CODE.store,
    );
  }
  return join(slotsDir, RESTORED_SLOT);
}

/**
 * Calls `action` with an input that can be read more than once, as a restore and an import require. An input that is
 * not a regular file, such as a pipe, is first copied to a temporary file.
 *
 * @param path The path of the input, or "-" for standard input.
 */
async function runWithRereadableInput<T>(path: string, action: (file: BackupFile) => Promise<T>): Promise<T> {
  const isRegularFile = path !== '-' && existsSync(path) && statSync(path).isFile();
  if (isRegularFile) return action(path);

  // The copy goes to the state volume if there is one, because a container has little disk space elsewhere.
  const stateVolume = readLocalSetting('AETHEL_STATE_SLOTS') ?? readLocalSetting('AETHEL_STATE_DIR') ?? '';
  const parentDirectory = existsSync(stateVolume) ? stateVolume : tmpdir();
  const directory = mkdtempSync(join(parentDirectory, `${RESTORE_DRAFT_DIR}-`));
  const removeDirectory = (): Promise<void> => rm(directory, { recursive: true, force: true });

  const copy = await open(join(directory, 'backup'), 'wx+', 0o600);
  try {
    // The copy is deleted at once, so that a killed command leaves no data behind. It stays usable for as long as it is
    // open. On NFS, the directory cannot be removed while the file is open, so the `finally` block removes it again.
    await removeDirectory().catch(() => undefined);

    await writeFile(copy, openInput(path));
    return await action(() => copy.createReadStream({ start: 0, autoClose: false }));
  } finally {
    await copy.close();
    await removeDirectory();
  }
}

/** Returns a stream of the file's bytes. The path "-" stands for standard input. */
function openInput(path: string): AsyncIterable<Buffer> {
  if (path === '-') return process.stdin;
  if (!existsSync(path))
    throw new CommandError(`${path} does not exist; check the path of the input file`, EXIT_CODE.store);
  return createReadStream(path);
}
