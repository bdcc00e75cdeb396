/**
 * A recovery continues a chain after the entry that the operator names. If the lost site had gone further, the chain
 * has two branches, and an archive may hold both. This file tells the abandoned branch from the one that counts.
 */
import { existsSync } from 'node:fs';
import { archivedLines } from './archive.ts';
import type { Entry } from './core/schema.ts';
import { jsonIn, type Keys } from './keys.ts';

/** Where a chain is to be continued. */
export interface ChainPosition {
  readonly site: string;
  /** The sequence of the first entry that is wanted. */
  readonly sequence: number;
  /** The hash of the entry before, or null if that is unknown. */
  readonly previous: string | null;
}

/** A recovery order, as it appears in the JSON line of an entry. */
const RECOVERY_TEXT = String.raw`\"type\":\"recover\"`;
/** An entry counts as more than this many operations towards a checkpoint, which bounds the length of a segment. */
const ENTRY_WEIGHT_MIN = 20;

/** Recognises the entries that a recovery has abandoned. Only an order with the operator's signature does that. */
export class BranchFilter {
  /** The recoveries, by the hash of the entry that each follows. */
  readonly #recoveries = new Map<string, Entry>();
  readonly #abandonedHashes = new Set<string>();

  /** @param lines All stored entries of the site. The filter searches them for recoveries. */
  constructor(keys: Keys, site: string, lines: Iterable<string>) {
    for (const line of lines) {
      const entry = line.includes(RECOVERY_TEXT) ? keys.openEntry(jsonIn(line), site) : null;
      if (entry === null || !isOrderedRecovery(entry)) continue;

      // A recovered site can be lost again before anybody has seen its recovery. The later recovery then counts.
      const rival = this.#recoveries.get(entry.previous);
      if (rival === undefined || rival.time < entry.time) this.#recoveries.set(entry.previous, entry);
    }
  }

  /** The number of different abandoned entries that `isAbandoned` has been given. */
  get abandonedCount(): number {
    return this.#abandonedHashes.size;
  }

  /** The entries of each branch must be passed in their order. */
  isAbandoned(entry: Entry): boolean {
    const recovery = this.#recoveries.get(entry.previous);
    // A second entry under the recovery's own key is not abandoned. It proves that the site has signed two chains.
    const isReplaced = recovery !== undefined && recovery.key !== entry.key;
    if (!isReplaced && !this.#abandonedHashes.has(entry.previous)) return false;

    this.#abandonedHashes.add(entry.hash);
    return true;
  }
}

/**
 * Yields the entries of an archive that continue a chain without a gap. A directory that does not exist has none.
 *
 * @throws if a file is damaged
 */
export function* readArchivedContinuation(
  keys: Keys,
  directory: string,
  position: ChainPosition,
): Generator<Entry> {
  if (!existsSync(directory)) return;
  const segmentLengthMax = Math.ceil(keys.genesis.checkpoint_every / ENTRY_WEIGHT_MIN);
  const readLines = () => archivedLines([directory], position.site, position.sequence - segmentLengthMax);
  const branches = new BranchFilter(keys, position.site, readLines());

  let { sequence, previous } = position;
  for (const line of readLines()) {
    const entry = keys.openEntry(jsonIn(line), position.site);
    if (entry === null || branches.isAbandoned(entry)) continue;
    if (entry.sequence !== sequence || (previous !== null && entry.previous !== previous)) continue;

    yield entry;
    sequence += 1;
    previous = entry.hash;
  }
}

/** Whether the entry is a recovery at the place, and with the key, that the operator has signed. */
function isOrderedRecovery(entry: Entry): boolean {
  const [operation] = entry.operations;
  if (operation?.type !== 'order' || operation.order.type !== 'recover') return false;
  const { site, after, public_key: key } = operation.order;
  return site === entry.site && after === entry.previous && key === entry.key;
}
