/** `backup`, `verify`, `restore`, `import`: the whole state of a cluster as one file (ADR 46). */
import { createReadStream, existsSync, mkdtempSync, readdirSync, statSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Batch, restoreCluster, type Cluster } from '../backup/into-cluster.ts';
import { restoreInto } from '../backup/into-directory.ts';
import { verifyBackup, type BackupFile } from '../backup/file.ts';
import { CommandError, EXIT } from '../errors.ts';
import { BackupFormatError } from '../protocol/backup/format.ts';
import { CodecError } from '../protocol/codec.ts';
import { RESTORE_DRAFT, RESTORED_SLOT } from '../storage/state-directory.ts';
import type { Call, Command } from './command.ts';
import { printBackup, saveBackup } from './download.ts';
import { shown, warnUnreadable } from './entries.ts';
import { entriesIn } from './listing-file.ts';
import { entriesOf, writeEntries } from './whole-state.ts';
import { SALVAGE_COMMAND } from './salvage-command.ts';
import { dateOf } from './node-commands.ts';
import { checkSettings, settingOf } from './settings.ts';

const REFUSED_SHOWN_MAX = 10;
const SALVAGE_ADVICE = '"aethel salvage FILE --out NEW" recovers its intact records';
const CLUSTER_OPTIONS = ['delete-others', 'at', 'token-file', 'ca-file', 'cert-file'];

export const BACKUP_COMMANDS: readonly Command[] = [
  {
    name: 'backup',
    summary: 'write everything that a running node has to one file',
    args: '<file>',
    asksNode: true,
    onClosedPipe: 'fail',
    options: [['--incomplete', 'also from a full node that lacks records of other members']],
    help:
      'Clients may write meanwhile; the file has the state of one moment. "-" writes to standard output. An existing ' +
      'file is replaced when the new one is verified. Until then, <file>.part has what was received: the command ' +
      'resumes from it after a broken connection. After an interruption, run the same command again. ' +
      'The command exits with 7 if the file is damaged. It does not verify standard output; run "aethel verify" on ' +
      'it. Values that the node cannot read are omitted and named, and it exits with 7 too. Such a backup goes to ' +
      '<file>.incomplete if <file> exists.',
    examples: [
      'aethel backup monday.aethel',
      'docker compose exec -T node aethel backup - > new.aethel && mv new.aethel monday.aethel',
    ],
    run: backup,
  },
  {
    name: 'verify',
    summary: 'check a backup offline: every signature, and the signed root of all records',
    args: '<file>',
    help: 'Exits with 7 if the backup is damaged. Make sure that you trust the node that signed it.',
    examples: ['aethel verify monday.aethel'],
    run: verify,
  },
  {
    name: 'restore',
    summary: 'restore a backup into an empty state directory, or roll a running cluster back to it',
    args: '<file>',
    asksNode: true,
    options: [
      ['--replace', 'replace the store of a stopped node, which keeps its identity; the old store is kept'],
      ['--cluster', 'write the old values to the running cluster, through the node of --at'],
      ['--delete-others', 'with --cluster: delete the keys that the backup does not have'],
    ],
    help:
      'Without --cluster, it fills AETHEL_STATE_DIR, or the first slot of AETHEL_STATE_SLOTS, which must be empty ' +
      'unless --replace is given. Then start the node. "-" reads standard input. The backup is verified first.',
    examples: [
      'aethel restore monday.aethel',
      'docker compose run --rm -T node restore - < monday.aethel',
      'aethel restore monday.aethel --cluster --delete-others',
    ],
    run: restore,
  },
  SALVAGE_COMMAND,
  {
    name: 'import',
    summary: 'write the keys and values that "list --json" printed, also those of another version',
    args: '<file>',
    asksNode: true,
    help:
      '"-" reads standard input. Every line is checked first. Values keep their expiry times, and replace those ' +
      'that the cluster has. Of a conflict, only the winner is written. After an interruption, run it again.',
    examples: ['aethel import entries.jsonl', 'docker compose exec -T node aethel import - < entries.jsonl'],
    run: importEntries,
  },
];

async function backup(call: Call): Promise<number> {
  const { args, warn, say } = call;
  const [given = '-'] = args;
  const download = await (given === '-' ? printBackup(call) : saveBackup(call, given));
  const { file, bytes, omitted } = download;
  if (file === '-') warn(`${bytes} bytes written`);
  else say(`${file}: ${bytes} bytes`, download);
  warnUnreadable(call, omitted);
  return omitted.length === 0 ? EXIT.ok : EXIT.no;
}

async function verify({ args: [file = ''], say }: Call): Promise<number> {
  try {
    const { note, keyCount, omitted } = await verifyBackup(() => bytesOf(file));
    const { size, root, timestamp, peerId } = note;
    const text = [
      `valid: ${size} keys with a value, as of ${dateOf(timestamp)}`,
      ...omitted.map((key) => `omitted, because the node could not read it: ${shown(key)}`),
      `root: ${root}`,
      `signed by ${peerId} (make sure that you trust this node)`,
    ];
    say(text.join('\n'), {
      valid: true,
      keys: size,
      paths: keyCount,
      root,
      timestamp,
      peer_id: peerId,
      omitted,
    });
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    say(`invalid: ${error.reason}`, { valid: false, reason: error.reason });
    return EXIT.no;
  }
}

async function restore(call: Call): Promise<undefined> {
  const { args, has, value, say } = call;
  const isCluster = has('cluster');
  const stray = CLUSTER_OPTIONS.find((option) => has(option) || value(option) !== undefined);
  if (!isCluster && stray !== undefined) throw new CommandError(`--${stray} works only with --cluster`);
  if (isCluster && has('replace')) throw new CommandError('--replace and --cluster exclude each other');
  const run = async (file: BackupFile): Promise<void> => {
    if (isCluster) {
      const done = await restoreCluster(file, clusterOf(call), { deletesOthers: has('delete-others') });
      const { written, deleted, unchanged, others, refused } = done;
      const left = others === 0 ? '' : `; ${others} keys that the backup does not have were left alone`;
      say(`${written} keys written, ${deleted} deleted, ${unchanged} unchanged${left}`, done);
      return assertNoneRefused(refused);
    }
    const dir = stateDirectory(has('replace'));
    const { records, replaced } = await restoreInto(dir, file, { replaces: has('replace') });
    const kept = replaced === null ? '' : `; the old store is now ${replaced}`;
    say(`${records} records restored into ${dir}${kept}`, { directory: dir, records, replaced });
  };
  await withFile(args[0] ?? '', run).catch((error: unknown): never => {
    if (!(error instanceof CodecError)) throw error;
    if (error instanceof BackupFormatError) throw new CommandError(error.reason, EXIT.store);
    throw new CommandError(`the backup is damaged: ${error.reason}; ${SALVAGE_ADVICE}`, EXIT.store);
  });
}

async function importEntries(call: Call): Promise<undefined> {
  const batch = new Batch(clusterOf(call));
  let expired = 0;
  await withFile(call.args[0] ?? '', async (file) => {
    const read = typeof file === 'string' ? () => bytesOf(file) : file;
    // The first pass finds a bad line before anything is written.
    for await (const entry of entriesIn(read())) void entry;
    for await (const entry of entriesIn(read()))
      if ((entry.expiresAt ?? Infinity) <= Date.now()) expired += 1;
      else await batch.add(entry);
  });
  await batch.flush();
  const { count: written, refused } = batch;
  call.say(`${written} keys written, ${expired} expired`, { written, expired, refused });
  assertNoneRefused(refused);
}

function assertNoneRefused(refused: readonly string[]): void {
  if (refused.length === 0) return;
  const some = refused.slice(0, REFUSED_SHOWN_MAX).map(shown).join(', ');
  throw new CommandError(`the node refused ${refused.length} keys, for example ${some}`, EXIT.refused);
}

function clusterOf({ node, has }: Call): Cluster {
  return {
    announce: async ({ root, peerId, timestamp }) => {
      const facts = { merkle_root: root, peer_id: peerId, timestamp, delete_others: has('delete-others') };
      await node().ask('/api/lattice/restores', { method: 'POST', body: JSON.stringify(facts) });
    },
    entries: () => entriesOf(node()),
    write: (entries) => writeEntries(node(), entries),
  };
}

/** On a shared volume, the backup goes into the first slot. The other replicas fetch the data from that one. */
function stateDirectory(replaces: boolean): string {
  checkSettings('AETHEL_STATE_SLOTS', 'AETHEL_STATE_DIR');
  const slots = settingOf('AETHEL_STATE_SLOTS');
  if (slots === null) return settingOf('AETHEL_STATE_DIR') ?? '';
  const taken = existsSync(slots) ? readdirSync(slots).find((name) => /^slot-[1-9]/.test(name)) : undefined;
  if (taken === undefined || replaces) return join(slots, RESTORED_SLOT);
  throw new CommandError(
    `${slots} already holds the slots of a cluster; use --replace after damage, or --cluster to roll one back`,
    EXIT.store,
  );
}

/** A restore or an import reads its input twice, so one from a pipe is kept in a file meanwhile. */
async function withFile<T>(file: string, run: (file: BackupFile) => Promise<T>): Promise<T> {
  if (file !== '-' && existsSync(file) && statSync(file).isFile()) return run(file);
  // A container has little disk space outside its volume.
  const volume = settingOf('AETHEL_STATE_SLOTS') ?? settingOf('AETHEL_STATE_DIR') ?? '';
  const directory = mkdtempSync(join(existsSync(volume) ? volume : tmpdir(), `${RESTORE_DRAFT}-`));
  const remove = (): Promise<void> => rm(directory, { recursive: true, force: true });
  const copy = await open(join(directory, 'backup'), 'wx+', 0o600);
  try {
    // The open file stays readable, and a killed command leaves no data behind. NFS refuses until the file is closed.
    await remove().catch(() => undefined);
    await writeFile(copy, bytesOf(file));
    return await run(() => copy.createReadStream({ start: 0, autoClose: false }));
  } finally {
    await copy.close();
    await remove();
  }
}

function bytesOf(file: string): AsyncIterable<Buffer> {
  if (file === '-') return process.stdin;
  if (!existsSync(file)) throw new CommandError(`${file} does not exist`, EXIT.store);
  return createReadStream(file);
}
