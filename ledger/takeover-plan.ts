/**
 * Checks the preconditions for the takeover of a lost site, and changes nothing. ./takeover.ts carries the plan out.
 *
 * A site's *witnesses* are the nodes that vote on its payments. The *successor* is the process that continues the site.
 * It has a new directory with a new key, and that key identifies the takeover when the command is repeated.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from 'winston';
import { hasArchiveFiles } from './archive.ts';
import { readArchivedContinuation } from './branches.ts';
import { ChainStore } from './chain-store.ts';
import type { ConfigDirectory } from './config-directory.ts';
import { listOutsideNodes } from './core/offsite.ts';
import { MAX_WITNESSES, MIN_WITNESSES, type Fence } from './core/schema.ts';
import { findFence, getQuorumSize, type SiteState } from './core/state.ts';
import { fetchContacts, fetchIdentity, NodeClients } from './node-clients.ts';
import type { NodeIdentity, NodeClientsOptions } from './node-clients.ts';
import { Service } from './service.ts';
import type { LedgerSigner } from './signer.ts';
import type { SiteClient, SiteReport } from './site-client.ts';

export interface TakeoverDependencies {
  readonly signer: LedgerSigner;
  /** The successor's directory, which need not exist yet. */
  readonly siteDirectory: ConfigDirectory;
  /** Processes of the other sites. There may be several for one site. */
  readonly siteClients: readonly SiteClient[];
  readonly logger: Logger;
}

/**
 * The findings that the operator may overrule:
 *
 * - `running-witnesses`: Most of the site's witnesses are in contact with the other nodes.
 * - `missing-nodes`: A node outside the site is out of reach, and may have the only copy of its last payments.
 * - `other-takeover`: A takeover with another key has begun.
 * - `later-checkpoint`: The nodes know of later entries, but no source has all of them.
 */
export const IGNORABLE_PRECONDITIONS = [
  'running-witnesses',
  'missing-nodes',
  'other-takeover',
  'later-checkpoint',
] as const;

export interface TakeoverOptions {
  /** The name of the lost site. */
  readonly site: string;
  /** The nodes that become the site's witnesses. */
  readonly nodes: Required<NodeClientsOptions>;
  /** Directories with what is left of the lost site's archive. */
  readonly survivingArchives: readonly string[];
  readonly ignoredPreconditions: readonly (typeof IGNORABLE_PRECONDITIONS)[number][];
}

export type TakeoverPlan =
  /** An earlier run of the command has recovered the site with the successor's key. */
  | { readonly type: 'recovered' }
  | {
      readonly type: 'needed';
      /** The lost site, as far as the nodes have its chain. */
      readonly state: SiteState;
      /** The number of the newest entry that the nodes or the archives have. */
      readonly newestSequence: number;
      /** The last epoch to fence off. It covers the epoch that an abandoned takeover may have begun. */
      readonly lostEpoch: number;
      readonly newWitnesses: readonly NodeIdentity[];
      /** One serving process of each other site. */
      readonly otherSites: readonly OtherSite[];
    };

export interface OtherSite {
  readonly client: SiteClient;
  readonly report: SiteReport;
}

/** No site has this name. A process with it follows the chains of all sites, and never votes or writes. */
const OBSERVER_NAME = '-';
/** Right after a failure, the nodes have not noticed it yet, and the other sites may be paused for a moment. */
const PRECONDITION_PATIENCE_MS = 5_000;
const PRECONDITION_RETRY_DELAY_MS = 250;

/** @throws If a precondition does not hold. The message says what to do. */
export async function planTakeover(
  dependencies: TakeoverDependencies,
  options: TakeoverOptions,
): Promise<TakeoverPlan> {
  const { signer, siteDirectory } = dependencies;
  const { urls, token, fetch } = options.nodes;

  const lookups = await Promise.allSettled(urls.map((url) => fetchIdentity(url, token, fetch)));
  const nodeErrors = lookups.flatMap((lookup) =>
    lookup.status === 'rejected' ? [lookup.reason as Error] : [],
  );
  const respondingUrls = urls.filter((_url, index) => lookups[index]?.status === 'fulfilled');
  if (respondingUrls.length === 0) throw nodeErrors[0];

  const nodes = new NodeClients({ urls: respondingUrls, token, fetch });
  const states = await readSiteStates(dependencies, nodes);
  const state = states.find(({ site }) => site === options.site);
  if (state === undefined) {
    const siteNames = states.map(({ site }) => site).join(', ');
    throw new Error(`The ledger has no site named ${options.site}. Its sites are ${siteNames}.`);
  }

  const successorKey = siteDirectory.findSuccessorKey();
  const fences = states.flatMap((otherState) => findFence(otherState, state) ?? []);
  const hasCurrentKey = successorKey !== null && siteDirectory.findPrivateKey(state.key) !== undefined;
  if (hasCurrentKey && fences.length === 0) return { type: 'recovered' };
  checkSuccessorDirectory(siteDirectory, state, hasCurrentKey);

  if (nodeErrors[0] !== undefined) throw nodeErrors[0];
  const newWitnesses = lookups.flatMap((lookup) => (lookup.status === 'fulfilled' ? [lookup.value] : []));
  checkNewWitnesses(newWitnesses);

  const { newestSequence, addedSiteNames } = inspectArchives(signer, options.survivingArchives, state);

  const chainStore = new ChainStore(signer, nodes, state.site);
  await Promise.all(nodes.clients.map((client) => chainStore.checkWriteAccess(client)));

  // Once the site is fenced off, it cannot pay again even if its nodes return. The takeover must then be completed.
  const isFenced = fences.length > 0 || (await chainStore.hasClosedRegister(state));
  const mayBeRunning = isFenced || options.ignoredPreconditions.includes('running-witnesses');
  if (!mayBeRunning) await retryBriefly(() => checkWitnessesAreLost(state, options));

  if (!isFenced && !options.ignoredPreconditions.includes('missing-nodes')) {
    const otherStates = states.filter((otherState) => otherState !== state);
    const outsideNodes = listOutsideNodes(signer.genesis, state, otherStates);
    await retryBriefly(() => checkOutsideNodesAreLive(outsideNodes, options));
  }

  const knownSiteNames = states.map(({ site }) => site);
  const otherSiteNames = [...knownSiteNames, ...addedSiteNames].filter((name) => name !== state.site);
  const otherSites = await retryBriefly(() => findOtherSites(dependencies, otherSiteNames));
  const recordedFences = otherSites.flatMap(({ report }) => findFence(report, state) ?? []);
  const lostEpoch = chooseLostEpoch(state, recordedFences, successorKey, options);
  return { type: 'needed', state, newestSequence, lostEpoch, newWitnesses, otherSites };
}

/**
 * Another takeover may have recovered the site on nodes that are out of reach now. Its epoch must then be fenced off
 * too, or both successors could spend the site's money.
 *
 * @throws If another takeover has begun, unless the operator has chosen to ignore it.
 */
function chooseLostEpoch(
  state: SiteState,
  fences: readonly Fence[],
  successorKey: string | null,
  { ignoredPreconditions }: TakeoverOptions,
): number {
  const ownFences = fences.filter((fence) => fence.successor_key === successorKey);
  const ownEpoch = Math.max(state.epoch, ...ownFences.map((fence) => fence.lost_epoch));
  const rivalFences = fences.filter((fence) => !ownFences.includes(fence) && fence.lost_epoch >= ownEpoch);

  const [rivalFence] = rivalFences;
  if (rivalFence !== undefined && !ignoredPreconditions.includes('other-takeover'))
    throw new Error(
      `Another takeover of ${state.site} has begun, with the key ${rivalFence.successor_key}. Repeat that ` +
        'command with its --site-dir. If that successor is lost too, add `--ignore other-takeover`. ' +
        'Its payments may then be lost.',
    );
  return Math.max(ownEpoch, ...rivalFences.map((fence) => fence.lost_epoch + 1));
}

/**
 * Reads the archived entries that continue the chain.
 *
 * @returns The number of the last such entry, or else of the chain's head, and the sites that those entries add.
 * @throws If a directory is not an archive of the site, or has a damaged file.
 */
function inspectArchives(
  signer: LedgerSigner,
  archives: readonly string[],
  { site, head }: SiteState,
): { readonly newestSequence: number; readonly addedSiteNames: readonly string[] } {
  const wrongDirectory = archives.find((directory) => !hasArchiveFiles(directory, site));
  if (wrongDirectory !== undefined)
    throw new Error(
      `${wrongDirectory} has no file named ${site}-….jsonl.gz, so it is not an archive of ${site}. ` +
        'Name the directory that contains those files, or leave it out of --archives.',
    );

  let newestSequence = head.sequence;
  const addedSiteNames: string[] = [];
  const position = { site, sequence: head.sequence + 1, previous: head.hash };
  for (const { sequence, operations } of readArchivedContinuation(signer, archives, position)) {
    newestSequence = sequence;
    const [operation] = operations;
    if (operation?.type === 'order' && operation.order.type === 'add-site')
      addedSiteNames.push(operation.order.name);
  }
  return { newestSequence, addedSiteNames };
}

async function readSiteStates(
  { signer, siteDirectory, logger }: TakeoverDependencies,
  nodes: NodeClients,
): Promise<readonly SiteState[]> {
  const observer = new Service(
    { signer, nodes, directory: siteDirectory, logger },
    { site: OBSERVER_NAME, archiveDirectory: siteDirectory.archivePath, isObserver: true },
  );
  await observer.readAllChains();
  return Array.from(observer.site.books.values(), ({ state }) => state);
}

/** The successor must not have a key that the site has had before, because a restored copy of the site has it too. */
function checkSuccessorDirectory(directory: ConfigDirectory, state: SiteState, hasCurrentKey: boolean): void {
  if (!hasCurrentKey && directory.isUnusedBySite()) return;
  throw new Error(
    `${directory.path} has been the directory of a site before, and cannot take over ${state.site}. Set --site-dir ` +
      `to a new directory, and pass ${directory.archivePath} as --archives.`,
  );
}

function checkNewWitnesses(witnesses: readonly NodeIdentity[]): void {
  const distinctCount = new Set(witnesses.map(({ peerId }) => peerId)).size;
  if (distinctCount < witnesses.length)
    throw new Error('Two URLs in --nodes lead to the same node. Name each node once.');

  if (distinctCount < MIN_WITNESSES || distinctCount > MAX_WITNESSES)
    throw new Error(
      `A site needs ${MIN_WITNESSES} to ${MAX_WITNESSES} witnesses, but --nodes names ${distinctCount}.`,
    );
}

/** Guards against naming the wrong site. A site whose witnesses are in contact with the other nodes is not lost. */
async function checkWitnessesAreLost(
  { site, witnesses }: SiteState,
  { nodes }: TakeoverOptions,
): Promise<void> {
  const liveIds = await fetchLiveIds(nodes);
  const liveCount = witnesses.filter((witness) => liveIds.has(witness)).length;
  if (liveCount < getQuorumSize(witnesses.length)) return;

  throw new Error(
    `The site ${site} does not seem to be lost: ${liveCount} of its ${witnesses.length} witness nodes are running. ` +
      'Check --site. If only its processes have failed, start them again. If their key is lost too, add ' +
      '`--ignore running-witnesses`.',
  );
}

/** A receipt without the mark `site_only` promises one copy outside the site, which may be on any of these nodes. */
async function checkOutsideNodesAreLive(
  outsideNodes: readonly string[],
  { site, nodes }: TakeoverOptions,
): Promise<void> {
  const liveIds = await fetchLiveIds(nodes);
  const missingNodes = outsideNodes.filter((node) => !liveIds.has(node));
  if (missingNodes.length === 0) return;

  throw new Error(
    `The last payments of ${site} may be only on witness nodes that are out of reach: ${missingNodes.join(', ')}. ` +
      'Start them, or add `--ignore missing-nodes`, which gives up any such payments.',
  );
}

/** Fetches the peer ids of the nodes, and of all nodes with which they are in contact. */
async function fetchLiveIds({ urls, token, fetch }: TakeoverOptions['nodes']): Promise<ReadonlySet<string>> {
  const contactsPerNode = await Promise.all(urls.map((url) => fetchContacts(url, token, fetch)));
  return new Set(contactsPerNode.flatMap((contacts) => contacts.liveIds));
}

async function findOtherSites(
  { signer, siteClients }: TakeoverDependencies,
  siteNames: readonly string[],
): Promise<readonly OtherSite[]> {
  const reports = await Promise.all(siteClients.map((client) => client.fetchReport()));
  const processes = siteClients.flatMap((client, index) => {
    const report = reports[index];
    return report?.ledger === signer.genesisHash ? [{ client, report }] : [];
  });

  return siteNames.map((name) => {
    const siteProcesses = processes.filter(({ report }) => report.name === name);
    const otherSite = siteProcesses.find(({ report }) => report.status === 'serving') ?? siteProcesses[0];
    if (otherSite === undefined)
      throw new Error(
        `No process of the site ${name} responds at --other-sites. Every other site must stop exchanging money with ` +
          'the lost site, so name a running process of each.',
      );

    const { status, reason } = otherSite.report;
    if (status !== 'serving')
      throw new Error(`The site ${name} must be serving, but it is ${status}. ${reason}`);
    return otherSite;
  });
}

/** Repeats a check for a few seconds while it throws, and then throws its last error. */
async function retryBriefly<T>(check: () => Promise<T>): Promise<T> {
  const giveUpAt = performance.now() + PRECONDITION_PATIENCE_MS;
  while (true) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() >= giveUpAt) throw error;
      await sleep(PRECONDITION_RETRY_DELAY_MS);
    }
  }
}
