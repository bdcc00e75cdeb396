/**
 * Runs one process of a ledger site. The site's logic (./core/site.ts) is a pure state machine, which takes inputs and
 * returns effects. This file feeds it inputs, performs its effects, and notifies the HTTP requests that are waiting for
 * an outcome.
 *
 * This file uses these terms:
 * - The *lattice* is the cluster of key-value nodes that stores the ledger.
 * - A *chain* is the hash chain of entries in which one site records its payments. "Our chain" is this site's chain.
 * - A site's *witnesses* are the nodes that vote on its entries. A witness keeps its vote in a key, its *register*.
 * - A *book* is the state that results from a chain, and a *checkpoint* is a signed snapshot of that state.
 * - The *archive* is a directory of files, to which the entries before a checkpoint are moved.
 */
import { EventEmitter } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import type { Logger } from 'winston';
import { LatticeError, type LatticeClient } from '../client/index.ts';
import { ArchiveImporter } from './archive-importer.ts';
import { writeArchiveFile } from './archive.ts';
import { Archiver } from './archiver.ts';
import { ChainStore, isNextEntryMissing, ENTRIES_PER_PAGE } from './chain-store.ts';
import type { RetainedEntry, DecisionLocation } from './core/book.ts';
import type { Placement } from './core/offsite.ts';
import { isTakeoverEntry, type Entry } from './core/schema.ts';
import { Site, TICK_INTERVAL_MS, type SiteEffect, type SiteInput, type SiteStatus } from './core/site.ts';
import { getQuorumSize, type SiteState } from './core/state.ts';
import type { ConfigDirectory } from './config-directory.ts';
import type { LedgerSigner, Receipt, SignedStatement, StatementKind } from './signer.ts';
import { getInclusionPath, buildMerkleTree, type MerkleTree } from './merkle.ts';
import { isNodeFull, type NodeClients } from './node-clients.ts';
import { OffsiteCopier, type CompleteCheckpoint } from './offsite-copier.ts';

export interface ServiceDependencies {
  readonly signer: LedgerSigner;
  readonly nodes: NodeClients;
  readonly directory: ConfigDirectory;
  readonly logger: Logger;
}

export interface ServiceOptions {
  readonly site: string;
  /** The path of the archive directory. */
  readonly archiveDirectory: string;
  /** Copies of the archive of a lost site. They are only read, and only to prepare a recovery. */
  readonly survivingArchives?: readonly string[];
  /** Whether the process only looks at the chains. It then also follows a takeover that has no checkpoint yet. */
  readonly isObserver?: boolean;
}

interface ServiceEvents {
  /** Our own chain has advanced, either by this entry or, with null, by a jump to a checkpoint. */
  advanced: [entry: Entry | null];
  /** Our chain has advanced, or one of its entries may have a new placement. */
  changed: [];
  /** A value that was missing or overwritten in the lattice has been written again. */
  repaired: [];
}

/** The progress of reading one site's chain. */
interface ChainReads {
  /** The start time of the pending read on each node. */
  readonly pendingSinceByClient: Map<LatticeClient, number>;
  /** Counts the reads, so that they rotate through the nodes. */
  rotationCount: number;
}

interface ArchivedCheckpoint extends CompleteCheckpoint {
  /** This is true until this process has stored the checkpoint in the lattice. */
  isNew: boolean;
}

/** The data that all receipts for the transfers of one entry share. */
interface SharedReceiptData {
  readonly statement: SignedStatement;
  readonly tree: MerkleTree;
}

type CheckpointEffect = Extract<SiteEffect, { type: 'checkpoint' }>;

/** If the read of a chain takes longer than this, the chain may be read from another node too. */
const SLOW_READ_MS = 400;
const MAINTENANCE_INTERVAL_MS = 3_000;
const ARCHIVE_IMPORT_INTERVAL_MS = 1_000;
/**
 * The status mentions a full node for this long after the node has refused a write. A refused write is retried within
 * this time, so the notice stays for as long as the node is full.
 */
const FULL_NODE_NOTICE_MS = 10_000;

/** A process needs no local state in order to start, so it may be killed at any moment. */
export class Service {
  readonly site: Site;
  readonly signer: LedgerSigner;
  /** Every waiting request adds a listener, so the number of listeners is unlimited. */
  readonly events = new EventEmitter<ServiceEvents>().setMaxListeners(0);
  readonly #dependencies: ServiceDependencies;
  readonly #isObserver: boolean;
  readonly #chainStore: ChainStore;
  readonly #archiveImporter: ArchiveImporter;
  readonly #archiver: Archiver;
  readonly #offsiteCopier: OffsiteCopier;
  readonly #chainReadsBySite = new Map<string, ChainReads>();
  /** The sites whose books are being restored from a checkpoint. */
  readonly #restoringSites = new Set<string>();
  /** A small cache is enough, because payers mostly request receipts for the latest entries. */
  readonly #receiptDataCache = new LRUCache<string, SharedReceiptData>({ max: 32 });
  /** The end of a chain of promises that archives the checkpoints one at a time, in their order. */
  #archiveQueue: Promise<unknown> = Promise.resolve();
  /**
   * The latest checkpoint whose entries the archiver has stored. If the archive could not be written, they are in the
   * archiver's backlog in the lattice.
   */
  #latestCheckpoint: ArchivedCheckpoint | null = null;
  /** The sequence number of the entry at which the next scrub begins. A scrub compares our chain with the lattice. */
  #nextScrubSequence = 0;
  /** An entry of our chain that has been found missing in the lattice since the chain last advanced, or null. */
  #missingSequence: number | null = null;
  /** The message of the last error from the lattice since the status was last logged. */
  #lastLatticeError: string | null = null;
  /** When a node last refused a write because it was full, and the node's error message. */
  #fullNodeRefusal = { refusedAt: -Infinity, message: '' };
  #lastLoggedStatus = '';
  #isOnHold = false;

  constructor(dependencies: ServiceDependencies, options: ServiceOptions) {
    const { signer, nodes, directory, logger } = dependencies;
    this.#dependencies = dependencies;
    this.#isObserver = options.isObserver ?? false;
    this.signer = signer;
    this.#chainStore = new ChainStore(signer, nodes, options.site);
    this.#archiveImporter = new ArchiveImporter({ signer, nodes, chainStore: this.#chainStore, logger }, [
      options.archiveDirectory,
      ...(options.survivingArchives ?? []),
    ]);
    this.#archiver = new Archiver(
      {
        writeFile: (file) => writeArchiveFile(options.archiveDirectory, file),
        backlog: this.#chainStore.backlog,
        logger,
      },
      { site: options.site },
    );
    this.site = new Site(
      {
        genesis: signer.genesis,
        genesisHash: signer.genesisHash,
        hasKey: (publicKey) => directory.findPrivateKey(publicKey) !== undefined,
        signEntry: (body) => signer.sealEntry(body, this.#requirePrivateKey(body.key)),
        random: Math.random,
      },
      options.site,
    );
    this.#offsiteCopier = new OffsiteCopier({
      site: this.site,
      nodes,
      chainStore: this.#chainStore,
      isActive: () => this.#mayWriteChain && !this.#isOnHold,
      getLatestCheckpoint: () => this.#latestCheckpoint,
      readAllChainsAt: (client) => this.#readAllChainsAt(client),
      onChange: () => this.events.emit('changed'),
      handleError: this.#handleLatticeError,
    });
  }

  get status(): SiteStatus {
    const now = performance.now();
    const status = this.site.getStatus(now);
    if (status.status === 'serving' || !this.#wasNodeRecentlyFull(now)) return status;

    return {
      ...status,
      reason: `${status.reason} A node has run out of space: ${this.#fullNodeRefusal.message}`,
    };
  }

  /** Describes what is wrong with the archive, or is null if the archive works. Payments continue in both cases. */
  get archiveAlarm(): string | null {
    return this.#archiver.alarm;
  }

  /** Whether the process gets its entries to no node outside the site, and says so in new receipts. */
  get isCutOff(): boolean {
    return this.#offsiteCopier.isCutOff;
  }

  /**
   * Runs the periodic tasks, and never resolves. Failures of the lattice and of the archive are retried. Any other
   * error ends the process.
   */
  async run(): Promise<void> {
    await Promise.all([
      repeatForever(TICK_INTERVAL_MS, () => this.#tick()),
      repeatForever(MAINTENANCE_INTERVAL_MS, () => this.#maintainChain().catch(this.#handleLatticeError)),
      repeatForever(MAINTENANCE_INTERVAL_MS, () =>
        this.#catchUpWithBacklog().catch(this.#handleLatticeError),
      ),
      repeatForever(MAINTENANCE_INTERVAL_MS, () =>
        this.#offsiteCopier.shareProgress().catch(this.#handleLatticeError),
      ),
      repeatForever(ARCHIVE_IMPORT_INTERVAL_MS, () =>
        this.#importArchivesIfStuck().catch(this.#handleLatticeError),
      ),
    ]);
  }

  /**
   * Reads the chains of all sites from every node, as far as they go. This does not require `run`.
   *
   * @throws LatticeError if a node fails.
   */
  async readAllChains(): Promise<void> {
    // The iteration also visits the sites that are added while it runs.
    for (const site of this.site.books.keys()) {
      for (const client of this.#dependencies.nodes.clients) await this.#readToEnd(client, site);
    }
  }

  /**
   * Reads the chains of all sites, without waiting for slow nodes.
   *
   * @returns True as soon as a majority of the witnesses has been read to the end, or false if too many fail.
   */
  catchUp(witnesses: readonly string[]): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    let readCount = 0;
    const readWitness = async (witness: string): Promise<void> => {
      await this.#readAllChainsAt(await this.#dependencies.nodes.resolveClient(witness));
      readCount += 1;
      if (readCount >= getQuorumSize(witnesses.length)) resolve(true);
    };

    const reads = witnesses.map((witness) => readWitness(witness).catch(this.#handleLatticeError));
    Promise.all(reads).then(() => resolve(false), reject);
    return promise;
  }

  /** Continues a chain with this entry, although the nodes also have a rival entry. Only a takeover may decide that. */
  applyEntry(entry: Entry): void {
    this.#step({ type: 'read', site: entry.site, entries: [entry] });
  }

  /**
   * Copies the archived entries that the lattice lacks into the lattice.
   *
   * @throws LatticeError if the nodes fail.
   */
  async importArchives(): Promise<void> {
    const { book } = this.site;
    if (book !== undefined)
      await this.#archiveImporter.publishMissingEntries(book.state, this.#missingSequence);
  }

  /**
   * Makes sure that the lattice has this process's latest checkpoint, which allows older entries to be removed.
   *
   * @returns False if another process has stored a newer checkpoint, and may have removed entries that this process
   * has.
   * @throws LatticeError if the nodes fail.
   */
  async storeCheckpoint(): Promise<boolean> {
    const checkpoint = this.#latestCheckpoint;
    if (checkpoint === null) return true;

    const { state, statement, entries, isNew } = checkpoint;
    const lastEntry = entries.at(-1);
    // No process could load the checkpoint while its last entry is only in the witnesses' registers.
    const isRetained = lastEntry !== undefined && this.site.book?.entries.includes(lastEntry) === true;
    if (isNew && isRetained) await this.#chainStore.publish(lastEntry, getQuorumSize(state.witnesses.length));

    const result = await this.#chainStore.ensureCheckpointStored(state, statement, isNew, () =>
      this.#offsiteCopier.copyCheckpoint(checkpoint),
    );
    if (result === 'behind') return false;

    checkpoint.isNew = false;
    if (result === 'repaired') this.#reportRepair('checkpoint', state.head.sequence);
    return true;
  }

  /** While the process is on hold, it decides no payment and exchanges no money. */
  setOnHold(isOnHold: boolean): void {
    this.#isOnHold = isOnHold;
    this.#step({ type: 'hold', isOnHold });
  }

  /** Passes transfers or an operator's order to the site, and then waits as `waitUntil` does. */
  submit(
    input: Extract<SiteInput, { type: 'submit' | 'order' }>,
    timeoutMs: number,
    isDone: () => boolean,
  ): Promise<void> {
    this.#step(input);
    return this.waitUntil(isDone, timeoutMs);
  }

  /** Resolves when `isDone` returns true, or after the timeout. `isDone` is called at each event `changed`. */
  waitUntil(isDone: () => boolean, timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        clearTimeout(timer);
        this.events.off('changed', finishIfDone);
        resolve();
      };
      const finishIfDone = (): void => {
        if (isDone()) finish();
      };

      const timer = setTimeout(finish, timeoutMs);
      this.events.on('changed', finishIfDone);
      finishIfDone();
    });
  }

  /** Returns where a final entry of our chain is known to be. The process then makes sure that it gets off-site. */
  requestPlacement(entry: RetainedEntry): Placement {
    return this.#offsiteCopier.requestPlacement(entry);
  }

  /** Returns whether this process has the private key that belongs to the public key. */
  hasKey(publicKey: string): boolean {
    return this.#dependencies.directory.findPrivateKey(publicKey) !== undefined;
  }

  /**
   * The operator can order the recovery of a lost site. The chain then continues after the last entry that this process
   * knows. Returns why that could lose archived entries, or null if it is safe.
   */
  findRecoveryProblem(): string | null {
    const { book } = this.site;
    return book === undefined ? null : this.#archiveImporter.findRecoveryProblem(book.state);
  }

  /** Counts the witnesses that this process cannot find at any of its node URLs. */
  async countUnreachableWitnesses(witnessIds: readonly string[]): Promise<number> {
    const lookups = await Promise.allSettled(
      witnessIds.map((peerId) => this.#dependencies.nodes.resolveClient(peerId)),
    );
    return lookups.filter(({ status }) => status === 'rejected').length;
  }

  /**
   * Creates the receipt for the transfer at this position of an entry. All receipts of an entry share one signature.
   */
  createReceipt({ entry, index }: DecisionLocation, state: SiteState, isSiteOnly: boolean): Receipt {
    const { header, operations } = entry.sealed;
    const kind = isSiteOnly ? 'site-only-receipt' : 'receipt';
    const cacheKey = `${kind} ${entry.hash}`;
    const sharedData = this.#receiptDataCache.get(cacheKey) ?? {
      statement: this.signStatement(kind, header, state),
      tree: buildMerkleTree(operations),
    };
    this.#receiptDataCache.set(cacheKey, sharedData);

    return {
      ...sharedData.statement,
      operation: operations[index] ?? '',
      index,
      path: getInclusionPath(sharedData.tree, index),
      ...(isSiteOnly ? { site_only: true } : {}),
    };
  }

  /** Signs a payload with the key that the site has in this state. */
  signStatement(kind: StatementKind, payload: string, state: SiteState): SignedStatement {
    const signature = this.signer.sign(kind, payload, this.#requirePrivateKey(state.key));

    // If an operator's order has assigned the key, the statement includes that order, so that anybody can verify it.
    const { authority } = state;
    return authority === null ? { payload, signature } : { payload, signature, authority };
  }

  /** Passes one input to the state machine, and starts the resulting effects without waiting for them. */
  #step(input: SiteInput): void {
    const effects = this.site.step(input, performance.now(), Date.now());
    for (const effect of effects) void this.#performEffect(effect);
  }

  async #performEffect(effect: SiteEffect): Promise<void> {
    switch (effect.type) {
      case 'call': {
        // Reads or writes a witness's register, which `effect.acceptor` names. `reading` is null if the access fails.
        const reading = await this.#offsiteCopier.accessRegister(effect).catch(this.#handleLatticeError);
        this.#step({ type: 'answered', acceptor: effect.acceptor, reading });
        return;
      }
      case 'read-clock': {
        const report = await this.#dependencies.nodes
          .readClock(effect.witness)
          .catch(this.#handleLatticeError);
        if (report !== null) this.#step({ type: 'clock', witness: effect.witness, report });
        return;
      }
      case 'publish':
        await this.#retryUntilSuccess(TICK_INTERVAL_MS, () =>
          this.#chainStore.publish(effect.entry, effect.copies),
        );
        this.#step({ type: 'published', sequence: effect.entry.sequence });
        this.#offsiteCopier.copyUpTo(effect.entry.sequence);
        return;
      case 'read':
        return this.#readChain(effect.site);
      case 'advanced':
        this.#missingSequence = null;
        this.events.emit('advanced', effect.entry);
        this.events.emit('changed');
        return;
      case 'checkpoint':
        this.#archiveQueue = this.#archiveQueue.then(() => this.#archiveCheckpoint(effect));
        await this.#archiveQueue;
        return;
    }
  }

  get #mayWriteChain(): boolean {
    return this.site.hasStarted && !['fenced', 'forked'].includes(this.status.status);
  }

  #tick(): void {
    this.#step({ type: 'tick' });
    this.#offsiteCopier.tick();
    this.#logStatusIfChanged();
  }

  /**
   * Reads the next entries of a site's chain, and passes them to the state machine. Successive reads go to different
   * nodes, so a node that is behind or frozen only slows the process down.
   */
  async #readChain(site: string): Promise<void> {
    const reads = this.#chainReadsBySite.get(site) ?? { pendingSinceByClient: new Map(), rotationCount: 0 };
    this.#chainReadsBySite.set(site, reads);
    if (this.#restoringSites.has(site)) return;

    const client = this.#selectClientForRead(reads);
    if (client === undefined) return;

    reads.pendingSinceByClient.set(client, performance.now());
    const mayHaveMoreEntries = await this.#readPage(client, site).catch(this.#handleLatticeError);
    reads.pendingSinceByClient.delete(client);

    if (mayHaveMoreEntries) await this.#readChain(site);
  }

  async #readAllChainsAt(client: LatticeClient): Promise<void> {
    for (const site of this.site.books.keys()) await this.#readToEnd(client, site);
  }

  async #readToEnd(client: LatticeClient, site: string): Promise<void> {
    let mayHaveMoreEntries = true;
    while (mayHaveMoreEntries) mayHaveMoreEntries = await this.#readPage(client, site);
  }

  /** Reads one page of a site's chain from one node. Returns whether that node may have further entries. */
  async #readPage(client: LatticeClient, site: string): Promise<boolean> {
    const getState = (): SiteState | undefined => this.site.books.get(site)?.state;
    const getHeadSequence = (): number => getState()?.head.sequence ?? 0;
    const isAlreadyApplied = (sequence: number): boolean => sequence <= getHeadSequence();
    const headSequenceBefore = getHeadSequence();
    const keyBefore = getState()?.key;

    const page = await this.#chainStore.readPage(client, site, headSequenceBefore + 1, {
      shouldSkip: isAlreadyApplied,
      siteKey: keyBefore,
    });

    // Until a takeover has stored its checkpoint, a repetition may replace its recovery, and a vote that it has kept.
    // The recovery lifts the other sites' fences, so those sites learn of it only from that checkpoint.
    const awaitsCheckpoint = site !== this.site.name && !this.#isObserver;
    const entries = awaitsCheckpoint ? page.entries.filter((entry) => !isTakeoverEntry(entry)) : page.entries;
    this.#step({ type: 'read', site, entries });

    // Missing entries may have been moved to the archive, in which case a checkpoint replaces them.
    const state = getState();
    if (state !== undefined && isNextEntryMissing(state, page))
      await this.#restoreFromCheckpoint(client, site);

    const hasLoadedCheckpoint = getState() !== state;
    const hasNewKey = getState()?.key !== keyBefore;
    const wasPageFull = getHeadSequence() >= headSequenceBefore + ENTRIES_PER_PAGE;
    return hasLoadedCheckpoint || hasNewKey || wasPageFull;
  }

  /**
   * Returns the next node without a pending read. Returns undefined if there is none, or if a read has only just begun.
   */
  #selectClientForRead(reads: ChainReads): LatticeClient | undefined {
    // Without a pending read, this is -Infinity, so that a read may begin at once.
    const latestStart = Math.max(-Infinity, ...reads.pendingSinceByClient.values());
    if (performance.now() - latestStart < SLOW_READ_MS) return undefined;

    const idleClients = this.#dependencies.nodes.clients.filter(
      (client) => !reads.pendingSinceByClient.has(client),
    );
    reads.rotationCount += 1;
    return idleClients[reads.rotationCount % idleClients.length];
  }

  async #restoreFromCheckpoint(client: LatticeClient, site: string): Promise<void> {
    const knownState = this.site.books.get(site)?.state;
    if (knownState === undefined || this.#restoringSites.has(site)) return;

    this.#restoringSites.add(site);
    const bookOrMissingSequence = await this.#chainStore
      .restoreFromCheckpoint(client, knownState)
      .finally(() => this.#restoringSites.delete(site));

    // A number is the sequence number of an entry that the restore needs and that the lattice lacks.
    if (typeof bookOrMissingSequence !== 'number') {
      this.#step({ type: 'checkpoint', book: bookOrMissingSequence });
    } else if (site === this.site.name) {
      this.#missingSequence = bookOrMissingSequence;
      this.#step({ type: 'gap', sequence: bookOrMissingSequence });
    }
  }

  /**
   * Copies missing entries from the archive into the lattice, if this process cannot finish starting. Either an entry
   * is missing, or too few witnesses can vote, and the operator may be about to recover the site.
   */
  async #importArchivesIfStuck(): Promise<void> {
    const { book, hasStarted, isFenced, proposer } = this.site;
    // The archive of a fenced process may hold entries that a takeover has abandoned.
    if (book === undefined || hasStarted || isFenced) return;

    const hasQuorum = proposer.voterCount >= getQuorumSize(book.state.witnesses.length);
    if (!hasQuorum || this.#missingSequence !== null) await this.importArchives();
  }

  async #catchUpWithBacklog(): Promise<void> {
    // The backlog belongs to the processes that have taken over from a fenced process.
    if (!this.site.isFenced) await this.#archiver.catchUp();
  }

  /** Archives the entries up to a checkpoint, and then signs the checkpoint. `#maintainChain` stores it later. */
  async #archiveCheckpoint({ snapshot, segments }: CheckpointEffect): Promise<void> {
    if (this.site.isFenced) return;

    const { state } = snapshot;
    const minCopies = getQuorumSize(state.witnesses.length);
    await this.#retryUntilSuccess(MAINTENANCE_INTERVAL_MS, () => this.#archiver.store(segments, minCopies));
    if (!this.hasKey(state.key)) return;

    const statement = this.signStatement('checkpoint', JSON.stringify(snapshot), state);
    this.#latestCheckpoint = { state, statement, entries: segments.flat(), isNew: true };
  }

  /**
   * Stores the latest checkpoint. Then compares the next page of our chain with the lattice ("scrubbing"), and writes
   * lost entries again.
   */
  async #maintainChain(): Promise<void> {
    const { book } = this.site;
    if (book === undefined || !this.#mayWriteChain) return;

    const isCheckpointCurrent = await this.storeCheckpoint();
    if (!isCheckpointCurrent) return;

    const page = this.#takeNextScrubPage(book.entries);
    if (page.length === 0) return;

    // An entry is contested if the lattice has a different entry in its place. The chain has then forked.
    const { lost: lostEntries, contested: contestedEntries } = await this.#chainStore.scrub(page, book.state);
    const [firstContestedEntry] = contestedEntries;
    if (firstContestedEntry !== undefined) {
      this.#step({ type: 'forked', sequence: firstContestedEntry.sequence });
      return;
    }

    // A new checkpoint may have made some of the entries obsolete during the comparison.
    const entriesToRepair = lostEntries.filter((entry) => this.site.book?.entries.includes(entry));
    for (const entry of entriesToRepair) {
      await this.#chainStore.publish(entry, getQuorumSize(book.state.witnesses.length));
      this.#reportRepair('entry', entry.sequence);
    }
  }

  /**
   * Returns the next page of entries to compare. After the last page, the comparison starts again with the first page.
   */
  #takeNextScrubPage(entries: readonly RetainedEntry[]): readonly RetainedEntry[] {
    const page = entries
      .filter(({ sequence }) => sequence >= this.#nextScrubSequence)
      .slice(0, ENTRIES_PER_PAGE);
    const isLastPage = page.length < ENTRIES_PER_PAGE;
    const lastSequence = page.at(-1)?.sequence ?? 0;
    this.#nextScrubSequence = isLastPage ? 0 : lastSequence + 1;
    return page;
  }

  #reportRepair(kindOfValue: string, sequence: number): void {
    const { logger } = this.#dependencies;
    logger.warn('a missing or overwritten value was written again', { what: kindOfValue, sequence });
    this.events.emit('repaired');
  }

  #requirePrivateKey(publicKey: string) {
    const privateKey = this.#dependencies.directory.findPrivateKey(publicKey);
    if (privateKey === undefined)
      throw new Error(`No key file in --dir has the private key for the public key ${publicKey}.`);
    return privateKey;
  }

  /** Repeats an operation for as long as it fails with an error of the lattice. */
  async #retryUntilSuccess(retryDelayMs: number, operation: () => Promise<void>): Promise<void> {
    while (true) {
      const result = await operation().catch(this.#handleLatticeError);
      const hasFailed = result === null;
      if (!hasFailed) return;

      await sleep(retryDelayMs);
    }
  }

  /** A handler for `catch` that notes an error of the lattice and returns null. It rethrows all other errors. */
  readonly #handleLatticeError = (error: unknown): null => {
    if (!(error instanceof LatticeError)) throw error;

    this.#lastLatticeError = error.message;
    if (isNodeFull(error)) this.#noteFullNode(error.message);
    return null;
  };

  /**
   * Records that a node has refused a write for lack of space. The node's message includes changing numbers. Only the
   * first message is kept, because every retry would otherwise change the status and cause a log line.
   */
  #noteFullNode(message: string): void {
    const now = performance.now();
    const firstMessage = this.#wasNodeRecentlyFull(now) ? this.#fullNodeRefusal.message : message;
    this.#fullNodeRefusal = { refusedAt: now, message: firstMessage };
  }

  #wasNodeRecentlyFull(now: number): boolean {
    return now - this.#fullNodeRefusal.refusedAt <= FULL_NODE_NOTICE_MS;
  }

  #logStatusIfChanged(): void {
    const { site, status } = this;
    const unreachableSites = [...site.books.keys()].filter((name) => !site.isReachable(name));
    const logFields = {
      ...status,
      witnesses: site.proposer.reachableWitnessCount,
      lostRegisters: site.proposer.lostRegisterNames,
      unreachable: unreachableSites,
      isCutOff: this.isCutOff,
      troubles: [...site.chainProblems.values()],
    };

    // The reason for a wrong clock includes a number of seconds that may change constantly, so it is not compared.
    const comparedFields = status.status === 'wrong-clock' ? { ...logFields, reason: '' } : logFields;
    const statusText = JSON.stringify(comparedFields);
    if (statusText === this.#lastLoggedStatus) return;
    this.#lastLoggedStatus = statusText;

    const level = chooseLogLevel(status, site, this.isCutOff);
    this.#dependencies.logger.log(level, 'status changed', {
      ...logFields,
      lastError: this.#lastLatticeError,
    });
    this.#lastLatticeError = null;
  }
}

/** Starts the task at most once in each interval. A run that takes longer than the interval delays the next run. */
async function repeatForever(intervalMs: number, task: () => unknown): Promise<never> {
  while (true) await Promise.all([task(), sleep(intervalMs)]);
}

function chooseLogLevel({ status }: SiteStatus, site: Site, isCutOff: boolean) {
  const hasUnreadableChain = site.chainProblems.size > 0;
  const needsOperator =
    ['incomplete', 'wrong-clock', 'no-key', 'fenced', 'forked'].includes(status) || hasUnreadableChain;
  if (needsOperator) return 'error';

  const hasWitnessLostVotes = site.proposer.lostRegisterNames.length > 0;
  return status === 'paused' || hasWitnessLostVotes || isCutOff ? 'warn' : 'info';
}
