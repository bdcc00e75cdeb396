/**
 * When a site is lost, its archive may have final entries that no surviving node has received. The process that is to
 * continue the site publishes those entries again, so that all sites read them and the recovery keeps them.
 */
import { existsSync, readdirSync } from 'node:fs';
import type { Logger } from 'winston';
import { LatticeError } from '../client/index.ts';
import { readArchivedContinuation, type ChainPosition } from './branches.ts';
import { PAGE, type Chains } from './chains.ts';
import type { Entry } from './core/schema.ts';
import { quorumOf, type State } from './core/state.ts';
import type { Keys } from './keys.ts';
import type { Nodes } from './nodes.ts';

export interface ArchiveImportModules {
  readonly keys: Keys;
  readonly nodes: Nodes;
  readonly chains: Chains;
  readonly logger: Logger;
}

export class ArchiveImport {
  readonly #modules: ArchiveImportModules;
  readonly #directory: string;
  #loggedError = '';
  /** The position and the files of the last complete import. Repeating that import would only cost time. */
  #lastImport = '';

  constructor(modules: ArchiveImportModules, directory: string) {
    this.#modules = modules;
    this.#directory = directory;
  }

  /** @returns why a recovery after the head of this state could lose archived entries, or null if it cannot */
  findRecoveryProblem(state: State): string | null {
    try {
      const [next] = readArchivedContinuation(this.#modules.keys, this.#directory, getNextPosition(state));
      if (next === undefined) return null;
      return `the archive goes on after entry ${state.head.sequence}; wait until GET /sites shows its last entry`;
    } catch (error) {
      return `the archive may have later entries, but ${String(error)}; restore that file or move it away`;
    }
  }

  /**
   * Publishes the archived entries that the lattice lacks.
   *
   * @param gap The entry whose absence keeps the process from reading further, or null if none is known.
   * @throws LatticeError
   */
  async publishMissingEntries(state: State, gap: number | null): Promise<void> {
    if (!(await this.#isAtEndOfLattice(state, gap))) return;

    const next = getNextPosition(state);
    const position = gap === null || gap <= next.sequence ? next : { ...next, sequence: gap, previous: null };
    try {
      const files = existsSync(this.#directory) ? readdirSync(this.#directory) : [];
      const thisImport = JSON.stringify([position, files]);
      if (thisImport === this.#lastImport) return;
      await this.#publishFrom(position, quorumOf(state.witnesses.length));
      this.#lastImport = thisImport;
    } catch (error) {
      if (error instanceof LatticeError) throw error;
      if (String(error) === this.#loggedError) return;
      this.#loggedError = String(error);
      this.#modules.logger.error('the archive cannot be read', { error: this.#loggedError });
    }
  }

  /** One node may be empty or behind. Believing that node would copy the whole archive back into the lattice. */
  async #isAtEndOfLattice(state: State, gap: number | null): Promise<boolean> {
    const { nodes, chains } = this.#modules;
    const results = await Promise.allSettled(nodes.clients.map((client) => chains.hasMore(client, state)));
    const responses = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    if (responses.length < quorumOf(state.witnesses.length)) return false;
    return gap !== null || !responses.includes(true);
  }

  async #publishFrom(position: ChainPosition, copies: number): Promise<void> {
    const { keys, chains, logger } = this.#modules;
    let page: Entry[] = [];
    let count = 0;
    for (const entry of readArchivedContinuation(keys, this.#directory, position)) {
      count += 1;
      if (page.push(entry) < PAGE) continue;
      await chains.publishArchived(page, copies);
      page = [];
    }
    await chains.publishArchived(page, copies);
    if (count > 0) logger.info('archived entries were published again', { from: position.sequence, count });
  }
}

function getNextPosition({ site, head }: State): ChainPosition {
  return { site, sequence: head.sequence + 1, previous: head.hash };
}
