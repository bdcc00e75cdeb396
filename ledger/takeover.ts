/**
 * Takes over a site of the ledger that is lost for good (docs/adr/0097-site-takeover.md). ./takeover-plan.ts has
 * checked the preconditions. The steps are:
 *
 * 1. Create the directory and the key of the *successor*, the process that continues the site.
 * 2. Fence the lost site off. Its surviving witnesses (the nodes that vote on its payments) stop voting for it, and the
 *    other sites stop exchanging money with it.
 * 3. Collect the newest entries of its chain from the nodes, from the witnesses' votes and from the archives.
 * 4. Continue the chain with the order `recover`, which names the new key and the new witnesses.
 * 5. Archive the inherited entries, and store a checkpoint, which overrides any checkpoint that the lost site may still
 * write.
 *
 * Each step first looks at what is already done, so the command may be interrupted and repeated at any point.
 */
import type { KeyObject } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { LatticeError } from '../client/index.ts';
import { ChainStore, getCheckpointEpoch, hasNewerCheckpoint } from './chain-store.ts';
import type { Entry } from './core/schema.ts';
import { findFence, getQuorumSize, hasAllExchangesOfPeer, type SiteState } from './core/state.ts';
import { NodeClients, toWitnessFields } from './node-clients.ts';
import { Service } from './service.ts';
import type { OtherSite, TakeoverDependencies, TakeoverOptions, TakeoverPlan } from './takeover-plan.ts';

type NeededTakeover = Extract<TakeoverPlan, { type: 'needed' }>;

interface Dependencies extends TakeoverDependencies {
  readonly operatorKey: KeyObject;
  /** Receives a sentence for each step. */
  readonly reportProgress: (message: string) => void;
}

interface Options extends TakeoverOptions {
  /** The token of the ledger's API, for the successor's directory. */
  readonly token: string;
  /** The content of the file `genesis.json`, for the successor's directory. */
  readonly genesisJson: string;
}

/** A step fails if the chain has not advanced for this long. A long chain may take any time while it advances. */
const STALL_TIMEOUT_MS = 20_000;
const RETRY_DELAY_MS = 50;
const REPEAT_ADVICE = 'The takeover is not complete. Repeat the command to continue it.';
/** The order `recover` is signed anew after this time, because more entries of the lost site may have arrived. */
const RECOVERY_ATTEMPT_MS = 2_000;

export class Takeover {
  /** The successor. It is running once `run` has resolved. */
  readonly service: Service;
  readonly #dependencies: Dependencies;
  readonly #options: Options;
  readonly #nodes: NodeClients;
  readonly #chainStore: ChainStore;

  constructor(dependencies: Dependencies, options: Options) {
    const { signer, siteDirectory: directory, logger } = dependencies;
    const { site, survivingArchives } = options;
    this.#dependencies = dependencies;
    this.#options = options;
    this.#nodes = new NodeClients(options.nodes);
    this.#chainStore = new ChainStore(signer, this.#nodes, site);
    this.service = new Service(
      { signer, nodes: this.#nodes, directory, logger },
      { site, archiveDirectory: directory.archivePath, survivingArchives },
    );
  }

  /**
   * Resolves when the successor can decide payments.
   *
   * @throws If a step fails. Repeating the command continues at that step.
   */
  async run(plan: TakeoverPlan): Promise<void> {
    const { siteDirectory } = this.#dependencies;
    // Until the checkpoint is stored, a repetition of the command may have to replace the recovery entry. No payment
    // and no exchange may build on that entry before then.
    this.service.setOnHold(true);

    if (plan.type === 'needed') {
      const successorKey = siteDirectory.prepareSuccessor(this.#options);
      await this.#closeRegisters(plan);
      for (const otherSite of plan.otherSites) await this.#fenceAtSite(otherSite, plan, successorKey);

      void this.service.run();
      await this.#repeatUntilDone(() => this.#tryToRecover(plan, successorKey));
    } else {
      void this.service.run();
    }

    await this.#repeatUntilDone(() => this.#tryToStoreCheckpoint());
    siteDirectory.markUsedBySite();
    this.service.setOnHold(false);
  }

  async #closeRegisters({ state, newWitnesses }: NeededTakeover): Promise<void> {
    const survivors = state.witnesses.filter((witness) =>
      newWitnesses.some(({ peerId }) => peerId === witness),
    );
    await Promise.all(survivors.map((witness) => this.#chainStore.closeRegister(state.epoch, witness)));

    const remainingCount = state.witnesses.length - survivors.length;
    const canStillPay = remainingCount >= getQuorumSize(state.witnesses.length);
    const warning = canStillPay
      ? ' If the others are running, it can still pay until it reaches another node.'
      : '';
    this.#dependencies.reportProgress(
      `Fenced ${state.site} off at ${survivors.length} of its ${state.witnesses.length} witnesses.${warning}`,
    );
  }

  async #fenceAtSite(
    { client, report }: OtherSite,
    { state: lostState, lostEpoch }: NeededTakeover,
    successorKey: string,
  ): Promise<void> {
    const { signer, operatorKey, reportProgress } = this.#dependencies;
    const existingFence = findFence(report, lostState);
    const isFenced = existingFence?.successor_key === successorKey && existingFence.lost_epoch === lostEpoch;

    if (!isFenced) {
      // The site refuses this number if it has carried out another order since its report, such as a rival's fence.
      const address = { site: report.name, number: report.orders + 1 };
      const fence = { lost_site: lostState.site, lost_epoch: lostEpoch, successor_key: successorKey };
      const isDone = await client.sendOrder(
        signer.signOrder({ type: 'fence', ...address, ...fence }, operatorKey),
      );
      if (!isDone)
        throw new Error(
          `${client.url} did not confirm that ${lostState.site} is fenced off. ${REPEAT_ADVICE}`,
        );
    }
    reportProgress(`${report.name} exchanges no more money with the lost ${lostState.site}.`);
  }

  /** Returns null if the site is recovered, and otherwise what is still missing. */
  async #tryToRecover(plan: NeededTakeover, successorKey: string): Promise<string | null> {
    const { service } = this;
    const isRecovered = (): boolean => service.site.book?.state.key === successorKey;
    if (isRecovered()) return null;

    await service.readAllChains();
    const state = service.site.book?.state;
    if (state === undefined) return `the nodes lack the order that has added the site ${this.#options.site}`;
    if (isRecovered()) return null;
    if (state.epoch > plan.lostEpoch)
      throw new Error(
        `Somebody else has recovered ${state.site} in the meantime, with the key ${state.key}.`,
      );
    checkAddedSitesAreFenced(plan, state);

    const chosenRival = await this.#chooseAmongRivalEntries(state, plan.lostEpoch + 1, successorKey);
    if (chosenRival !== null) {
      service.applyEntry(chosenRival);
      return `entries of ${state.site} are still arriving`;
    }

    await service.importArchives();
    const obstacle = (await this.#findMissingEntries(plan, state)) ?? this.#findMissingExchanges(plan, state);
    if (obstacle !== null) return obstacle;

    const { signer, operatorKey } = this.#dependencies;
    const orderFields = {
      type: 'recover',
      site: state.site,
      number: state.orders + 1,
      public_key: successorKey,
      ...toWitnessFields(plan.newWitnesses),
      after: state.head.hash,
      after_epoch: state.epoch,
      epoch: plan.lostEpoch + 1,
    };
    const order = signer.signOrder(orderFields, operatorKey);
    await service.submit({ type: 'order', order }, RECOVERY_ATTEMPT_MS, isRecovered);
    return isRecovered()
      ? null
      : 'a majority of --nodes has not confirmed the recovery. Check them and their clocks';
  }

  /**
   * An earlier attempt may have copied an entry from a witness's vote, in whose place the lost site has decided another
   * entry. If the lost site's nodes have returned since, both entries continue the chain.
   *
   * @returns The entry to keep, or null if there is no such pair.
   */
  async #chooseAmongRivalEntries(
    state: SiteState,
    newEpoch: number,
    successorKey: string,
  ): Promise<Entry | null> {
    if (!this.service.site.chainProblems.has(state.site)) return null;

    const pairs = await Promise.all(
      this.#nodes.clients.map((client) => this.#chainStore.findRivalEntries(client, state)),
    );
    const rivals = pairs.find((pair) => pair !== null);
    if (rivals === undefined) return null;

    // Payers have receipts only for the published entry. But if a new witness has already voted for a recovery after
    // the copied entry, Paxos requires the completion of that recovery.
    const { copied, published } = rivals;
    const proposedRecovery = await this.#chainStore.findUnpublishedEntry({
      epoch: newEpoch,
      head: copied,
      key: successorKey,
    });
    return proposedRecovery === null ? published : copied;
  }

  /** Returns why the chain must not continue after this state yet, or null if no source has a later entry. */
  async #findMissingEntries(plan: NeededTakeover, state: SiteState): Promise<string | null> {
    const { site, head } = state;
    const chainProblem = this.service.site.chainProblems.get(site);
    if (chainProblem !== undefined) return chainProblem;

    const archiveProblem = this.service.findRecoveryProblem();
    if (archiveProblem !== null) return archiveProblem;

    const pages = await Promise.all(
      this.#nodes.clients.map((client) => this.#chainStore.readPage(client, site, head.sequence + 1)),
    );
    const hasLaterCheckpoint = pages.some((page) => hasNewerCheckpoint(state, page));
    if (hasLaterCheckpoint && !this.#options.ignoredPreconditions.includes('later-checkpoint'))
      return (
        `the nodes know of a later checkpoint of ${site}, but lack entries before it. ` +
        'Add a newer copy as --archives. ' +
        `To give up everything after entry ${head.sequence}, add \`--ignore later-checkpoint\``
      );

    const hasNextEntry = pages.some(({ entries }) =>
      entries.some((entry) => entry.previous === head.hash && entry.key === state.key),
    );
    if (hasNextEntry) return `entries of ${site} are still arriving`;

    const unpublishedEntry = await this.#chainStore.findUnpublishedEntry(state);
    if (unpublishedEntry === null) return null;

    // The other sites use only published entries. If one of those is missing, it may be a rival of the vote, whose
    // exchanges have the same numbers but other amounts. A vote that another site has read as an entry has no rival.
    const wasPublished = plan.otherSites.some(({ report }) =>
      report.headHashes.includes(unpublishedEntry.hash),
    );
    const missingExchanges = wasPublished ? null : this.#findMissingExchanges(plan, state);
    if (missingExchanges !== null) return missingExchanges;

    await this.#chainStore.publishArchived([unpublishedEntry], getQuorumSize(this.#nodes.clients.length));
    return `entry ${unpublishedEntry.sequence} was found in a witness's vote, but cannot be read back`;
  }

  /**
   * Checks that the other sites have used no entry after this state. A site that has carried out the fence uses no
   * further entry, so the result stays true.
   */
  #findMissingExchanges({ otherSites, lostEpoch }: NeededTakeover, state: SiteState): string | null {
    for (const { report } of otherSites) {
      const otherState = this.service.site.books.get(report.name)?.state;
      if (otherState === undefined || findFence(otherState, { ...state, epoch: lostEpoch }) === undefined)
        return `the latest entries of ${report.name} have not reached --nodes. Check that all nodes are connected`;

      if (!hasAllExchangesOfPeer(state, otherState))
        return (
          `${report.name} has exchanged money with entries of ${state.site} that --nodes and --archives lack. ` +
          `Start the other nodes of ${report.name}, which have those entries`
        );
    }
    return null;
  }

  /** Returns null if the nodes have a checkpoint of the new epoch and the successor is serving. */
  async #tryToStoreCheckpoint(): Promise<string | null> {
    const { service } = this;
    const { status } = service;
    const state = service.site.book?.state;
    if (status.status !== 'serving') return `the new process is ${status.status}. ${status.reason}`;
    if (state === undefined) return 'the new process is starting';

    await service.storeCheckpoint();
    const page = await this.#nodes.sendToAnyNode((client) =>
      this.#chainStore.readPage(client, state.site, state.head.sequence + 1),
    );
    return getCheckpointEpoch(page) >= state.epoch ? null : 'the nodes have not stored the first checkpoint';
  }

  /**
   * Repeats an attempt until it returns null.
   *
   * @throws With the attempt's last result, if the site's chain does not advance for a long time.
   */
  async #repeatUntilDone(attempt: () => Promise<string | null>): Promise<void> {
    let lastSequence = -1;
    let advancedAt = 0;

    while (true) {
      const obstacle = await attempt().catch(toObstacle);
      if (obstacle === null) return;

      const sequence = this.service.site.book?.state.head.sequence ?? 0;
      if (sequence !== lastSequence) advancedAt = performance.now();
      lastSequence = sequence;

      if (performance.now() - advancedAt > STALL_TIMEOUT_MS)
        throw new Error(
          `The takeover cannot continue after entry ${sequence}: ${obstacle.replace(/\.$/, '')}.\n${REPEAT_ADVICE}`,
        );
      await sleep(RETRY_DELAY_MS);
    }
  }
}

/** @throws If entries that have arrived since the plan was made add a site, which may have drawn money too. */
function checkAddedSitesAreFenced({ otherSites }: NeededTakeover, state: SiteState): void {
  const addedNames = state.added.map(({ order }) => order.name);
  const unfencedName = addedNames.find((name) => !otherSites.some(({ report }) => report.name === name));
  if (unfencedName === undefined) return;

  throw new Error(
    `${state.site} has added the site ${unfencedName}. Add a process of it to --other-sites.\n${REPEAT_ADVICE}`,
  );
}

/** A failure of the nodes may pass, so it is retried like any other obstacle. */
function toObstacle(error: unknown): string {
  if (error instanceof LatticeError) return error.message;
  throw error;
}
