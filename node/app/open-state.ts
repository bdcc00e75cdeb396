/**
 * Takes the node's state directory and loads the identity, the store, and a core with the stored records. Records that
 * the store lost are healed from the members, unless the operator gives them up. A node without members refuses to
 * start after a loss.
 */
import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Config } from '../config/config.ts';
import type { Identity, BatchWriter, Logger, Storage, StoreFault } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import type { Loss } from '../protocol/state/loss.ts';
import { DiskReserve } from '../runtime/disk-reserve.ts';
import { replicaNumber } from '../runtime/replica-number.ts';
import { describeFault, describeLoss, restore, type Restored } from '../runtime/restore.ts';
import { IDENTITY_FILE, loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import {
  assertNoRestore,
  markStore,
  inspectStateDirectory,
  recordAcceptedLoss,
  RESTORED_SLOT,
  STORE_DIR,
  removeAcceptance,
} from '../storage/state-directory.ts';
import { logSlot } from '../storage/slot-report.ts';
import { takeSlot } from '../storage/slots.ts';
import { StateWatch } from '../storage/state-watch.ts';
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
  /** what the store lost; empty and null when nothing is lost or the operator gave it up */
  readonly faults: readonly StoreFault[];
  readonly loss: Loss | null;
}

/** @throws StartError, and the system's own errors */
export async function openState(given: Config, logger: Logger): Promise<OpenState> {
  assertNoRestore(given.stateSlots === null ? given.stateDir : join(given.stateSlots, RESTORED_SLOT));
  const { config, slot } = await takeDirectory(given, logger);
  const { stateDir } = config;
  const { hadStore, hadIdentity, acceptsLoss } = inspectStateDirectory(stateDir);
  // The members may return the lost records, or the operator has given them up.
  const maySetAside = !isAlone(config) || acceptsLoss;
  const identity = await loadOrCreateIdentity(stateDir, { mayCreate: !hadIdentity || acceptsLoss });
  const storage = await LmdbStorage.open(join(stateDir, STORE_DIR), {
    maySetAside,
    isExpected: hadStore,
    logger,
  });
  for (const repair of storage.repairs)
    logger.error('the store was damaged', { tag: 'STARTUP', detail: repair });
  try {
    mark({ stateDir, storage, logger });
    const reserve: DiskReserve = new DiskReserve({
      space: () => storage.space(),
      howToFreeSpace: () => restored.core.howToFreeSpace(),
      hasKey: (key) => restored.core.state.live(key, 'stub').length > 0,
      clock: systemClock,
    });
    const modules = {
      storage,
      newCore: () => newCore(config, identity, storage, reserve),
      clock: systemClock,
      turn: yieldToRequests,
    };
    const restored = await restore(modules, { stateDir, isAlone: !maySetAside });
    storage.endLogAfterLoss();
    if (acceptsLoss) await giveUp(restored, { stateDir, storage, logger });
    const { faults, loss } = acceptsLoss ? NOTHING_LOST : restored;
    for (const fault of faults)
      logger.error('the store lost a record', { tag: 'STARTUP', ...describeFault(fault) });
    const files = [resolve(stateDir, IDENTITY_FILE), storage.file];
    const stateWatch = new StateWatch({ clock: systemClock, logger }, files);
    return { config, slot, identity, storage, reserve, stateWatch, core: restored.core, faults, loss };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

const NOTHING_LOST = { faults: [], loss: null } as const;

/** No other member is configured, so the node waits for none and cannot heal from any. */
export function isAlone({ latticeNodes, p2p, discoveryDns }: Config): boolean {
  return latticeNodes.length === 0 && p2p.bootstrap.length === 0 && discoveryDns === null;
}

/** Replicas that share a volume each take one slot of it and hold it until they exit. */
async function takeDirectory(
  config: Config,
  logger: Logger,
): Promise<{ readonly config: Config; readonly slot: number | null }> {
  const { stateSlots, discoveryDns, clusterKeyFile } = config;
  if (stateSlots === null) return { config, slot: null };
  const [service = null] = discoveryDns?.split('.') ?? [];
  const number =
    service === null ? null : await replicaNumber({ namesOf, addresses: ownAddresses() }, service);
  const slot = await takeSlot({ dir: stateSlots, place: number === null ? null : number - 1 });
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
function mark({ stateDir, storage, logger }: Ground): void {
  try {
    markStore(stateDir);
  } catch (error) {
    if (storage.load().meta === null) throw error;
    logger.warn('the file store.made could not be written; a later loss of the store would go unnoticed', {
      tag: 'STARTUP',
      error: String(error),
    });
  }
}

/**
 * The operator continues without the lost records. The loss is logged and recorded, and then the store counts as
 * complete.
 */
async function giveUp(
  { faults, trustedMeta }: Restored,
  { stateDir, storage, logger }: Ground,
): Promise<void> {
  if (faults.length > 0) {
    const record = recordAcceptedLoss(stateDir, faults.map(describeLoss), new Date());
    logger.error('the operator accepted the loss of damaged records', {
      tag: 'STARTUP',
      faults: faults.length,
      record,
    });
    for (const fault of faults) logger.error('given up', { tag: 'STARTUP', ...describeFault(fault) });
    // Without this, the node would tell a member that returns with the lost records that they were replaced.
    if (trustedMeta !== null) await storage.write({ put: [], remove: [], meta: trustedMeta });
    await storage.clearDamage();
  }
  removeAcceptance(stateDir);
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
