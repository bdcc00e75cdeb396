/**
 * Loads the store into a new core. Signatures are not checked again: records were verified before they were stored, and
 * checksums protect their bytes.
 *
 * If records are lost, the stored version vector is ignored, because it would tell members that nothing is missing. If
 * there is also no member to heal from, the start fails.
 *
 * Loading many records takes seconds. The event loop continues meanwhile.
 */
import { NodeDamagedError } from '../errors.ts';
import { ACCEPT_LOSS_FILE, type Clock, type Storage, type StoreFault, type StoreMeta } from '../ports.ts';
import type { Core } from '../protocol/core.ts';
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import { canonicalOf, isCollected } from '../protocol/state/kept-record.ts';
import { decodeMetadata, membersOnly } from '../protocol/state/metadata.ts';
import { dotHint, Loss } from '../protocol/state/loss.ts';
import type { Dot } from '../protocol/state/record.ts';
import { keyHint } from '../protocol/state/record-key.ts';

/** Faults named in an error. Further ones are counted. */
const FAULTS_TOLD_MAX = 20;

/**
 * Loading pauses for the event loop at this interval, in ms, so that requests are answered meanwhile. V8 needs the
 * pauses too: a garbage collection that is almost finished waits for the end of a turn. With 20 ms the heap grows by 18
 * MB until then, with 4 ms by 9 MB, with 2 ms by 2 MB, and it never shrinks again.
 */
const TURN_EVERY_MS = 2;

/** The store to load, and how to make a core for it. */
export interface RestoreModules {
  /** used by nobody else */
  readonly storage: Storage;
  readonly newCore: () => Core;
  readonly clock: Clock;
  /** resolves after a turn of the event loop */
  readonly turn: () => Promise<void>;
}

/** A core with the stored records, and what the store has lost. */
export interface Restored {
  readonly core: Core;
  readonly faults: readonly StoreFault[];
  /** null: nothing was lost */
  readonly loss: Loss | null;
  /** the store's meta, without a version vector that is not to be trusted */
  readonly trustedMeta: StoreMeta | null;
}

/** Rejects with NodeDamagedError, or with an error of the store's `load`. */
export async function restore(
  modules: RestoreModules,
  options: { readonly stateDir: string; readonly isAlone: boolean },
): Promise<Restored> {
  const { storage, newCore } = modules;
  const faults: StoreFault[] = [];
  const { meta, records } = storage.load((fault) => faults.push(fault));
  const core = newCore();
  await runInPieces(core.loading(meta, records, modules.clock.wallMs()), modules);
  if (faults.length === 0) return { core, faults, loss: null, trustedMeta: meta };
  if (options.isAlone) throw new NodeDamagedError(describeDamage(options.stateDir, faults));
  const again = storage.load(() => undefined);
  const withoutVector = newCore();
  const vital = again.meta && {
    ...again.meta,
    metadata: again.meta.metadata && membersOnly(again.meta.metadata),
  };
  await runInPieces(withoutVector.loading(vital, again.records, modules.clock.wallMs()), modules);
  const stored = again.meta?.metadata ? decodeMetadata(again.meta.metadata) : null;
  const seen = stored === null || stored.hasGap ? null : stored.vector;
  // Collected tombstones are kept only as evidence, and members have them too.
  const lost = faults.filter(({ bytes }) => bytes === null || !isCollected(canonicalOf(bytes)));
  const loss = new Loss({ seen, sound: withoutVector.state.vector.clone(), ...extentOf(lost) });
  return { core: withoutVector, faults, loss, trustedMeta: vital };
}

function describeDamage(stateDir: string, faults: readonly StoreFault[]): string {
  const told = faults.slice(0, FAULTS_TOLD_MAX).map(describeLoss);
  const more = faults.length > told.length ? `; and ${faults.length - told.length} more` : '';
  return (
    `the store in ${stateDir} is damaged and there is no member to heal it from: ${told.join('; ')}${more}. ` +
    'Restore a backup of the directory; or configure members that have the records; ' +
    `or create an empty file ${ACCEPT_LOSS_FILE} in it to continue without them.`
  );
}

function extentOf(faults: readonly StoreFault[]): { records: number | null; dots: readonly Dot[] } {
  const dots = faults.flatMap(({ bytes }) => (bytes === null ? [] : (dotHint(canonicalOf(bytes)) ?? [])));
  let records: number | null = 0;
  for (const fault of faults)
    records = records === null || fault.records === null ? null : records + fault.records;
  return { records, dots };
}

async function runInPieces(pieces: CooperativeTask<void>, { clock, turn }: RestoreModules): Promise<void> {
  let since = clock.monotonicMs();
  while (pieces.next().done !== true) {
    if (clock.monotonicMs() - since < TURN_EVERY_MS) continue;
    await turn();
    since = clock.monotonicMs();
  }
}

/** A fault as fields of the log. The key is read from damaged bytes. */
export function describeFault({ serial, detail, bytes }: StoreFault): {
  readonly serial: number | null;
  readonly record_key: string | null;
  readonly detail: string;
} {
  return { serial, record_key: bytes === null ? null : keyHint(canonicalOf(bytes)), detail };
}

/** A fault as a sentence. */
export function describeLoss(fault: StoreFault): string {
  const { serial, record_key: key, detail } = describeFault(fault);
  const where =
    serial === null ? '' : `serial ${serial}${key === null ? '' : `, key ${JSON.stringify(key)}`}: `;
  return where + detail;
}
