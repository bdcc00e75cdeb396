/**
 * Opens a node's state directory when the node starts. It loads the node's identity key, opens the store, and loads the
 * stored records into the core, which is the protocol's state machine.
 *
 * It also deals with a store that has lost records:
 *
 * - The node keeps the intact records. The loss stays unresolved until another member returns the lost records or the
 *   operator accepts the loss.
 * - A node that has no other members refuses to start after a loss, because nobody could return the records.
 * - The node begins a "recovery", during which it counts for no quorum (protocol/sync/recovery.ts). A recovery begins
 *   even if records are only likely to be missing, for example because the directory is a copy.
 */
import { existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Config } from '../config/config.ts';
import { StorageCorruptError } from '../errors.ts';
import type { Identity, BatchWriter, Logger, Storage, StoreFault } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { RecoveryPlan } from '../protocol/inputs-effects.ts';
import { decodeOperatorCertificate } from '../protocol/members/certificate.ts';
import { decodeMetadata, clearVersionVector } from '../protocol/state/metadata.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { DiskReserve } from '../runtime/disk-reserve.ts';
import { findReplicaNumber } from '../runtime/replica-number.ts';
import { toFaultLogFields, describeLoss, loadCore } from '../runtime/core-loader.ts';
import { measureClockJump, readCurrentBoot } from '../storage/clock-file.ts';
import { IDENTITY_FILE, loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { readSavedMembers, type SavedMembers } from '../storage/member-file.ts';
import {
  acceptLoss,
  assertNoUnfinishedRestore,
  beginRecovery,
  endRecovery,
  isRecovering,
  isRollbackReported,
  loadIncarnation,
  writeStoreMarker,
  inspectStateDirectory,
  readLoss,
  renewIncarnation,
  RESTORED_SLOT,
  STORE_DIR,
  writeLoss,
  type StateDirectoryStatus,
  type StoredLoss,
} from '../storage/state-directory.ts';
import { logSlot } from '../storage/slot-report.ts';
import { acquireSlot } from '../storage/slots.ts';
import { StateWatch } from '../storage/state-watch.ts';
import { listSetAsideFiles } from '../storage/store-check.ts';
import { yieldToRequests } from '../system/event-loop.ts';
import { createCoreOptions } from './core-options.ts';
import { systemClock } from '../system/clock.ts';
import { lookUpHostNames, listLocalAddresses } from './machine.ts';

/** The opened state directory of a node, and what was found in it. */
export interface NodeState {
  /** The configuration. On a shared volume, its `stateDir` is the directory that this node has acquired. */
  readonly config: Config;
  /** The number of the node's state directory on a shared volume, or null if the node has its own directory. */
  readonly slot: number | null;
  readonly identity: Identity;
  readonly storage: Storage & BatchWriter & Pick<LmdbStorage, 'readCommitLog'>;
  /** Refuses writes before the disk is completely full. */
  readonly diskReserve: DiskReserve;
  /** Detects when the identity file or the store's file disappears while the node runs. */
  readonly stateWatch: StateWatch;
  readonly core: Core;
  /** The loss of records that is unresolved at this start, or null if there is none. */
  readonly loss: StoredLoss | null;
  /** A random id that changes whenever the store loses records. It is null if the store has never lost any. */
  readonly incarnation: string | null;
  /** How the node must recover from a loss of records, or null if it need not recover. */
  readonly recovery: RecoveryPlan | null;
  /**
   * The membership certificates to put back into a store that has lost records. They come from the saved member list,
   * which is a file outside the store.
   */
  readonly savedCertificates: readonly VerifiedRecord[];
  /** Whether the operator has cancelled a recovery at this start, by creating the file `accept-loss`. */
  readonly isRecoveryOverridden: boolean;
  /** Whether the node has yet to fetch the other members' records for the first time. */
  readonly isJoining: boolean;
  /** The paths of the damaged store files that were moved aside, at this start or an earlier one. */
  readonly damagedStoreFiles: readonly string[];
}

/** What the steps that follow the opening of the store have in common. */
interface StoreContext {
  readonly config: Config;
  /** The marker files that the state directory had before this start changed anything. */
  readonly directoryStatus: StateDirectoryStatus;
  readonly identity: Identity;
  readonly storage: LmdbStorage;
  readonly logger: Logger;
}

/** The most items that `formatTruncatedList` spells out. The log and the file `store.lost` have the complete list. */
const MAX_LISTED_ITEMS = 5;

/**
 * Acquires the state directory, and loads its content.
 *
 * @throws StartError, or an error of the operating system, if the directory cannot be used.
 */
export async function openNodeState(initialConfig: Config, logger: Logger): Promise<NodeState> {
  // `stateSlots` is the path of a volume that several replicas share, or null if this node has its own directory. On a
  // shared volume, backups are restored into the subdirectory `RESTORED_SLOT`.
  const { stateSlots } = initialConfig;
  const restoreTargetDir = stateSlots === null ? initialConfig.stateDir : join(stateSlots, RESTORED_SLOT);
  assertNoUnfinishedRestore(restoreTargetDir);

  const { config, slot } = await acquireDirectory(initialConfig, logger);
  const directoryStatus = inspectStateDirectory(config.stateDir);
  const identity = await openIdentity(config.stateDir, directoryStatus);

  const storage = await LmdbStorage.open(join(config.stateDir, STORE_DIR), {
    // Allows a damaged store file to be moved aside and replaced with an empty store.
    maySetAside: canStartAfterLoss(config, directoryStatus),
    isStoreExpected: directoryStatus.hadStore,
    logger,
  });
  for (const repair of storage.repairs) {
    logger.error(
      'the store was damaged; check the disk, and run `aethel doctor` to see whether the node needs help to recover',
      { tag: 'STARTUP', detail: repair },
    );
  }

  try {
    return await loadStoredState({ config, directoryStatus, identity, storage, logger }, slot);
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** Joins the first few items with semicolons, and appends how many more there are. */
export function formatTruncatedList(items: readonly string[]): string {
  const omittedCount = items.length - MAX_LISTED_ITEMS;
  const suffix = omittedCount > 0 ? `; and ${omittedCount} more` : '';
  return items.slice(0, MAX_LISTED_ITEMS).join('; ') + suffix;
}

/**
 * Returns whether no other members are configured. Such a node waits for no member, and no member can return records
 * that it has lost.
 */
export function isStandaloneNode({ latticeNodes, p2p, discoveryDns }: Config): boolean {
  return latticeNodes.length === 0 && p2p.bootstrap.length === 0 && discoveryDns === null;
}

/** A node may start without some of its records if other members can return them, or the operator accepts the loss. */
function canStartAfterLoss(config: Config, directoryStatus: StateDirectoryStatus): boolean {
  return !isStandaloneNode(config) || directoryStatus.isLossAccepted;
}

/**
 * Determines the state directory. Replicas that share a volume each lock one numbered directory on it, called a slot,
 * and hold that lock until they exit.
 */
async function acquireDirectory(
  config: Config,
  logger: Logger,
): Promise<{ readonly config: Config; readonly slot: number | null }> {
  const { stateSlots, discoveryDns, clusterKeyFile } = config;
  if (stateSlots === null) return { config, slot: null };

  // A replica of a Docker Compose service prefers the slot that matches its replica number. Replicas are numbered from
  // 1, and slots from 0.
  const serviceName = discoveryDns?.split('.')[0];
  let preferredSlotNumber: number | null = null;
  if (serviceName !== undefined) {
    const replica = await findReplicaNumber(
      { lookUpHostNames, addresses: listLocalAddresses() },
      serviceName,
    );
    if (replica !== null) preferredSlotNumber = replica - 1;
  }
  const slot = await acquireSlot({ dir: stateSlots, preferredSlot: preferredSlotNumber });

  const keyFileModifiedAtMs = clusterKeyFile === null ? null : statSync(clusterKeyFile).mtimeMs;
  logSlot(logger, slot, keyFileModifiedAtMs, Date.now());
  return { config: { ...config, stateDir: slot.dir }, slot: slot.number };
}

/** Loads the node's identity key, or creates one if the directory is new or the operator has accepted its loss. */
async function openIdentity(stateDir: string, directoryStatus: StateDirectoryStatus): Promise<Identity> {
  const { hadIdentity, isLossAccepted } = directoryStatus;

  // `hadIdentity` is true if a node has created a store in this directory before. A key file without a store was
  // therefore copied here. Its owner may have had records elsewhere, so the node acts as if it had lost records: it
  // takes a new incarnation id, and begins a recovery without a saved member list.
  const isImportedKey = !hadIdentity && existsSync(join(stateDir, IDENTITY_FILE));
  if (isImportedKey) {
    renewIncarnation(stateDir);
    beginRecovery(stateDir, null);
  }

  return loadOrCreateIdentity(stateDir, { mayCreate: !hadIdentity || isLossAccepted });
}

/** Loads the stored records into a new core, and handles any loss of records. */
async function loadStoredState(context: StoreContext, slot: number | null): Promise<NodeState> {
  const { config, directoryStatus, identity, storage, logger } = context;
  const { stateDir } = config;
  const { isLossAccepted } = directoryStatus;
  markDirectoryAsUsed(context);

  // The disk reserve and the core depend on each other. The callbacks use the core that is loaded below.
  const diskReserve: DiskReserve = new DiskReserve({
    measureSpace: () => storage.measureSpace(),
    describeHowToFreeSpace: () => core.getFreeSpaceAdvice(),
    // Requesting stubs (records without their values) avoids reading the values from the disk.
    hasKey: (key) => core.state.getLiveRecords(key, 'stub').length > 0,
    clock: systemClock,
  });
  const loadCoreFromStore = () =>
    loadCore({
      storage,
      createCore: () => createEmptyCore(config, identity, storage, diskReserve),
      clock: systemClock,
      yieldToEventLoop: yieldToRequests,
    });
  const firstLoad = await loadCoreFromStore();
  let core: Core = firstLoad.core;

  // `firstLoad.faults` is the damage that was just found. It adds to any unresolved loss from an earlier start.
  let loss = readLoss(stateDir);
  const earlierLossDescriptions = loss?.lost ?? [];
  const lossDescriptions = [...earlierLossDescriptions, ...firstLoad.faults.map(describeLoss)];
  if (lossDescriptions.length > 0 && !canStartAfterLoss(config, directoryStatus)) {
    throw new StorageCorruptError({
      serial: null,
      detail: `${stateDir}: ${formatTruncatedList(lossDescriptions)}`,
    });
  }

  // A directory that was copied or rolled back may lack records too, even though its store is intact.
  const savedMembers = readSavedMembers(stateDir);
  const isCopiedDirectory = savedMembers?.isCopy === true;
  if (isCopiedDirectory || isRollbackReported(stateDir)) renewIncarnation(stateDir);
  const hasLostRecords = lossDescriptions.length > 0 || isCopiedDirectory || isRecovering(stateDir);
  const recovery = hasLostRecords && !isLossAccepted ? beginRecovery(stateDir, savedMembers) : null;
  // If the cluster has no operator, only the certificates that this node has signed itself are trusted.
  const certificateSigner = config.operator ?? identity.id;
  const savedCertificates = hasLostRecords ? verifySavedCertificates(savedMembers, certificateSigner) : [];

  // Repairing the store changes its metadata, so the core must be loaded again.
  if (firstLoad.faults.length > 0) {
    loss = await recordLossAndRepair(
      context,
      firstLoad.faults,
      { ...loss, lost: lossDescriptions },
      savedMembers,
    );
    const secondLoad = await loadCoreFromStore();
    core = secondLoad.core;
  }

  const incarnation = loadIncarnation(stateDir);
  if (isLossAccepted) {
    endRecovery(stateDir);
    const archivedLossFile = acceptLoss(stateDir, new Date());
    if (archivedLossFile !== null) {
      logger.error('the operator accepted the loss of damaged records', {
        tag: 'STARTUP',
        record: archivedLossFile,
      });
      loss = null;
    }
  }

  const damagedStoreFiles = listSetAsideFiles(join(stateDir, STORE_DIR));
  const watchedFiles = [resolve(stateDir, IDENTITY_FILE), storage.file];
  const stateWatch = new StateWatch({ clock: systemClock, logger }, watchedFiles);
  // A node whose store is still empty counts as joining, because it may so far have met only other empty nodes.
  const isJoining = directoryStatus.isJoining || (!hasLostRecords && core.state.countRecords() === 0);

  return {
    config,
    slot,
    identity,
    storage,
    diskReserve,
    stateWatch,
    core,
    loss,
    incarnation,
    recovery,
    savedCertificates,
    isRecoveryOverridden: hasLostRecords && isLossAccepted,
    isJoining,
    damagedStoreFiles,
  };
}

/**
 * Writes the marker file from which later starts know that this directory must contain a store. If the marker cannot be
 * written, a node with a new store refuses to start. A node with an existing store starts anyway, because it must be
 * able to start on a full disk.
 */
function markDirectoryAsUsed({ config, directoryStatus, storage, logger }: StoreContext): void {
  try {
    const isFirstStart = !directoryStatus.hadIdentity;
    writeStoreMarker(config.stateDir, isFirstStart);
  } catch (error) {
    const isNewStore = storage.load().meta === null;
    if (isNewStore) throw error;
    logger.warn(
      'the marker file store.made could not be written, so the node would not notice if its database were ' +
        'deleted; check the free space and permissions of the state directory',
      {
        tag: 'STARTUP',
        error: String(error),
      },
    );
  }
}

/** Returns the certificates from the saved member list that have a valid signature of `signer`. */
function verifySavedCertificates(
  savedMembers: SavedMembers | null,
  signer: NodeId,
): readonly VerifiedRecord[] {
  if (savedMembers === null) return [];

  const certificates = savedMembers.certificates.map((bytes) => decodeOperatorCertificate(bytes, signer));
  return certificates.filter((certificate) => certificate !== null);
}

/**
 * Records the loss in the state directory, and then removes the damaged records from the store. It also clears the
 * store's version vector (the set of records that the node has seen). Otherwise the other members would conclude that
 * this node lacks nothing.
 *
 * @param knownLoss Describes all lost records. If an earlier loss is unresolved, it also carries the `atMs` and
 *   `members` of that loss, which are kept.
 * @param savedMembers The copy of the member list that is kept outside the store, or null if there is none.
 */
async function recordLossAndRepair(
  { config, storage, logger }: StoreContext,
  faults: readonly StoreFault[],
  knownLoss: Partial<StoredLoss> & Pick<StoredLoss, 'lost'>,
  savedMembers: SavedMembers | null,
): Promise<StoredLoss> {
  for (const fault of faults) {
    logger.error('the store lost a record; check the disk, and run `aethel doctor` to follow the recovery', {
      tag: 'STARTUP',
      ...toFaultLogFields(fault),
    });
  }

  // The header's field `metadata` encodes the member list and the version vector.
  const storeHeader = storage.load().meta ?? { sequence: 0, wallMs: 0, counter: 0, metadata: null };
  const { metadata } = storeHeader;
  const members = listMembersBeforeLoss(metadata, faults, savedMembers);
  const loss = { atMs: Date.now(), members, ...knownLoss };
  renewIncarnation(config.stateDir);
  writeLoss(config.stateDir, loss);

  const remainingMetadata = metadata === null ? null : clearVersionVector(metadata);
  await storage.dropDamaged({ ...storeHeader, metadata: remainingMetadata });
  return loss;
}

/** Lists the members that this node had been in contact with before the loss, or returns null if they are unknown. */
function listMembersBeforeLoss(
  storeMetadata: Uint8Array | null,
  faults: readonly StoreFault[],
  savedMembers: SavedMembers | null,
): readonly NodeId[] | null {
  const storedMembers = storeMetadata === null ? [] : decodeMetadata(storeMetadata).members;

  // If the whole store was lost, its replacement knows only the members that the node has seen after the loss. The
  // saved list is then the only source. Its field `heard` lists the members that have ever sent this node a message.
  const wasWholeStoreLost = faults.some((fault) => fault.isWholeStoreLost);
  if (wasWholeStoreLost) return savedMembers?.heard ?? null;

  // The saved list is added because a store from a backup knows only the members that were seen after the restore.
  const seenMembers = storedMembers.filter((member) => member.lastSeenAtMs > 0);
  const idsFromStore = seenMembers.map((member) => member.id);
  const idsFromSavedList = savedMembers?.heard ?? [];
  return [...new Set([...idsFromStore, ...idsFromSavedList])];
}

function createEmptyCore(
  config: Config,
  identity: Identity,
  storage: Storage,
  diskReserve: DiskReserve,
): Core {
  // mutation point: new-core
  return new Core(
    {
      self: identity.id,
      sign: (bytes) => identity.sign(bytes),
      rng: Math.random,
      // The core reads the bodies (the content) of large records from the store on demand.
      bodies: storage,
      disk: diskReserve,
      clockJumpMs: measureClockJump(config.stateDir, readCurrentBoot()),
    },
    createCoreOptions(config),
  );
}
