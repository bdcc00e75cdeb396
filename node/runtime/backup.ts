/**
 * Writes a backup while the node goes on working (ADR 46). It walks the live records once, a page at a time. Keys that
 * change meanwhile are sent again. The last few of them are sent in one step together with the signed root, so the file
 * has exactly the state of that moment.
 *
 * A value that the store cannot read is left out. The file names its key, and the signed root lacks its record.
 *
 * Pages are small and far apart: while clients write, a backup takes a twentieth of the main thread.
 */
import type { Clock, Identity } from '../ports.ts';
import { BackupWriter, type Held } from '../protocol/backup/format.ts';
import type { StateView } from '../protocol/read-view.ts';
import { hasValue } from '../protocol/state/key-view.ts';
import { isWhole } from '../protocol/state/memory/bodies.ts';
import { pathOf } from '../protocol/state/merkle.ts';
import type { Dot, SignedRecord } from '../protocol/state/record.ts';
import { writeStateNote } from '../protocol/state/proof/state-note.ts';
import type { Driver } from './driver.ts';

/** What a backup reads, and the identity that signs its root. */
export interface BackupModules {
  readonly driver: Pick<Driver, 'failure' | 'now' | 'onChange' | 'flushed'>;
  readonly state: StateView;
  readonly identity: Identity;
  readonly clock: Pick<Clock, 'after'>;
}

/** The sizes of a backup's pages, and the pauses between them. */
export const BACKUP_OPTIONS = {
  /** Size of one page: 1 to 5 ms of work. A guess; raising it delays writes for longer at a time. */
  pageBytes: 131_072,
  /** The pause after a page, as a multiple of the page's time: with concurrent writes, and without. */
  pauseBusy: 19,
  pauseQuiet: 0.5,
  /** Caps the pause after an unusually slow page. Fewer than `waitingKeys - laterKeys` keys may change during it. */
  pauseMsMax: 250,
  /** Changed keys that are sent in one step with the root: a few ms. */
  lastKeys: 200,
  /** Changed keys that may wait for the end of the walk. Only the part before the first of them can be resumed. */
  laterKeys: 50_000,
  /** Limit on waiting changed keys, about 20 MB. Above it, the backup fails: its reader is slower than the writers. */
  waitingKeys: 100_000,
  /**
   * The backup also fails after this many pages, about 250 MB, without a new low of waiting keys. Writers who overwrite
   * the same keys never reach `waitingKeys`. A guess; raising it lets a backup outlast longer bursts.
   */
  stalledPages: 2_000,
  /** Pages that may wait for a flush, about 8 MB. A guess; with too few, a backup cannot overtake batch writers. */
  heldPages: 64,
};

/**
 * The records of a commit share a signature within one part, so a damaged byte costs all of them. Each further part
 * costs about 300 bytes for the signature and the hashes of its siblings.
 */
const RECORDS_PER_PART = 64;
/** Even the longest keys then stay below the size limit of a part. */
const OMITTED_PER_PART = 1_000;

/**
 * Returning early, as `break` does in a loop over it, ends the backup.
 *
 * @param held records that the reader already has; the walk sends only their ids
 * @throws when the node cannot complete the backup
 */
export async function* writeBackup(
  modules: BackupModules,
  held: Held,
  options = BACKUP_OPTIONS,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { driver } = modules;
  // No record leaves before it is durable: after a crash, this node might sign another one with its sequence (ADR 2).
  const waiting: HeldPage[] = [];
  const durable = async ({ bytes, flushed }: HeldPage): Promise<Uint8Array> => {
    if (!(await flushed)) throw driver.failure ?? new Error('the store refuses records');
    return bytes;
  };
  for await (const bytes of pagesOf(modules, held, options)) {
    const page: HeldPage = { bytes, flushed: driver.flushed() };
    void Promise.resolve(page.flushed).then((isDurable) => (page.flushed = isDurable));
    waiting.push(page);
    while (typeof waiting[0]?.flushed === 'boolean' || waiting.length > options.heldPages)
      yield* waiting.splice(0, 1).map(durable);
  }
  for (const page of waiting) yield durable(page);
}

interface HeldPage {
  readonly bytes: Uint8Array;
  /** whether its records became durable; a promise while that is unknown */
  flushed: boolean | Promise<boolean>;
}

async function* pagesOf(
  { driver, state, identity, clock }: BackupModules,
  held: Held,
  options: typeof BACKUP_OPTIONS,
): AsyncGenerator<Uint8Array, void, undefined> {
  const writer = new BackupWriter();
  const changed = new Set<string>();
  const damaged = new Set<string>();
  const isReadable = (record: SignedRecord): boolean => {
    if (!isWhole(record)) damaged.add(record.key);
    return isWhole(record);
  };
  let changes = 0;
  let changesBefore = 0;
  const unsubscribe = driver.onChange((keys) => {
    changes += 1;
    for (const key of keys) changed.add(key);
  });
  async function* writeChanged(keysLeft: number): AsyncGenerator<Uint8Array, void, undefined> {
    let fewest = Infinity;
    let stalled = 0;
    while (changed.size > keysLeft) {
      stalled = changed.size < fewest ? 0 : stalled + 1;
      fewest = Math.min(fewest, changed.size);
      if (changed.size > options.waitingKeys || stalled > options.stalledPages)
        throw new Error('the reader of the backup is slower than the writers');
      yield writeAnew(writer, state, changed, options.pageBytes, isReadable);
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
  }
  try {
    yield writer.begin();
    // Dots that arrive later are picked up through `onChange`.
    const seen = state.vector.clone();
    let after: Dot | null = null;
    do {
      const startedAt = performance.now();
      const page = pageAfter(state, state.liveDots(seen, after), options.pageBytes);
      after = page.next;
      const bytes = appendPage(writer, page.records.filter(isReadable), held);
      const workedMs = performance.now() - startedAt;
      yield bytes;
      const factor = changes > changesBefore ? options.pauseBusy : options.pauseQuiet;
      changesBefore = changes;
      const pauseMs = Math.min(options.pauseMsMax, Math.ceil(workedMs * factor));
      await new Promise<void>((resolve) => clock.after(pauseMs, resolve));
      yield* writeChanged(options.laterKeys);
    } while (after !== null);
    yield* writeChanged(options.lastKeys);
    const parts: Uint8Array[] = [];
    // A member may have returned some of them meanwhile.
    for (const key of damaged) changed.add(key);
    while (changed.size > 0) parts.push(writeAnew(writer, state, changed, options.pageBytes, isReadable));
    const lost = [...damaged].flatMap((key) => state.live(key).filter((record) => !isWhole(record)));
    const omitted = [...new Set(lost.map(({ key }) => key))];
    for (let at = 0; at < omitted.length; at += OMITTED_PER_PART)
      parts.push(writer.omitted(omitted.slice(at, at + OMITTED_PER_PART)));
    const emptied = omitted.filter(
      (key) => state.hasValue(key) && !hasValue(state.live(key).filter(isWhole)),
    );
    const [size, root, log] = [state.size() - emptied.length, state.rootWithout(lost), state.log.end];
    const note = writeStateNote({ size, root, timestamp: driver.now().wallMs, log }, identity);
    parts.push(writer.end(note));
    yield Buffer.concat(parts);
  } finally {
    unsubscribe();
  }
}

/** The records of the next dots. `next` is where to continue; null: this is the last page */
function pageAfter(
  state: StateView,
  dots: Iterable<Dot>,
  pageBytes: number,
): { readonly records: readonly SignedRecord[]; readonly next: Dot | null } {
  const records: SignedRecord[] = [];
  let bytes = 0;
  for (const dot of dots) {
    for (const record of state.recordsOf(dot)) {
      records.push(record);
      bytes += record.bytes.length;
    }
    if (bytes >= pageBytes) return { records, next: dot };
  }
  return { records, next: null };
}

function appendPage(writer: BackupWriter, records: readonly SignedRecord[], held: Held): Uint8Array {
  const isHeld = ({ dot }: SignedRecord): boolean => dot.sequence <= (held.get(dot.author) ?? 0);
  const ids = records.filter(isHeld).map(({ id }) => id);
  const parts = ids.length === 0 ? [] : [writer.held(ids)];
  const unheld = records.filter((record) => !isHeld(record));
  for (let at = 0; at < unheld.length; at += RECORDS_PER_PART)
    parts.push(writer.records(unheld.slice(at, at + RECORDS_PER_PART)));
  return Buffer.concat(parts);
}

/** Removes keys from the set, and encodes their current live records. */
function writeAnew(
  writer: BackupWriter,
  state: StateView,
  changed: Set<string>,
  pageBytes: number,
  isReadable: (record: SignedRecord) => boolean,
): Uint8Array {
  const paths: string[] = [];
  const records: SignedRecord[] = [];
  let bytes = 0;
  for (const key of changed) {
    changed.delete(key);
    paths.push(pathOf(key));
    for (const record of state.live(key).filter(isReadable)) {
      records.push(record);
      bytes += record.bytes.length;
    }
    if (bytes >= pageBytes) break;
  }
  // Records of one commit share its signature if they are adjacent.
  records.sort((a, b) => compare(a.dot.author, b.dot.author) || a.dot.sequence - b.dot.sequence);
  return Buffer.concat([writer.anew(paths), writer.records(records)]);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
