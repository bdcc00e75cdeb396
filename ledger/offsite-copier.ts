/**
 * Gets the entries of our chain to nodes outside our site, so that they survive its destruction. ./core/offsite.ts
 * decides from the results when an outcome may be reported. There are two routes:
 *
 * - A *shared witness* is a witness of our site that is outside it. The process reads there which entries have arrived,
 *   and writes the others itself.
 * - Without a shared witness that responds, the process writes each entry again at its own nodes, and demands more
 *   copies than the nodes inside the site can provide.
 */
import { LatticeError, type LatticeClient } from '../client/index.ts';
import { ENTRIES_PER_PAGE, type ChainStore } from './chain-store.ts';
import type { Book, RetainedEntry } from './core/book.ts';
import { listOutsideNodes, OffsiteTracker, type Placement } from './core/offsite.ts';
import { FINAL_BALLOT, type RegisterCall, type RegisterReading } from './core/proposer.ts';
import { formatRegisterName, parseRegisterWitness, type Site } from './core/site.ts';
import { getOldestRetainedSequence, type SiteState } from './core/state.ts';
import type { NodeClients } from './node-clients.ts';
import type { SignedStatement } from './signer.ts';
import { MAX_CONCURRENT_WRITES } from './slots.ts';

/** A signed checkpoint, with the entries that a process needs in order to load it. */
export interface CompleteCheckpoint {
  readonly state: SiteState;
  readonly statement: SignedStatement;
  readonly entries: readonly RetainedEntry[];
}

interface Dependencies {
  readonly site: Site;
  readonly nodes: NodeClients;
  readonly chainStore: ChainStore;
  /** Returns whether the process may write its chain to the nodes. */
  readonly isActive: () => boolean;
  readonly getLatestCheckpoint: () => CompleteCheckpoint | null;
  readonly readAllChainsAt: (client: LatticeClient) => Promise<void>;
  /** Is called whenever the placement of an entry may have changed. */
  readonly onChange: () => void;
  /** Returns null for an error of the lattice, and throws any other error. */
  readonly handleError: (error: unknown) => null;
}

/** A way to store data outside the site. The methods throw LatticeError if they cannot confirm that. */
interface Route {
  readonly pageSize: number;
  copyEntries(entries: readonly RetainedEntry[]): Promise<void>;
  copyCheckpoint(checkpoint: CompleteCheckpoint): Promise<void>;
}

/** The route through the own nodes is used too once the shared witnesses have caused this delay. */
const HEDGE_TICKS = 2;
/** While no shared witness responds, an idle process checks its nodes' contacts this often. */
const CONTACT_CHECK_TICKS = 4;
/** With more entries than this to copy, the process first looks up whether another process has copied them. */
const MAX_UNCHECKED_BACKLOG = 4;

export class OffsiteCopier {
  readonly #dependencies: Dependencies;
  /** A recovery may abandon entries, so each epoch has its own tracker. */
  readonly #trackersByEpoch = new Map<number, OffsiteTracker>();
  /** The names of the tasks in progress. Each task runs only once at a time. */
  readonly #runningTasks = new Set<string>();
  /** The witnesses whose last request has failed. */
  readonly #failingWitnesses = new Set<string>();
  /** The entry that each register held at its last reading, by the register's name. */
  readonly #acceptedEntries = new Map<string, RetainedEntry | undefined>();
  /** Whether this process has copied entries since it last stored the progress. */
  #hasUnsavedProgress = false;
  #tickCount = 0;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether new receipts say that their payments are on this site only, although there are nodes outside. */
  get isCutOff(): boolean {
    return this.#tracker.isCutOff;
  }

  /** Returns the placement of a final entry of our chain, and starts to copy the entry if that is needed. */
  requestPlacement(entry: Pick<RetainedEntry, 'sequence' | 'hash'>): Placement {
    if (this.#listOutsideNodes().length === 0) return 'site-only';

    const isNewRequest = entry.sequence > this.#tracker.wantedSequence;
    this.#tracker.want(entry.sequence);
    // A publication usually brings the entry to the nodes outside, and `copyUpTo` follows it.
    if (isNewRequest && !this.#dependencies.site.isPublishing) this.#startCopying();

    // mutation point: ledger-offsite
    return this.#tracker.getPlacement(entry);
  }

  /** Starts to copy the entries up to this number. */
  copyUpTo(sequence: number): void {
    if (this.#listOutsideNodes().length === 0) return;

    this.#tracker.want(sequence);
    this.#startCopying();
  }

  tick(): void {
    if (!this.#dependencies.isActive() || this.#listOutsideNodes().length === 0) return;

    const tracker = this.#tracker;
    // An entry that has only just been chosen is still being published.
    if (tracker.delayTicks > 0) this.#startCopying();
    tracker.tick();

    this.#tickCount += 1;
    const isIdleCheckDue = this.#tickCount % CONTACT_CHECK_TICKS === 0 && !this.#hasWorkingSharedWitness();
    if (isIdleCheckDue || tracker.delayTicks >= HEDGE_TICKS)
      this.#startTask('contact', () => this.#countCopiesForOutside());
    if (tracker.isBehind) this.#dependencies.onChange();
  }

  /**
   * Performs a call of the proposer, and notes what it shows about the shared witnesses.
   *
   * A receipt may rest on nothing but the vote of a shared witness. The entry is therefore stored at that witness
   * before a later vote replaces it.
   */
  async accessRegister(call: RegisterCall): Promise<RegisterReading> {
    const { chainStore, nodes, site, onChange } = this.#dependencies;
    const witness = parseRegisterWitness(call.acceptor);
    const outsideNodes = this.#listOutsideNodes();
    const isShared = outsideNodes.includes(witness);

    const reading = await this.#trackFailure(witness, async () => {
      const replacedEntry = isShared ? this.#findReplacedEntry(call) : undefined;
      if (replacedEntry !== undefined)
        await chainStore.publishAtNode(await nodes.resolveClient(witness), [replacedEntry]);
      return chainStore.accessRegister(call);
    });

    const { accepted } = reading.register;
    this.#acceptedEntries.set(call.acceptor, accepted?.entry);
    if (isShared) this.#tracker.recordSharedWitnessResponse();
    if (reading.isVote && accepted !== null && site.book !== undefined)
      this.#tracker.recordVote(witness, accepted, site.book.state, outsideNodes);
    if (isShared && this.#tracker.isBehind) onChange();
    return reading;
  }

  /**
   * Stores a new checkpoint outside, before the site removes what the checkpoint replaces. A site that is cut off must
   * remove old data too, so a failure is ignored. The checkpoint is then copied together with the later entries.
   */
  async copyCheckpoint(checkpoint: CompleteCheckpoint): Promise<void> {
    if (this.#listOutsideNodes().length === 0 || this.isCutOff) return;

    const witness = this.#listSharedWitnesses().find((candidate) => !this.#failingWitnesses.has(candidate));
    const route = witness === undefined ? this.#createOwnNodesRoute() : this.#createDirectRoute(witness);
    await route.copyCheckpoint(checkpoint).catch(this.#dependencies.handleError);
  }

  /**
   * Stores how far this process has copied the chain, or else loads how far other processes have. A process that
   * replaces another then has to check only the newest entries.
   *
   * @throws LatticeError if the nodes fail.
   */
  async shareProgress(): Promise<void> {
    const { site, chainStore } = this.#dependencies;
    const { book } = site;
    if (book === undefined || this.#listOutsideNodes().length === 0) return;
    if (!this.#hasUnsavedProgress) return this.#loadProgress(book, this.#tracker);

    this.#hasUnsavedProgress = false;
    const entry = book.findEntry(this.#tracker.copiedSequence);
    if (entry !== undefined) await chainStore.writeOffsiteMark(book.state.epoch, entry);
  }

  get #tracker(): OffsiteTracker {
    const epoch = this.#dependencies.site.book?.state.epoch ?? 0;
    const tracker = this.#trackersByEpoch.get(epoch) ?? new OffsiteTracker();
    this.#trackersByEpoch.set(epoch, tracker);
    return tracker;
  }

  #listOutsideNodes(): readonly string[] {
    const { book, books } = this.#dependencies.site;
    if (book === undefined) return [];

    const otherStates = [...books.values()].filter((other) => other !== book).map(({ state }) => state);
    return listOutsideNodes(book.genesis, book.state, otherStates);
  }

  #listSharedWitnesses(): readonly string[] {
    const witnesses = this.#dependencies.site.book?.state.witnesses ?? [];
    return this.#listOutsideNodes().filter((node) => witnesses.includes(node));
  }

  #hasWorkingSharedWitness(): boolean {
    return this.#listSharedWitnesses().some((witness) => !this.#failingWitnesses.has(witness));
  }

  /** Finds the final entry that this call would remove from a register, unless that entry has been copied. */
  #findReplacedEntry({ acceptor, write }: RegisterCall): RetainedEntry | undefined {
    const oldEntry = this.#acceptedEntries.get(acceptor);
    const newSequence = write?.register.accepted?.entry.sequence ?? 0;
    if (oldEntry === undefined || newSequence <= oldEntry.sequence) return undefined;
    if (oldEntry.sequence <= this.#tracker.copiedSequence) return undefined;

    const finalEntry = this.#dependencies.site.book?.findEntry(oldEntry.sequence);
    return finalEntry?.hash === oldEntry.hash ? finalEntry : undefined;
  }

  #startCopying(): void {
    const tracker = this.#tracker;
    if (!tracker.isBehind || !this.#dependencies.isActive()) return;

    for (const witness of this.#listSharedWitnesses())
      this.#startTask(witness, () => this.#copyWantedEntries(this.#createDirectRoute(witness)));

    const areOwnNodesNeeded = (): boolean => {
      const isWitnessSlow = tracker.delayTicks >= HEDGE_TICKS && tracker.isSharedWitnessSilent;
      return !tracker.isRejoining && (isWitnessSlow || !this.#hasWorkingSharedWitness());
    };
    if (areOwnNodesNeeded())
      this.#startTask('own nodes', () =>
        this.#copyWantedEntries(this.#createOwnNodesRoute(), areOwnNodesNeeded),
      );
  }

  /** A task that fails is started again by a later tick. */
  #startTask(name: string, task: () => Promise<unknown>): void {
    if (this.#runningTasks.has(name)) return;

    this.#runningTasks.add(name);
    void task()
      .catch(this.#dependencies.handleError)
      .finally(() => this.#runningTasks.delete(name));
  }

  async #copyWantedEntries(route: Route, isRouteNeeded = () => true): Promise<void> {
    const { site, isActive, onChange } = this.#dependencies;
    const tracker = this.#tracker;
    const mayContinue = (): boolean => tracker === this.#tracker && isActive();
    if (site.book !== undefined && tracker.wantedSequence > tracker.copiedSequence + MAX_UNCHECKED_BACKLOG)
      await this.#loadProgress(site.book, tracker);

    while (site.book !== undefined && tracker.isBehind && mayContinue() && isRouteNeeded()) {
      const copiedSequence = await this.#copyNextPart(route, site.book, tracker);
      // The copy may have revealed a takeover, which has abandoned these entries.
      if (copiedSequence === null || !mayContinue()) return;

      tracker.recordCopy(copiedSequence);
      this.#hasUnsavedProgress = true;
      onChange();
    }
  }

  /** Returns the number up to which the chain is now outside, or null if a checkpoint has to be signed first. */
  async #copyNextPart(route: Route, book: Book, { copiedSequence }: OffsiteTracker): Promise<number | null> {
    // The site removes whatever its newest checkpoint replaces, and those removals reach the nodes outside too.
    const checkpoint = this.#dependencies.getLatestCheckpoint();
    if (checkpoint?.state.epoch === book.state.epoch && checkpoint.state.head.sequence > copiedSequence) {
      const entries = checkpoint.entries.filter(({ sequence }) => sequence > copiedSequence);
      while (entries.length > 0) await route.copyEntries(entries.splice(0, route.pageSize));
      await route.copyCheckpoint(checkpoint);
      return checkpoint.state.head.sequence;
    }

    const nextIndex = copiedSequence + 1 - getOldestRetainedSequence(book.state);
    if (book.entries[nextIndex] === undefined) return null;

    const page = book.entries.slice(nextIndex, nextIndex + route.pageSize);
    await route.copyEntries(page);
    return copiedSequence + page.length;
  }

  async #loadProgress(book: Book, tracker: OffsiteTracker): Promise<void> {
    const marks = await this.#dependencies.chainStore.readOffsiteMarks(book.state.epoch);
    for (const { sequence, hash } of marks) {
      if (book.findEntry(sequence)?.hash === hash) tracker.recordCopy(sequence);
    }
    this.#dependencies.onChange();
  }

  #createDirectRoute(witness: string): Route {
    const { chainStore, nodes } = this.#dependencies;
    const send = (request: (client: LatticeClient) => Promise<void>): Promise<void> =>
      this.#trackFailure(witness, async () => {
        await request(await nodes.resolveClient(witness));
        this.#tracker.recordSharedWitnessResponse();
      });

    return {
      pageSize: ENTRIES_PER_PAGE,
      copyCheckpoint: ({ state, statement }) =>
        send((client) => chainStore.storeCheckpointAtNode(client, state, statement)),
      copyEntries: (entries) =>
        send(async (client) => {
          await chainStore.publishAtNode(client, entries);
          if (!this.#tracker.hasOutsideVote(entries.at(-1)?.hash ?? ''))
            await this.#checkForTakeover(witness, client);
        }),
    };
  }

  /**
   * Entries that arrive after a takeover are abandoned, although a node outside has them. A takeover closes the
   * registers before it collects the entries, so it finds whatever a witness has while its register is still open.
   *
   * @throws LatticeError if the witness's register is closed.
   */
  async #checkForTakeover(witness: string, client: LatticeClient): Promise<void> {
    const { chainStore, site, readAllChainsAt } = this.#dependencies;
    const acceptor = formatRegisterName(site.book?.state.epoch ?? 0, witness);
    const { register } = await chainStore.accessRegister({ type: 'call', acceptor, write: null });
    if (register.promised === FINAL_BALLOT)
      throw new LatticeError(`A takeover has closed the register of the witness ${witness}.`, 0);

    // A takeover onto other nodes leaves this register open, and shows only in the chains.
    const tracker = this.#tracker;
    if (!tracker.isRejoining) return;
    await readAllChainsAt(client);
    tracker.recordRejoin();
  }

  #createOwnNodesRoute(): Route {
    const { chainStore } = this.#dependencies;
    const requireCopyCount = async (): Promise<number> => {
      const copyCount = await this.#countCopiesForOutside();
      if (copyCount === null)
        throw new LatticeError('No node outside the site is in contact with its nodes.', 0);
      return copyCount;
    };

    return {
      pageSize: MAX_CONCURRENT_WRITES,
      copyCheckpoint: async ({ state, statement }) =>
        chainStore.spreadCheckpoint(state, statement, await requireCopyCount()),
      copyEntries: async (entries) => {
        const copyCount = await requireCopyCount();
        await Promise.all(entries.map((entry) => chainStore.publish(entry, copyCount)));
      },
    };
  }

  /**
   * Returns the number of copies of which at least one must be outside, or null if our nodes reach no node outside.
   * A node that is no witness may be anywhere, so it counts as inside.
   */
  async #countCopiesForOutside(): Promise<number | null> {
    const { nodes, site, onChange } = this.#dependencies;
    const outsideNodes = this.#listOutsideNodes();
    const { liveIds, respondingIds, uncertainIds } = await nodes.fetchContacts();

    const reachesOutside = respondingIds.some((node) => outsideNodes.includes(node));
    this.#tracker.recordNodeContact(reachesOutside);
    onChange();
    if (!reachesOutside) return null;

    const possibleHolders = new Set([...liveIds, ...uncertainIds, ...(site.book?.state.witnesses ?? [])]);
    return possibleHolders.difference(new Set(outsideNodes)).size + 1;
  }

  async #trackFailure<T>(witness: string, request: () => Promise<T>): Promise<T> {
    try {
      const result = await request();
      this.#failingWitnesses.delete(witness);
      return result;
    } catch (error) {
      this.#failingWitnesses.add(witness);
      throw error;
    }
  }
}
