/**
 * Loads the store into a new core. Signatures are not checked again: records were verified before they were stored, and
 * checksums protect their bytes.
 *
 * Loading many records takes seconds. The event loop continues meanwhile.
 */
import type { Clock, Storage, StoreFault } from '../ports.ts';
import type { Core } from '../protocol/core.ts';
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import { canonicalOf } from '../protocol/state/kept-record.ts';
import { keyHint } from '../protocol/state/record-key.ts';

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

/** A core with the sound records of the store, and the faults that kept others out. Rejects as the store's `load`. */
export async function restore(
  modules: RestoreModules,
): Promise<{ readonly core: Core; readonly faults: readonly StoreFault[] }> {
  const faults: StoreFault[] = [];
  const { meta, records } = modules.storage.load((fault) => faults.push(fault));
  const core = modules.newCore();
  await runInPieces(core.loading(meta, records, modules.clock.wallMs()), modules);
  return { core, faults };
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
