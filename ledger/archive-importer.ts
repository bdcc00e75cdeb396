/**
 * Copies entries from a site's archive directory back into the lattice, the replicated key-value store. Each site of
 * the ledger has one chain of entries in that store.
 *
 * When a site is lost, its archive may contain committed entries that no surviving node has received. The process that
 * takes over the site publishes those entries again, so that they are not lost in the recovery. A starting process also
 * fills gaps from the archive. A lost site that returns can cause those, because it has removed entries from its nodes.
 */
import { existsSync, readdirSync } from 'node:fs';
import type { Logger } from 'winston';
import { LatticeError } from '../client/index.ts';
import { readArchivedContinuation, type ChainPosition } from './branches.ts';
import { ENTRIES_PER_PAGE, type ChainStore } from './chain-store.ts';
import { MIN_WITNESSES, type Entry } from './core/schema.ts';
import { getQuorumSize, type SiteState } from './core/state.ts';
import type { LedgerSigner } from './signer.ts';
import type { NodeClients } from './node-clients.ts';

export interface ArchiveImporterDependencies {
  readonly signer: LedgerSigner;
  readonly nodes: NodeClients;
  readonly chainStore: ChainStore;
  readonly logger: Logger;
}

export class ArchiveImporter {
  readonly #dependencies: ArchiveImporterDependencies;
  readonly #archiveDirectories: readonly string[];
  #lastLoggedError = '';
  /** Identifies the start position and the files of the last complete import, so that this import is not repeated. */
  #lastImportKey = '';

  constructor(dependencies: ArchiveImporterDependencies, archiveDirectories: readonly string[]) {
    this.#dependencies = dependencies;
    this.#archiveDirectories = archiveDirectories;
  }

  /** Returns why a recovery after the last entry of this state could lose archived entries, or null if it is safe. */
  findRecoveryProblem(state: SiteState): string | null {
    const { signer } = this.#dependencies;
    try {
      const [nextEntry] = readArchivedContinuation(signer, this.#archiveDirectories, getNextPosition(state));
      if (nextEntry === undefined) return null;
      return (
        `the archive has entries after entry ${state.head.sequence}, which the recovery would discard. ` +
        'Wait until GET /sites shows the last archived entry, and then retry'
      );
    } catch (error) {
      return (
        `the archive may have later entries, but ${String(error)}. ` +
        'Restore that file or move it out of the archive, and then retry'
      );
    }
  }

  /**
   * Publishes the archived entries that the lattice lacks. If the archive is unreadable, the error is logged and not
   * thrown.
   *
   * @param missingSequence The sequence number of a missing entry that keeps this process from reading further, or null
   *   if no such entry is known.
   * @throws LatticeError if the nodes fail.
   */
  async publishMissingEntries(state: SiteState, missingSequence: number | null): Promise<void> {
    // Until this process has read what the nodes have, it cannot tell which entries the lattice lacks.
    const hasReadEverything = await this.#hasReadAllThatNodesHave(state, missingSequence);
    if (!hasReadEverything) return;

    // If the missing entry lies further ahead, the import starts there. The hash of its predecessor is then unknown.
    const nextPosition = getNextPosition(state);
    const isGapFurtherAhead = missingSequence !== null && missingSequence > nextPosition.sequence;
    const startPosition = isGapFurtherAhead
      ? { ...nextPosition, sequence: missingSequence, previous: null }
      : nextPosition;

    try {
      const fileNames = this.#archiveDirectories.map((path) => (existsSync(path) ? readdirSync(path) : []));
      const importKey = JSON.stringify([startPosition, fileNames]);
      if (importKey === this.#lastImportKey) return;

      await this.#publishFrom(startPosition, this.#getMinNodeCount(state));
      this.#lastImportKey = importKey;
    } catch (error) {
      if (error instanceof LatticeError) throw error;
      this.#logIfNew(String(error));
    }
  }

  /**
   * Returns whether this process has read as much of the chain as it can. That is the case if no node has newer data,
   * or if a missing entry keeps it from reading further.
   *
   * A quorum of the site's nodes (its `witnesses`) must respond. A single node may be empty, and the whole archive
   * would then seem to be missing from the lattice.
   */
  async #hasReadAllThatNodesHave(state: SiteState, missingSequence: number | null): Promise<boolean> {
    const { nodes, chainStore } = this.#dependencies;
    const results = await Promise.allSettled(
      nodes.clients.map((client) => chainStore.hasNewerData(client, state)),
    );
    const responses = results.filter((result) => result.status === 'fulfilled');
    if (responses.length < this.#getMinNodeCount(state)) return false;

    const isBlockedByGap = missingSequence !== null;
    const doesAnyNodeHaveMore = responses.some((response) => response.value);
    return isBlockedByGap || !doesAnyNodeHaveMore;
  }

  /** Returns a quorum of the witnesses, unless a takeover continues the site on fewer nodes than that. */
  #getMinNodeCount({ witnesses }: SiteState): number {
    const nodeCount = Math.max(MIN_WITNESSES, this.#dependencies.nodes.clients.length);
    return Math.min(getQuorumSize(witnesses.length), nodeCount);
  }

  /** @param minCopies The number of nodes that must store each entry. */
  async #publishFrom(position: ChainPosition, minCopies: number): Promise<void> {
    const { signer, chainStore, logger } = this.#dependencies;
    let page: Entry[] = [];
    let count = 0;

    for (const entry of readArchivedContinuation(signer, this.#archiveDirectories, position)) {
      count += 1;
      page.push(entry);
      if (page.length >= ENTRIES_PER_PAGE) {
        await chainStore.publishArchived(page, minCopies);
        page = [];
      }
    }
    await chainStore.publishArchived(page, minCopies);

    if (count > 0) logger.info('archived entries were published again', { from: position.sequence, count });
  }

  #logIfNew(errorText: string): void {
    if (errorText === this.#lastLoggedError) return;

    this.#lastLoggedError = errorText;
    this.#dependencies.logger.error('the archive cannot be read', { error: errorText });
  }
}

/** Returns the position that follows the chain's last entry, its head. */
function getNextPosition({ site, head }: SiteState): ChainPosition {
  return { site, sequence: head.sequence + 1, previous: head.hash };
}
