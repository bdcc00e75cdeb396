/**
 * Takes the node's state directory and loads the identity, the store, and a core with the stored records. A store
 * that lost records keeps the sound ones, and the node is healing until a member or the operator ends the loss. A node
 * without members refuses to start after a loss. Every kind of loss also starts a recovery (protocol/sync/recovery.ts).
 */
import { existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Config } from '../config/config.ts';
import { StorageCorruptError } from '../errors.ts';
import type { Identity, BatchWriter, Logger, Storage, StoreFault } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { RecoveryPlan } from '../protocol/inputs-effects.ts';
import { readCertificate } from '../protocol/members/certificate.ts';
import { decodeMetadata, membersOnly } from '../protocol/state/metadata.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { DiskReserve } from '../runtime/disk-reserve.ts';
import { replicaNumber } from '../runtime/replica-number.ts';
import { describeFault, describeLoss, restore } from '../runtime/restore.ts';
import { IDENTITY_FILE, loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { readSavedMembers, type SavedMembers } from '../storage/member-file.ts';
import {
  acceptLoss,
  assertNoRestore,
  beginRecovery,
  endRecovery,
  isRecovering,
  isRollbackReported,
  loadIncarnation,
  markStore,
  inspectStateDirectory,
  readLoss,
  renewIncarnation,
  RESTORED_SLOT,
  STORE_DIR,
  writeLoss,
  type StoredLoss,
} from '../storage/state-directory.ts';
import { logSlot } from '../storage/slot-report.ts';
import { acquireSlot } from '../storage/slots.ts';
import { StateWatch } from '../storage/state-watch.ts';
import { setAsideIn } from '../storage/store-check.ts';
import { yieldToRequests } from '../system/event-loop.ts';
import { coreOptionsOf } from './core-options.ts';
import { namesOf, ownAddresses, systemClock } from './machine.ts';

export interface OpenState {
  /** its state directory is the one that was taken */
  readonly config: Config;
  /** the slot of a shared volume; null: the node has a directory of its own */
  readonly slot: number | null;
  readonly identity: Identity;
  readonly storage: Storage & BatchWriter & Pick<LmdbStorage, 'commitLog'>;
  readonly reserve: DiskReserve;
  readonly stateWatch: StateWatch;
  readonly core: Core;
  /** the loss that is open at the start */
  readonly loss: StoredLoss | null;
  /** changes whenever the store loses records; null: it never has */
  readonly incarnation: string | null;
  /** null unless the node must recover from a loss of records */
  readonly recovery: RecoveryPlan | null;
  /** the certificates to put back into a store that has lost records */
  readonly savedCertificates: readonly VerifiedRecord[];
  /** the operator has ended a recovery at this start, with the file `accept-loss` */
  readonly isRecoveryOverridden: boolean;
  /** the node has never caught up */
  readonly isJoining: boolean;
  /** the damaged files that were set aside, now or earlier */
  readonly setAside: readonly string[];
}

/** @throws StartError, and the system's own errors */
export async function openState(given: Config, logger: Logger): Promise<OpenState> {
  assertNoRestore(given.stateSlots === null ? given.stateDir : join(given.stateSlots, RESTORED_SLOT));
  const { config, slot } = await acquireDirectory(given, logger);
  const { stateDir } = config;
  const directory = inspectStateDirectory(stateDir);
  const { hadStore, hadIdentity, acceptsLoss } = directory;
  // The members may return the lost records, or the operator has given them up.
  const maySetAside = !isAlone(config) || acceptsLoss;
  // A key that was put into an empty directory may have had a store elsewhere.
  if (!hadIdentity && existsSync(join(stateDir, IDENTITY_FILE))) {
    renewIncarnation(stateDir);
    beginRecovery(stateDir, null);
  }
  const identity = await loadOrCreateIdentity(stateDir, { mayCreate: !hadIdentity || acceptsLoss });
  const storage = await LmdbStorage.open(join(stateDir, STORE_DIR), {
    maySetAside,
    isExpected: hadStore,
    logger,
  });
  for (const repair of storage.repairs)
    logger.error('the store was damaged', { tag: 'STARTUP', detail: repair });
  try {
    const ground = { stateDir, storage, logger };
    mark(ground, !hadIdentity);
    const reserve: DiskReserve = new DiskReserve({
      space: () => storage.space(),
      howToFreeSpace: () => core.howToFreeSpace(),
      hasKey: (key) => core.state.live(key, 'stub').length > 0,
      clock: systemClock,
    });
    const modules = {
      storage,
      newCore: () => newCore(config, identity, storage, reserve),
      clock: systemClock,
      turn: yieldToRequests,
    };
    let { core, faults } = await restore(modules);
    let loss = readLoss(stateDir);
    const lost = [...(loss?.lost ?? []), ...faults.map(describeLoss)];
    if (!maySetAside && lost.length > 0)
      throw new StorageCorruptError({ serial: null, detail: `${stateDir}: ${summaryOf(lost)}` });

    const saved = readSavedMembers(stateDir);
    if (saved?.isCopy === true || isRollbackReported(stateDir)) renewIncarnation(stateDir);
    const hasLostRecords = lost.length > 0 || saved?.isCopy === true || isRecovering(stateDir);
    const recovery = hasLostRecords && !acceptsLoss ? beginRecovery(stateDir, saved) : null;
    const authority = config.operator ?? identity.id;
    const savedCertificates = hasLostRecords ? verifySavedCertificates(saved, authority) : [];

    if (faults.length > 0) {
      loss = await dropDamaged(ground, faults, { ...loss, lost }, saved);
      ({ core, faults } = await restore(modules));
    }
    const incarnation = loadIncarnation(stateDir);
    if (acceptsLoss) endRecovery(stateDir);
    const record = acceptsLoss ? acceptLoss(stateDir, new Date()) : null;
    if (record !== null) {
      logger.error('the operator accepted the loss of damaged records', { tag: 'STARTUP', record });
      loss = null;
    }
    const setAside = setAsideIn(join(stateDir, STORE_DIR));
    const files = [resolve(stateDir, IDENTITY_FILE), storage.file];
    const stateWatch = new StateWatch({ clock: systemClock, logger }, files);
    const isRecoveryOverridden = hasLostRecords && acceptsLoss;
    // A node that has caught up only with other empty nodes has not joined the cluster yet.
    const isJoining = directory.isJoining || (!hasLostRecords && core.state.recordCount() === 0);
    const found = {
      loss,
      incarnation,
      recovery,
      savedCertificates,
      isRecoveryOverridden,
      isJoining,
      setAside,
    };
    return { config, slot, identity, storage, reserve, stateWatch, core, ...found };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

function verifySavedCertificates(saved: SavedMembers | null, authority: NodeId): readonly VerifiedRecord[] {
  return saved?.certificates.flatMap((bytes) => readCertificate(bytes, authority) ?? []) ?? [];
}

/** Faults named in a message. Further ones are counted; the log and `store.lost` name all. */
const NAMED_MAX = 5;

/** The first few of these sentences, as one. */
export function summaryOf(lost: readonly string[]): string {
  const more = lost.length > NAMED_MAX ? `; and ${lost.length - NAMED_MAX} more` : '';
  return lost.slice(0, NAMED_MAX).join('; ') + more;
}

/** No other member is configured, so the node waits for none and cannot heal from any. */
export function isAlone({ latticeNodes, p2p, discoveryDns }: Config): boolean {
  return latticeNodes.length === 0 && p2p.bootstrap.length === 0 && discoveryDns === null;
}

/** Replicas that share a volume each take one slot of it and hold it until they exit. */
async function acquireDirectory(
  config: Config,
  logger: Logger,
): Promise<{ readonly config: Config; readonly slot: number | null }> {
  const { stateSlots, discoveryDns, clusterKeyFile } = config;
  if (stateSlots === null) return { config, slot: null };
  const [service = null] = discoveryDns?.split('.') ?? [];
  const number =
    service === null ? null : await replicaNumber({ namesOf, addresses: ownAddresses() }, service);
  const slot = await acquireSlot({ dir: stateSlots, place: number === null ? null : number - 1 });
  const keyMadeAt = clusterKeyFile === null ? null : statSync(clusterKeyFile).mtimeMs;
  logSlot(logger, slot, keyMadeAt, Date.now());
  return { config: { ...config, stateDir: slot.dir }, slot: slot.number };
}

interface Ground {
  readonly stateDir: string;
  readonly storage: Storage;
  readonly logger: Logger;
}

/**
 * The mark tells later starts that a store belongs in this directory. A new store must be marked. An existing store is
 * used even if marking fails, because its disk may be full.
 */
function mark({ stateDir, storage, logger }: Ground, isFirstStart: boolean): void {
  try {
    markStore(stateDir, isFirstStart);
  } catch (error) {
    if (storage.load().meta === null) throw error;
    logger.warn('the file store.made could not be written; a later loss of the store would go unnoticed', {
      tag: 'STARTUP',
      error: String(error),
    });
  }
}

/**
 * Records the loss, and then makes the store sound. Its version vector goes too, because it would tell members that
 * nothing is missing.
 *
 * @param open with the facts of an earlier loss that has not ended
 */
async function dropDamaged(
  { stateDir, storage, logger }: Ground,
  faults: readonly StoreFault[],
  open: Partial<StoredLoss> & Pick<StoredLoss, 'lost'>,
  saved: SavedMembers | null,
): Promise<StoredLoss> {
  for (const fault of faults)
    logger.error('the store lost a record', { tag: 'STARTUP', ...describeFault(fault) });
  const { metadata, ...meta } = storage.load().meta ?? { sequence: 0, wallMs: 0, counter: 0, metadata: null };
  const storedMembers = metadata === null ? [] : decodeMetadata(metadata).members;
  const heardByStore = storedMembers.filter(({ heardAtMs }) => heardAtMs > 0).map(({ id }) => id);
  // A restored store names only the members that were met after the restore.
  const everHeard = [...new Set([...heardByStore, ...(saved?.heard ?? [])])];
  // The members in a store that replaces a lost one were met after the loss.
  const members = faults.some(({ isTotal }) => isTotal) ? (saved?.heard ?? null) : everHeard;
  const loss = { atMs: Date.now(), members, ...open };
  renewIncarnation(stateDir);
  writeLoss(stateDir, loss);
  await storage.dropDamaged({ ...meta, metadata: metadata && membersOnly(metadata) });
  return loss;
}

function newCore(config: Config, identity: Identity, bodies: Storage, disk: DiskReserve): Core {
  // mutation point: new-core
  return new Core(
    {
      self: identity.id,
      sign: (bytes) => identity.sign(bytes),
      rng: Math.random,
      bodies,
      disk,
    },
    coreOptionsOf(config),
  );
}
