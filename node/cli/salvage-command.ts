/** `salvage`: makes one backup of all intact records in damaged stores and in backups (ADR 19). */
import { appendFileSync, existsSync, globSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { exitOnStop } from '../app/signals.ts';
import { openBackup, type OpenedBackup } from '../backup/damaged-backup.ts';
import type { UncertainValues } from '../backup/provenance.ts';
import { Salvage } from '../backup/salvage.ts';
import { StoreFile } from '../backup/store-file.ts';
import { CommandError, EXIT } from '../errors.ts';
import { CodecError } from '../protocol/codec.ts';
import { isLocked } from '../storage/directory-lock.ts';
import { flushDirectory } from '../system/files.ts';
import type { Call, Command } from './command.ts';
import { shown } from './entries.ts';
import { checkSettings, settingOf } from './settings.ts';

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
    'A source is a data.mdb, a backup, a state directory or a directory of slots; the default is AETHEL_STATE_SLOTS ' +
    'or AETHEL_STATE_DIR. Of a directory, it also reads the files that were set aside. Stop their nodes first. All ' +
    'sources are merged as members would merge them, and none is changed. The report says what could not be read, ' +
    'and which values may be out of date; --json names all of them. Exits with 0 if it wrote a backup. ' +
    'Then run "aethel restore --replace".',
  examples: [
    'aethel salvage --out salvaged.aethel',
    'aethel salvage a/data.mdb b/data.mdb monday.aethel --out merged.aethel',
    'docker compose run --rm -T node salvage --out - > salvaged.aethel',
  ],
  run: salvage,
};

const BACKUP_START = 'aethel/backup/';
const NAMED_MAX = 20;

async function salvage(call: Call): Promise<undefined> {
  const { args, has, value, warn, say, write, isJson } = call;
  const out = value('out');
  if (out === undefined || out === '') throw new CommandError('salvage needs --out <file>');
  if (out !== '-' && existsSync(out)) throw new CommandError(`${out} exists; name a new file`, EXIT.store);
  if (out !== '-' && !existsSync(dirname(out)))
    throw new CommandError(`${dirname(out)} does not exist`, EXIT.store);
  exitOnStop(EXIT.interrupted);
  const merged = new Salvage();
  const stores: StoreFile[] = [];
  const backups = new Map<string, OpenedBackup>();
  for (const path of (args.length > 0 ? args : [ownDirectory()]).flatMap(filesOf)) {
    // Pages change under the reader while a node runs, and would be reported as damaged.
    if (isLocked(dirname(path)))
      throw new CommandError(`a node is using ${dirname(path)}; stop it first`, EXIT.store);
    const file = new StoreFile(path);
    warn(`reading ${path} (${file.bytes} bytes)`);
    const backup = await findBackup(file);
    if (backup === null) {
      stores.push(file);
      await merged.addStore(file);
    } else {
      backups.set(path, backup);
      await merged.addBackup(path, backup);
    }
  }
  await merged.addStrays();

  if (!has('merge-unrelated')) assertOneCluster(merged.groupByCluster());
  if (merged.state.recordCount() === 0) throw new CommandError('no intact record was found', EXIT.store);
  if (out === '-') for await (const piece of merged.backup()) await write(piece);
  else await save(merged, out);

  const keys = merged.state.size();
  const uncertain = merged.findUncertainValues();
  const lines = [
    ...stores.map(describe),
    ...[...backups].map(([path, backup]) => describeBackup(path, backup)),
    `${keys} keys with a value salvaged`,
    ...describeUncertainValues(uncertain),
  ];
  const json = {
    file: out,
    keys,
    doubtful: uncertain.doubtful,
    from_backup: uncertain.fromBackup,
    from_older_source: uncertain.fromOlderSource,
    uncertain_members: uncertain.members,
    stores: stores.map(({ path, damage }) => ({ path, unreadable: damage })),
    backups: [...backups].map(([path, { damage, note }]) => ({
      path,
      damage: damage && {
        reason: damage.reason,
        is_complete: damage.isComplete,
        signed_keys: note?.size ?? null,
      },
    })),
  };
  if (out !== '-') say(lines.join('\n'), json);
  else console.error(isJson ? JSON.stringify(json, null, 2) : lines.join('\n'));
}

function assertOneCluster(groups: readonly (readonly string[])[]): void {
  if (groups.length <= 1) return;
  const listed = groups.map((paths) => `(${paths.join(', ')})`).join(' and ');
  throw new CommandError(
    `the sources seem to belong to different clusters, because these have no node in common: ${listed}. ` +
      'Name the sources of one cluster only, or pass --merge-unrelated',
    EXIT.store,
  );
}

function ownDirectory(): string {
  checkSettings('AETHEL_STATE_SLOTS', 'AETHEL_STATE_DIR');
  return settingOf('AETHEL_STATE_SLOTS') ?? settingOf('AETHEL_STATE_DIR') ?? '';
}

function filesOf(source: string): readonly string[] {
  const stats = statSync(source, { throwIfNoEntry: false });
  if (stats?.isFile() === true) return [source];
  const names =
    stats?.isDirectory() === true ? globSync('{,store/,slot-*/store/}data.mdb*', { cwd: source }) : [];
  if (names.length === 0)
    throw new CommandError(`${source} is no file, and no directory with a store`, EXIT.store);
  return names.toSorted().map((name) => join(source, name));
}

/** Returns null if the file is a store. If its first bytes are damaged, its records show what it is. */
async function findBackup(file: StoreFile): Promise<OpenedBackup | null> {
  const hasHeader = file.read(0, BACKUP_START.length).toString('latin1') === BACKUP_START;
  if (!hasHeader && file.hasMetaPage) return null;
  try {
    const backup = await openBackup(file);
    return hasHeader || backup.hasRecords ? backup : null;
  } catch (error) {
    throw error instanceof CodecError ? new CommandError(`${file.path}: ${error.reason}`, EXIT.store) : error;
  }
}

async function save(merged: Salvage, file: string): Promise<void> {
  const draft = `${file}.${process.pid}.tmp`;
  process.once('exit', () => rmSync(draft, { force: true }));
  // Synchronous, because a stop skips the line above while a thread of the pool writes (end-process.ts).
  for await (const piece of merged.backup()) appendFileSync(draft, piece, { mode: 0o600 });
  writeFileSync(draft, '', { flag: 'a', flush: true });
  renameSync(draft, file);
  flushDirectory(dirname(file));
}

function describe({ path, damage: { pages, keys, entries } }: StoreFile): string {
  if (pages.length === 0 && entries === 0) return `${path}: all records are readable`;
  const parts = [`${entries ?? 'an unknown number of'} entries are damaged or out of reach`];
  if (pages.length > 0) parts.push(`bad pages: ${some(pages.map(String))}`);
  if (keys.length > 0) parts.push(`damaged keys: ${some(keys)}`);
  return `${path}: ${parts.join('; ')}`;
}

function describeBackup(path: string, { damage, note }: OpenedBackup): string {
  if (damage === null) return `${path}: the backup is intact`;
  const start = `${path}: the backup is damaged (${damage.reason})`;
  if (damage.isComplete) return `${start}, but all of its records were recovered`;
  const extent =
    note === null ? 'its end is lost, so records may be missing' : `some of ${note.size} keys are lost`;
  return `${start}; ${extent}. A key that changed during the backup may have its earlier value`;
}

function describeUncertainValues({
  doubtful,
  fromBackup,
  fromOlderSource,
  members,
}: UncertainValues): string[] {
  const risk = 'they may have been deleted or overwritten';
  const findings = [
    [doubtful, `values come from free or damaged pages; ${risk}`],
    [fromBackup, `values come only from a backup; ${risk}`],
    [fromOlderSource, `values are missing in a source that was written after them; ${risk}`],
    [members, 'members are admitted only by such old or damaged sources; they may have been revoked'],
  ] as const;

  const lines = findings.flatMap(([names, text]) =>
    names.length === 0 ? [] : `${names.length} ${text}: ${some(names)}`,
  );
  return lines.length > 0
    ? lines
    : ['no value comes from a free or damaged page, a backup or an older store'];
}

function some(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : '';
  return names.slice(0, NAMED_MAX).map(shown).join(', ') + more;
}
