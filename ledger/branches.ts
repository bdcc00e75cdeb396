/**
 * Distinguishes the valid branch of a ledger site's hash chain from abandoned branches, when entries are read from an
 * archive.
 *
 * If a site is lost, the operator signs an order to recover it, which continues the chain after an entry that the
 * operator names. If the lost site had written further entries, the chain now has two branches, and an archive may hold
 * both.
 */
import { existsSync } from 'node:fs';
import { readArchivedLines } from './archive.ts';
import {
  EntryHeader,
  findRecoveryOrder,
  getRecoveryEpoch,
  isTakeoverEntry,
  SealedEntry,
  type Entry,
  type RecoveryOrder,
} from './core/schema.ts';
import { computeEntryHash, tryParseJson, type LedgerSigner } from './signer.ts';

/** The position in a chain at which reading is to continue. */
export interface ChainPosition {
  readonly site: string;
  /** The sequence number of the first entry to read. */
  readonly sequence: number;
  /** The hash of the preceding entry, or null if that hash is unknown. */
  readonly previous: string | null;
}

interface Recovery {
  readonly entry: Entry;
  readonly order: RecoveryOrder;
}

/** The position of a stored entry in its chain. */
interface ChainLink extends Pick<Entry, 'sequence' | 'previous' | 'hash'> {
  /** Verifies the entry's signature. */
  readonly isGenuine: () => boolean;
}

/**
 * The line of every recovery entry contains this text. Its quotes are escaped, because the order is JSON within JSON.
 */
const RECOVERY_MARKER = String.raw`\"type\":\"recover\"`;
/**
 * Each entry counts as at least this many operations (`ENTRY_WEIGHT` in core/book.ts). An archive file ends after
 * `checkpoint_every` operations, so this number limits the entries in a file.
 */
const MIN_ENTRY_WEIGHT = 20;

/** Recognises the entries that a recovery has abandoned. Only a recovery that the operator has signed counts. */
export class BranchFilter {
  /** The recoveries that lead to the site's current chain. */
  readonly #recoveries: readonly Entry[];
  /** The recoveries that a later recovery has ignored, and the votes that a takeover has dropped. */
  readonly #replacedHashes = new Set<string>();
  readonly #abandonedHashes = new Set<string>();

  /** @param readLines Returns all stored entries of the site, as lines of JSON. They are searched for recoveries. */
  constructor(signer: LedgerSigner, site: string, readLines: () => Iterable<string>) {
    const recoveriesByHash = new Map<string, Recovery>();
    for (const line of readLines()) {
      // This cheap test avoids verifying the signature of every entry.
      if (!line.includes(RECOVERY_MARKER)) continue;

      const entry = signer.verifyEntry(tryParseJson(line), site);
      const order = entry === null ? null : findAuthorisedRecoveryOrder(entry);
      if (entry !== null && order !== null) recoveriesByHash.set(entry.hash, { entry, order });
    }

    // A recovery that has itself been replaced replaces no other, so the latest recovery is examined first.
    const latestFirst = [...recoveriesByHash.values()].toSorted((a, b) => compareRecoveries(b, a));
    const kept: Recovery[] = [];
    for (const recovery of latestFirst) {
      if (kept.some((later) => replaces(later, recovery))) this.#replacedHashes.add(recovery.entry.hash);
      else kept.push(recovery);
    }
    this.#recoveries = kept.map(({ entry }) => entry);

    const latestTakeover = this.#recoveries.find(isTakeoverEntry);
    if (latestTakeover === undefined) return;

    const readLinks = () =>
      parseLinks(signer, site, readLines()).filter(({ hash }) => !this.#replacedHashes.has(hash));
    // Two entries at a later position mean that the site has signed two chains, which an audit must notice.
    const droppedVotes = findDroppedVotes(readLinks).filter(
      ({ sequence }) => sequence < latestTakeover.sequence,
    );
    for (const { hash } of droppedVotes) this.#replacedHashes.add(hash);
  }

  /** The number of distinct entries that `isAbandoned` has recognised so far. */
  get abandonedCount(): number {
    return this.#abandonedHashes.size;
  }

  /**
   * Returns whether a recovery has replaced this entry or one of its predecessors. The filter remembers abandoned
   * entries in order to recognise their successors, so pass the entries of each branch in their order.
   */
  isAbandoned(entry: Entry): boolean {
    const isAbandoned =
      this.#replacedHashes.has(entry.hash) ||
      this.#abandonedHashes.has(entry.previous) ||
      this.#recoveries.some((recovery) => contradicts(recovery, entry));
    if (!isAbandoned) return false;

    this.#abandonedHashes.add(entry.hash);
    return true;
  }
}

/**
 * Yields the archived entries that continue a chain from the given position without a gap. Directories that do not
 * exist are skipped.
 *
 * @throws If a file is damaged.
 */
export function* readArchivedContinuation(
  signer: LedgerSigner,
  directories: readonly string[],
  position: ChainPosition,
): Generator<Entry> {
  // A file that begins before `minFirstSequence` cannot be long enough to contain the first wanted entry.
  const { site } = position;
  const maxEntriesPerFile = Math.ceil(signer.genesis.checkpoint_every / MIN_ENTRY_WEIGHT);
  const minFirstSequence = position.sequence - maxEntriesPerFile;
  const readLines = () => readArchivedLines(directories.filter(existsSync), site, minFirstSequence);
  const branchFilter = new BranchFilter(signer, site, readLines);

  let nextSequence = position.sequence;
  let previousHash = position.previous;
  for (const line of readLines()) {
    const entry = signer.verifyEntry(tryParseJson(line), site);
    if (entry === null || branchFilter.isAbandoned(entry)) continue;

    const followsPreviousEntry = previousHash === null || entry.previous === previousHash;
    if (entry.sequence !== nextSequence || !followsPreviousEntry) continue;

    yield entry;
    nextSequence += 1;
    previousHash = entry.hash;
  }
}

/**
 * Finds the votes that a takeover has archived and later dropped. An interrupted takeover may have kept an entry that
 * only one witness had accepted, whereas its repetition has continued the entry that the lost site decided instead.
 * Such a vote has a rival with the same predecessor, and no successor.
 *
 * @param readLinks Returns the stored entries, without the replaced recoveries.
 */
function findDroppedVotes(readLinks: () => Iterable<ChainLink>): readonly ChainLink[] {
  // A chain can be too long for the memory, so the first pass keeps only the entries that no later line continues.
  const candidatesByHash = new Map<string, ChainLink>();
  for (const link of readLinks()) {
    candidatesByHash.delete(link.previous);
    candidatesByHash.set(link.hash, link);
  }

  const candidatesByPrevious = Map.groupBy(candidatesByHash.values(), ({ previous }) => previous);
  const contestedHashes = new Set<string>();
  for (const link of readLinks()) {
    if (candidatesByHash.has(link.previous) && link.isGenuine()) candidatesByHash.delete(link.previous);

    const rivals = candidatesByPrevious.get(link.previous)?.filter(({ hash }) => hash !== link.hash) ?? [];
    if (rivals.length === 0 || !link.isGenuine()) continue;
    for (const { hash } of rivals) contestedHashes.add(hash);
  }
  return [...candidatesByHash.values()].filter(({ hash }) => contestedHashes.has(hash));
}

/** Yields the position of each line's entry. Verifying a signature is slow, so that is left to the caller. */
function* parseLinks(signer: LedgerSigner, site: string, lines: Iterable<string>): Generator<ChainLink> {
  for (const line of lines) {
    const sealed = SealedEntry.safeParse(tryParseJson(line)).data;
    const header = EntryHeader.safeParse(tryParseJson(sealed?.header ?? '')).data;
    if (sealed === undefined || header === undefined) continue;

    const isGenuine = (): boolean => signer.verifyEntry(sealed, site) !== null;
    yield { ...header, hash: computeEntryHash(sealed.header), isGenuine };
  }
}

/** Returns whether the entry stands in the place of a recovery, or of the entry that the recovery follows. */
function contradicts(recovery: Entry, entry: Entry): boolean {
  // A recovery gives the site a new key, so an abandoned entry has an older key. Two entries at one position with the
  // new key mean that the site has signed two chains. Both are kept, so that an audit notices this.
  if (entry.key === recovery.key) return false;

  // A takeover may keep an entry that only one witness had accepted, whereas the lost site went on with another.
  const isRivalOfLastKeptEntry = entry.sequence === recovery.sequence - 1 && entry.hash !== recovery.previous;
  return isRivalOfLastKeptEntry || entry.previous === recovery.previous;
}

/** Returns whether the first recovery is later than the second, and continues a chain that lacks the second. */
function replaces(later: Recovery, earlier: Recovery): boolean {
  const isSameRecovery =
    later.entry.key === earlier.entry.key && later.entry.previous === earlier.entry.previous;
  if (isSameRecovery || compareRecoveries(later, earlier) <= 0) return false;

  // Epochs only grow along a chain, so a chain that ends in a lower epoch cannot contain the earlier recovery.
  const maxContinuedEpoch = later.order.after_epoch ?? getRecoveryEpoch(later.order) - 1;
  return maxContinuedEpoch < getRecoveryEpoch(earlier.order);
}

/** Orders recoveries from earliest to latest. A repeated takeover can make two recoveries into the same epoch. */
function compareRecoveries(a: Recovery, b: Recovery): number {
  const epochDifference = getRecoveryEpoch(a.order) - getRecoveryEpoch(b.order);
  return epochDifference === 0 ? a.entry.time - b.entry.time : epochDifference;
}

/** Returns the entry's `recover` order, if the entry's site, position and signing key match that order. */
function findAuthorisedRecoveryOrder(entry: Entry): RecoveryOrder | null {
  const order = findRecoveryOrder(entry);
  const isMatch =
    order?.site === entry.site && order.after === entry.previous && order.public_key === entry.key;
  return isMatch ? order : null;
}
