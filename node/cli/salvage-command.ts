/**
 * Defines `aethel salvage`, which collects the intact records of damaged stores (the nodes' databases) and of backups,
 * and writes them to one new backup (ADR 19). This file finds the source files and prints the report. backup/salvage.ts
 * merges the records.
 */
import { appendFileSync, existsSync, globSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { exitOnStopSignal } from '../app/signals.ts';
import { openBackup, type OpenedBackup } from '../backup/damaged-backup.ts';
import type { UncertainValues } from '../backup/provenance.ts';
import { Salvage } from '../backup/salvage.ts';
import { StoreFile } from '../backup/store-file.ts';
import { CommandError, EXIT_CODE } from '../errors.ts';
import { CodecError } from '../protocol/codec.ts';
import { isLocked } from '../storage/directory-lock.ts';
import { flushDirectory } from '../system/files.ts';
import type { CommandContext, Command } from './command.ts';
import { formatKey } from './entry-commands.ts';
import { assertValidSettings, readLocalSetting } from './settings.ts';

export const SALVAGE_COMMAND: Command = {
  name: 'salvage',
  summary: 'write the intact records of damaged stores and backups to a new backup, offline',
  args: '[source...]',
  onClosedPipe: 'fail',
  options: [
    ['--out <file>', 'the backup to write, which must not exist; "-" for standard output'],
    ['--merge-unrelated', 'also merge sources that seem to belong to different clusters'],
  ],
  help:
    'A source is a data.mdb, a backup, a state directory or a directory of slots; the default is ' +
    'AETHEL_STATE_SLOTS or AETHEL_STATE_DIR. In a directory, damaged store files that a node has set aside are ' +
    'read too. Stop the nodes that use the sources first. All sources are merged as members would merge them, ' +
    'and none is changed. The report says what could not be read, and which values may be out of date; --json ' +
    'lists all of them. Exits with 0 if a backup was written. Then run "aethel restore --replace".',
  examples: [
    'aethel salvage --out salvaged.aethel',
    'aethel salvage a/data.mdb b/data.mdb monday.aethel --out merged.aethel',
    'docker compose run --rm -T node salvage --out - > salvaged.aethel',
  ],
  run: runSalvage,
};

/** Every backup file starts with this text. */
const BACKUP_HEADER_PREFIX = 'aethel/backup/';
/** The text report shows at most this many items of each list. */
const MAX_LISTED_ITEMS = 20;

/** The files that were read, for the report. */
interface SourceFiles {
  readonly stores: readonly StoreFile[];
  readonly backupsByPath: ReadonlyMap<string, OpenedBackup>;
}

async function runSalvage(context: CommandContext): Promise<undefined> {
  const outputPath = getOutputPath(context);
  const isStandardOutput = outputPath === '-';
  exitOnStopSignal(EXIT_CODE.interrupted);

  const salvage = new Salvage();
  const sources = await mergeSources(context, salvage);
  if (!context.hasFlag('merge-unrelated')) assertOneCluster(salvage.groupByCluster());
  if (salvage.state.countRecords() === 0)
    throw new CommandError(
      'no intact record was found, so no backup was written; try the store of another node, or an earlier backup',
      EXIT_CODE.store,
    );

  if (isStandardOutput) {
    for await (const chunk of salvage.createBackup()) await context.write(chunk);
  } else {
    await writeBackupFile(salvage, outputPath);
  }

  const keyCount = salvage.state.countKeys();
  const uncertainValues = salvage.findUncertainValues();
  const text = formatTextReport(sources, keyCount, uncertainValues);
  const json = createJsonReport(outputPath, sources, keyCount, uncertainValues);

  // If the backup went to standard output, the report must go to standard error.
  if (isStandardOutput) console.error(context.isJson ? JSON.stringify(json, null, 2) : text);
  else context.printResult(text, json);
}

/** Returns the value of `--out`, which must be "-" or the path of a new file in an existing directory. */
function getOutputPath(context: CommandContext): string {
  const path = context.getOption('out');
  if (path === undefined || path === '')
    throw new CommandError('salvage needs --out <file>, the path of the backup to write');
  if (path === '-') return path;

  if (existsSync(path))
    throw new CommandError(`${path} exists; give --out the path of a new file`, EXIT_CODE.store);
  if (!existsSync(dirname(path)))
    throw new CommandError(
      `${dirname(path)} does not exist; create that directory, or change --out`,
      EXIT_CODE.store,
    );
  return path;
}

/** Reads every file that the arguments select, and merges its records into `salvage`. */
async function mergeSources(context: CommandContext, salvage: Salvage): Promise<SourceFiles> {
  const sourceArguments = context.args.length > 0 ? context.args : [getConfiguredStateDirectory()];
  const stores: StoreFile[] = [];
  const backupsByPath = new Map<string, OpenedBackup>();

  for (const path of sourceArguments.flatMap(listSourceFiles)) {
    // A running node changes the pages of its store while they are read, so they would be reported as damaged.
    if (isLocked(dirname(path)))
      throw new CommandError(`a node is using ${dirname(path)}; stop that node first`, EXIT_CODE.store);

    const file = new StoreFile(path);
    context.warn(`reading ${path} (${file.sizeBytes} bytes)`);

    const backup = await tryOpenBackup(file);
    if (backup === null) {
      stores.push(file);
      await salvage.addStore(file);
    } else {
      backupsByPath.set(path, backup);
      await salvage.addBackup(path, backup);
    }
  }

  // A store's free and damaged pages may still hold readable records, which are called stray records.
  await salvage.addStrayRecords();
  return { stores, backupsByPath };
}

function assertOneCluster(pathsByCluster: readonly (readonly string[])[]): void {
  if (pathsByCluster.length <= 1) return;

  const groupsText = pathsByCluster.map((paths) => `(${paths.join(', ')})`).join(' and ');
  throw new CommandError(
    `the sources seem to belong to different clusters, because these have no node in common: ${groupsText}. ` +
      'Name the sources of one cluster only, or pass --merge-unrelated',
    EXIT_CODE.store,
  );
}

function getConfiguredStateDirectory(): string {
  // A node keeps its state in AETHEL_STATE_DIR. If several replicas share a volume, AETHEL_STATE_SLOTS names that
  // volume instead, and each replica has a subdirectory (a slot) in it.
  assertValidSettings('AETHEL_STATE_SLOTS', 'AETHEL_STATE_DIR');
  return readLocalSetting('AETHEL_STATE_SLOTS') ?? readLocalSetting('AETHEL_STATE_DIR') ?? '';
}

/** Returns the source itself if it is a file, and the store files in it if it is a directory. */
function listSourceFiles(source: string): readonly string[] {
  const stats = statSync(source, { throwIfNoEntry: false });
  if (stats?.isFile() === true) return [source];

  // The pattern finds `data.mdb` in a store's own directory, `store/data.mdb` in a node's state directory, and
  // `slot-1/store/data.mdb` in a shared volume. The final `*` also matches damaged files that a node has renamed.
  const isDirectory = stats?.isDirectory() === true;
  const names = isDirectory ? globSync('{,store/,slot-*/store/}data.mdb*', { cwd: source }) : [];
  if (names.length === 0)
    throw new CommandError(
      `${source} is neither a file nor a directory with a store; give the ` +
        'path of a data.mdb, a backup or a state directory',
      EXIT_CODE.store,
    );
  return names.toSorted().map((name) => join(source, name));
}

/**
 * Opens the file as a backup, or returns null if the file is a store. A file whose header is damaged counts as a backup
 * when it contains records in the backup format.
 */
async function tryOpenBackup(file: StoreFile): Promise<OpenedBackup | null> {
  const firstBytes = file.read(0, BACKUP_HEADER_PREFIX.length).toString('latin1');
  const hasBackupHeader = firstBytes === BACKUP_HEADER_PREFIX;
  // A store is an LMDB database, whose header is called a meta page.
  if (!hasBackupHeader && file.hasMetaPage) return null;

  try {
    const backup = await openBackup(file);
    return hasBackupHeader || backup.hasRecords ? backup : null;
  } catch (error) {
    if (error instanceof CodecError) throw new CommandError(`${file.path}: ${error.reason}`, EXIT_CODE.store);
    throw error;
  }
}

/** Writes the salvaged state to a temporary file, and renames that file when it is complete and flushed. */
async function writeBackupFile(salvage: Salvage, path: string): Promise<void> {
  const temporaryPath = `${path}.${process.pid}.tmp`;
  process.once('exit', () => rmSync(temporaryPath, { force: true }));

  // The writes are synchronous, because a pending asynchronous write would make the process skip the exit handler above
  // after Ctrl-C (see end-process.ts).
  for await (const chunk of salvage.createBackup()) appendFileSync(temporaryPath, chunk, { mode: 0o600 });
  // This empty write flushes the file to disk.
  writeFileSync(temporaryPath, '', { flag: 'a', flush: true });

  renameSync(temporaryPath, path);
  flushDirectory(dirname(path));
}

function createJsonReport(
  outputPath: string,
  sources: SourceFiles,
  keyCount: number,
  uncertainValues: UncertainValues,
): object {
  return {
    file: outputPath,
    keys: keyCount,
    doubtful: uncertainValues.doubtful,
    from_backup: uncertainValues.fromBackup,
    from_older_source: uncertainValues.fromOlderSource,
    uncertain_members: uncertainValues.members,
    stores: sources.stores.map((store) => ({ path: store.path, unreadable: store.damage })),
    backups: [...sources.backupsByPath].map(([path, backup]) => ({ path, damage: toDamageJson(backup) })),
  };
}

/** Returns the JSON that describes the damage of a backup, or null if the backup is intact. */
function toDamageJson({ damage, note }: OpenedBackup): object | null {
  if (damage === null) return null;
  // A backup ends with a signed `note`, whose `size` is the number of keys that the backup should have.
  return { reason: damage.reason, is_complete: damage.isComplete, signed_keys: note?.size ?? null };
}

function formatTextReport(sources: SourceFiles, keyCount: number, uncertainValues: UncertainValues): string {
  const storeLines = sources.stores.map(describeStore);
  const backupLines = [...sources.backupsByPath].map(([path, backup]) => describeBackup(path, backup));
  const lines = [
    ...storeLines,
    ...backupLines,
    `${keyCount} keys with a value salvaged`,
    ...describeUncertainValues(uncertainValues),
  ];
  return lines.join('\n');
}

function describeStore(store: StoreFile): string {
  const { pages: badPages, keys: damagedKeys, entries: unreadableCount } = store.damage;
  // `unreadableCount` is null if the number of unreadable entries is unknown.
  if (badPages.length === 0 && unreadableCount === 0) return `${store.path}: all records are readable`;

  const parts = [`${unreadableCount ?? 'an unknown number of'} entries are damaged or unreadable`];
  if (badPages.length > 0) parts.push(`bad pages: ${formatShortList(badPages.map(String))}`);
  if (damagedKeys.length > 0) parts.push(`damaged keys: ${formatShortList(damagedKeys)}`);
  return `${store.path}: ${parts.join('; ')}`;
}

function describeBackup(path: string, { damage, note }: OpenedBackup): string {
  if (damage === null) return `${path}: the backup is intact`;

  const summary = `${path}: the backup is damaged (${damage.reason})`;
  if (damage.isComplete) return `${summary}, but all of its records were recovered`;

  // `note` is null if the end of the backup could not be read.
  const loss =
    note === null
      ? 'the end of the file is lost, so records may be missing'
      : `some of ${note.size} keys are lost`;
  return `${summary}; ${loss}. A key that changed during the backup may have its earlier value`;
}

/** Returns one line for each reason why some of the salvaged data may be out of date. */
function describeUncertainValues(uncertainValues: UncertainValues): string[] {
  const { doubtful, fromBackup, fromOlderSource, members } = uncertainValues;
  const lines: string[] = [];
  const addLine = (items: readonly string[], explanation: string): void => {
    if (items.length > 0) lines.push(`${items.length} ${explanation}: ${formatShortList(items)}`);
  };

  const risk = 'they may have been deleted or overwritten';
  addLine(doubtful, `values come from free or damaged pages; ${risk}`);
  addLine(fromBackup, `values come only from a backup; ${risk}`);
  addLine(fromOlderSource, `values are missing in a source that was written after them; ${risk}`);
  addLine(members, 'members are admitted only by such old or damaged sources; they may have been revoked');

  if (lines.length === 0) return ['no value comes from a free or damaged page, a backup or an older store'];
  return lines;
}

/** Lists the first items, followed by the number of items that were left out. */
function formatShortList(items: readonly string[]): string {
  const firstItems = items.slice(0, MAX_LISTED_ITEMS).map(formatKey).join(', ');
  const remainder = items.length > MAX_LISTED_ITEMS ? `, and ${items.length - MAX_LISTED_ITEMS} more` : '';
  return firstItems + remainder;
}
