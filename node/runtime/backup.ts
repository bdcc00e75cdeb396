/**
 * Streams a backup of the node's records while the node keeps serving (ADR 46). protocol/backup/format.ts defines the
 * file format.
 *
 * The backup scans the live records (those that no later write has replaced) once, a page at a time. It pauses after
 * each page. While clients write, the pauses limit it to a twentieth of the main thread's time.
 *
 * The collected tombstones follow in the same way, so that a restored node can still prove its deletes (ADR 36).
 *
 * Keys that change during the scan are sent again. A final, synchronous step sends the last few changed keys and the
 * signed Merkle root of the state. The file therefore holds exactly the state of that moment.
 *
 * A value that the store cannot read is left out. The file then names its key, and the signed root excludes its record.
 */
import type { Clock, Identity } from '../ports.ts';
import { BackupWriter, type ResumePosition } from '../protocol/backup/format.ts';
import type { StateView } from '../protocol/read-view.ts';
import { hasValue } from '../protocol/state/key-view.ts';
import { isBodyAvailable } from '../protocol/state/memory/record-bodies.ts';
import { computeKeyPath } from '../protocol/state/merkle.ts';
import type { Dot, SignedRecord } from '../protocol/state/record.ts';
import { writeStateNote } from '../protocol/state/proof/state-note.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import type { Driver } from './driver.ts';

/** The state that a backup reads, and the identity that signs its root. */
export interface BackupDependencies {
  readonly driver: Pick<Driver, 'failure' | 'getNow' | 'onChange' | 'waitForFlush'>;
  readonly state: StateView;
  readonly identity: Identity;
  readonly clock: Pick<Clock, 'setTimer'>;
}

/** The size of a backup's pages, the pauses between them, and the limits on keys that change during the backup. */
export const BACKUP_OPTIONS = {
  /** The size of one page, which takes 1 to 5 ms of work. The value is a guess. A larger page delays writes longer. */
  pageBytes: 131_072,
  /** The pause after a page while the state is changing, as a multiple of the time that the page took. */
  busyPauseFactor: 19,
  /** The pause after a page while the state is not changing, as a multiple of the time that the page took. */
  idlePauseFactor: 0.5,
  /**
   * Caps the pause after an unusually slow page. Changed keys pile up during a pause, so a long pause could make the
   * backup exceed `maxChangedKeys`.
   */
  maxPauseMs: 250,
  /** The maximum number of changed keys that are sent in the final step, with the root. They take a few ms. */
  maxKeysInFinalStep: 200,
  /**
   * During the scan, changed keys are sent only when more than this many are waiting. Sending them late is better,
   * because an interrupted backup cannot be resumed beyond the first changed key in the file.
   */
  maxDeferredKeys: 50_000,
  /**
   * If more changed keys than this are waiting, the backup fails, because its reader is slower than the writers. That
   * many keys take about 20 MB.
   */
  maxChangedKeys: 100_000,
  /**
   * The backup also fails if it sends this many pages of changed keys (about 250 MB) while the number of waiting keys
   * reaches no new minimum. This happens if writers overwrite the same keys forever. The value is a guess. A higher
   * value lets a backup outlast longer bursts of writes.
   */
  maxPagesWithoutProgress: 2_000,
  /**
   * The maximum number of pages, about 8 MB, that may wait until their records are on disk. The value is a guess. With
   * too few pages, the backup waits for the disk too often to keep up with fast writers.
   */
  maxPendingPages: 64,
};

/**
 * The maximum number of records in one part (a section of the backup file). Records that were signed together share one
 * signature within a part, so a damaged byte invalidates all of them. Smaller parts limit that loss, but each further
 * part costs about 300 bytes for the signature and the hashes that link the records to it.
 */
const MAX_RECORDS_PER_PART = 64;
/** The number of collected tombstones that are read in one step, which takes about as long as a page of records. */
const TOMBSTONES_PER_PAGE = 512;
/** The maximum number of omitted keys in one part. Even the longest keys then stay below the size limit of a part. */
const MAX_OMITTED_KEYS_PER_PART = 1_000;

/** An encoded page that may be sent as soon as its records are on disk. */
interface PendingPage {
  readonly bytes: Uint8Array;
  /** Whether the page's records became durable. The field holds a promise until the result is known. */
  flushResult: boolean | Promise<boolean>;
}

/** The working state of one backup. */
interface BackupContext {
  readonly writer: BackupWriter;
  readonly state: StateView;
  readonly pageBytes: number;
  /** The keys that have changed during the backup and must be sent again. */
  readonly changedKeys: Set<string>;
  /** The keys with a value that the store could not read. */
  readonly damagedKeys: Set<string>;
}

/** The records that the scan reads in one step. */
interface ScanPage {
  readonly records: readonly SignedRecord[];
  /** The dot (a record's author and sequence number) after which the scan continues, or null on the last page. */
  readonly nextCursor: Dot | null;
}

/**
 * Yields the bytes of a backup file. The backup ends if the caller stops the iteration, for example with `break`.
 *
 * @param resumePoint for each author, the sequence number up to which the reader already has the records from an
 *   interrupted backup. The scan sends only the ids of those records.
 * @throws if the node cannot complete the backup
 */
export async function* writeBackup(
  dependencies: BackupDependencies,
  resumePoint: ResumePosition,
  options = BACKUP_OPTIONS,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { driver } = dependencies;

  // A record must not leave the node before it is durable. After a crash, the node might otherwise sign a different
  // record with the same sequence number (see ADR 2).
  const waitForDurableBytes = async (page: PendingPage): Promise<Uint8Array> => {
    const isDurable = await page.flushResult;
    if (!isDurable)
      throw (
        driver.failure ??
        new Error('the backup was aborted because the node cannot write to its store; check the disk')
      );
    return page.bytes;
  };

  const pendingPages: PendingPage[] = [];
  const isOldestPageSettled = (): boolean => typeof pendingPages[0]?.flushResult === 'boolean';

  for await (const bytes of generatePages(dependencies, resumePoint, options)) {
    const page: PendingPage = { bytes, flushResult: driver.waitForFlush() };
    void Promise.resolve(page.flushResult).then((isDurable) => {
      page.flushResult = isDurable;
    });
    pendingPages.push(page);

    // Pages are sent in order. The loop waits for the disk only if too many pages are pending.
    while (isOldestPageSettled() || pendingPages.length > options.maxPendingPages) {
      const oldestPage = pendingPages.shift();
      if (oldestPage !== undefined) yield waitForDurableBytes(oldestPage);
    }
  }

  for (const page of pendingPages) yield waitForDurableBytes(page);
}

/** Yields the encoded pages of the backup, whether or not their records are durable yet. */
async function* generatePages(
  dependencies: BackupDependencies,
  resumePoint: ResumePosition,
  options: typeof BACKUP_OPTIONS,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { driver, state, clock } = dependencies;
  const context: BackupContext = {
    writer: new BackupWriter(),
    state,
    pageBytes: options.pageBytes,
    changedKeys: new Set(),
    damagedKeys: new Set(),
  };

  let hasChangedSinceLastPage = false;
  const unsubscribe = driver.onChange((keys) => {
    hasChangedSinceLastPage = true;
    for (const key of keys) context.changedKeys.add(key);
  });

  try {
    yield context.writer.begin();

    const pages = scanState(context, resumePoint);
    for (;;) {
      const startedAtMs = performance.now();
      const { done: isScanFinished, value: bytes } = pages.next();
      if (isScanFinished === true) break;
      const workMs = performance.now() - startedAtMs;
      yield bytes;

      const pauseFactor = hasChangedSinceLastPage ? options.busyPauseFactor : options.idlePauseFactor;
      hasChangedSinceLastPage = false;
      const pauseMs = Math.min(options.maxPauseMs, Math.ceil(workMs * pauseFactor));
      await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));

      yield* resendChangedKeys(context, options.maxDeferredKeys, options);
    }

    yield* resendChangedKeys(context, options.maxKeysInFinalStep, options);
    yield encodeFinalParts(context, dependencies);
  } finally {
    unsubscribe();
  }
}

/**
 * Yields pages with the live records and the collected tombstones that exist when the scan begins. The state may change
 * between two pages. Whatever is added later belongs to a changed key, which is sent separately.
 */
function* scanState(
  context: BackupContext,
  resumePoint: ResumePosition,
): Generator<Uint8Array, void, undefined> {
  const { state, writer } = context;
  const vectorAtStart = state.vector.clone();
  const lastSerialAtStart = state.lastSerial;

  let cursor: Dot | null = null;
  do {
    const page = readScanPage(context, state.iterateLiveDots(vectorAtStart, cursor));
    cursor = page.nextCursor;
    yield encodeScanPage(context, page.records, resumePoint);
  } while (cursor !== null);

  let afterSerial = 0;
  while (afterSerial < lastSerialAtStart) {
    const page = state.collectedTombstones.listAfter(afterSerial, TOMBSTONES_PER_PAGE);
    if (page.length === 0) return;

    afterSerial = page.at(-1)?.serial ?? Infinity;
    yield encodeTombstones(
      writer,
      page.map(({ record }) => record),
    );
  }
}

function encodeTombstones(writer: BackupWriter, tombstones: readonly SignedRecord[]): Uint8Array {
  const sortedTombstones = tombstones.toSorted(compareByAuthorAndSequence);
  const chunks: Uint8Array[] = [];
  for (let start = 0; start < sortedTombstones.length; start += MAX_RECORDS_PER_PART) {
    chunks.push(
      writer.encodeCollectedTombstones(sortedTombstones.slice(start, start + MAX_RECORDS_PER_PART)),
    );
  }
  return Buffer.concat(chunks);
}

/**
 * Yields pages with the current records of changed keys, until at most `maxRemainingKeys` changed keys are left.
 *
 * @throws if keys change faster than the backup can send them
 */
async function* resendChangedKeys(
  context: BackupContext,
  maxRemainingKeys: number,
  options: typeof BACKUP_OPTIONS,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { changedKeys } = context;
  let lowestKeyCount = Infinity;
  let pagesWithoutProgress = 0;

  while (changedKeys.size > maxRemainingKeys) {
    const hasMadeProgress = changedKeys.size < lowestKeyCount;
    pagesWithoutProgress = hasMadeProgress ? 0 : pagesWithoutProgress + 1;
    lowestKeyCount = Math.min(lowestKeyCount, changedKeys.size);
    if (changedKeys.size > options.maxChangedKeys || pagesWithoutProgress > options.maxPagesWithoutProgress) {
      throw new Error(
        'the backup was aborted because its download is slower than the writers change keys; retry over a ' +
          'faster connection, or when there are fewer writes',
      );
    }

    yield takeChangedKeysPage(context);
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
}

/**
 * Encodes the end of the file: the remaining changed keys, the omitted keys, the history and the signed root. This
 * function is synchronous, so the state cannot change before the root is signed.
 */
function encodeFinalParts(context: BackupContext, { driver, identity }: BackupDependencies): Uint8Array {
  const { writer, state, changedKeys, damagedKeys } = context;
  const parts: Uint8Array[] = [];

  // Damaged keys are tried again, because another node may have supplied their values in the meantime.
  for (const key of damagedKeys) changedKeys.add(key);
  while (changedKeys.size > 0) parts.push(takeChangedKeysPage(context));

  const lostRecords = [...damagedKeys].flatMap((key) =>
    state.getLiveRecords(key).filter((record) => !isBodyAvailable(record)),
  );
  const omittedKeys = [...new Set(lostRecords.map(({ key }) => key))];
  for (let start = 0; start < omittedKeys.length; start += MAX_OMITTED_KEYS_PER_PART) {
    parts.push(writer.encodeOmittedKeys(omittedKeys.slice(start, start + MAX_OMITTED_KEYS_PER_PART)));
  }

  // The signed size and root describe the state without the lost records.
  const hasReadableValue = (key: string): boolean =>
    hasValue(state.getLiveRecords(key).filter(isBodyAvailable));
  const keysWithLostValue = omittedKeys.filter((key) => state.hasValue(key) && !hasReadableValue(key));
  const size = state.countKeys() - keysWithLostValue.length;
  const root = state.computeRootWithout(lostRecords);
  // With its vector, a node that is restored from this file would take the omitted records for deleted.
  const vector = lostRecords.length === 0 ? state.vector : new VersionVector();
  const { newestForgottenWallMs } = state.collectedTombstones;
  parts.push(writer.encodeHistory({ vector, newestForgottenWallMs }, root, identity));

  // The signed note also states where this node's log of commits ends.
  const logEnd = state.log.end;
  const signedNote = writeStateNote({ size, root, timestamp: driver.getNow().wallMs, log: logEnd }, identity);
  parts.push(writer.end(signedNote));

  return Buffer.concat(parts);
}

/** Reads the records of the given dots until the page is full. */
function readScanPage({ state, pageBytes }: BackupContext, dots: Iterable<Dot>): ScanPage {
  const records: SignedRecord[] = [];
  let totalBytes = 0;
  for (const dot of dots) {
    for (const record of state.getRecordsByDot(dot)) {
      records.push(record);
      totalBytes += record.bytes.length;
    }
    if (totalBytes >= pageBytes) return { records, nextCursor: dot };
  }
  return { records, nextCursor: null };
}

/** Encodes a page of the scan. Records that the reader already has are sent as ids only. */
function encodeScanPage(
  context: BackupContext,
  pageRecords: readonly SignedRecord[],
  resumePoint: ResumePosition,
): Uint8Array {
  const { writer, damagedKeys } = context;
  const records = excludeDamagedRecords(pageRecords, damagedKeys);
  const isKnownToReader = ({ dot }: SignedRecord): boolean =>
    dot.sequence <= (resumePoint.get(dot.author) ?? 0);
  const parts: Uint8Array[] = [];

  const knownIds = records.filter(isKnownToReader).map(({ id }) => id);
  if (knownIds.length > 0) parts.push(writer.encodeReceivedIds(knownIds));

  const newRecords = records.filter((record) => !isKnownToReader(record));
  for (let start = 0; start < newRecords.length; start += MAX_RECORDS_PER_PART) {
    parts.push(writer.encodeRecords(newRecords.slice(start, start + MAX_RECORDS_PER_PART)));
  }
  return Buffer.concat(parts);
}

/**
 * Removes one page's worth of keys from `changedKeys`, and encodes their current records. In the file, these records
 * replace all earlier records of the same keys.
 */
function takeChangedKeysPage(context: BackupContext): Uint8Array {
  const { writer, state, pageBytes, changedKeys, damagedKeys } = context;
  const merklePaths: string[] = [];
  const records: SignedRecord[] = [];
  const tombstones: SignedRecord[] = [];
  let totalBytes = 0;

  for (const key of changedKeys) {
    changedKeys.delete(key);
    merklePaths.push(computeKeyPath(key));
    for (const record of excludeDamagedRecords(state.getLiveRecords(key), damagedKeys)) {
      records.push(record);
      totalBytes += record.bytes.length;
    }
    for (const tombstone of state.collectedTombstones.getByKey(key)) {
      tombstones.push(tombstone);
      totalBytes += tombstone.bytes.length;
    }
    if (totalBytes >= pageBytes) break;
  }

  // Records that were signed together share one signature in the file only if they are adjacent.
  records.sort(compareByAuthorAndSequence);
  return Buffer.concat([
    writer.encodeSupersededKeys(merklePaths),
    writer.encodeRecords(records),
    encodeTombstones(writer, tombstones),
  ]);
}

/** Returns the records whose values the store can read, and adds the keys of the other records to `damagedKeys`. */
function excludeDamagedRecords(
  records: readonly SignedRecord[],
  damagedKeys: Set<string>,
): readonly SignedRecord[] {
  const readableRecords: SignedRecord[] = [];
  for (const record of records) {
    if (isBodyAvailable(record)) readableRecords.push(record);
    else damagedKeys.add(record.key);
  }
  return readableRecords;
}

function compareByAuthorAndSequence(a: SignedRecord, b: SignedRecord): number {
  if (a.dot.author < b.dot.author) return -1;
  if (a.dot.author > b.dot.author) return 1;
  return a.dot.sequence - b.dot.sequence;
}
