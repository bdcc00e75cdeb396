/**
 * Loads the stored records into a new protocol core (the in-memory state machine) when the node starts, and describes
 * any damage that the load finds. app/node-state.ts is the caller.
 *
 * Signatures are not checked again, because the records were verified before they were stored, and checksums protect
 * their bytes. Loading many records takes seconds, so the load pauses regularly to let the event loop run.
 */
import type { Clock, Storage, StoreFault } from '../ports.ts';
import type { Core } from '../protocol/core.ts';
import type { CooperativeTask } from '../protocol/cooperative-task.ts';
import { getCanonicalBytes } from '../protocol/state/stored-form.ts';
import { tryReadRecordKey } from '../protocol/state/record-key.ts';

/**
 * The load yields to the event loop at this interval, so that requests are served in the meantime.
 *
 * Short intervals also save memory. V8 finishes a garbage collection only between turns of the event loop, and the heap
 * grows permanently while it waits. It grows by 18 MB with an interval of 20 ms, by 9 MB with 4 ms, and by 2 MB with 2
 * ms.
 */
const YIELD_INTERVAL_MS = 2;

export interface CoreLoaderDependencies {
  /** The store to load. Nobody else may use it during the load. */
  readonly storage: Storage;
  readonly createCore: () => Core;
  readonly clock: Clock;
  /** Resolves after a turn of the event loop. */
  readonly yieldToEventLoop: () => Promise<void>;
}

/**
 * Creates a core with the intact records of the store.
 *
 * @returns the core, and the damage that kept other records from being loaded
 * @throws the errors of `Storage.load`
 */
export async function loadCore(
  dependencies: CoreLoaderDependencies,
): Promise<{ readonly core: Core; readonly faults: readonly StoreFault[] }> {
  const faults: StoreFault[] = [];
  const { meta, records } = dependencies.storage.load((fault) => faults.push(fault));

  const core = dependencies.createCore();
  const loadTask = core.loadCooperatively(meta, records, dependencies.clock.getWallMs());
  await runWithPauses(loadTask, dependencies);
  return { core, faults };
}

/**
 * Runs a task to its end, and yields to the event loop every `YIELD_INTERVAL_MS`. The task is a generator, and each
 * call of `next` does a small part of the work.
 */
async function runWithPauses(
  task: CooperativeTask<void>,
  { clock, yieldToEventLoop }: CoreLoaderDependencies,
): Promise<void> {
  let lastPauseAtMs = clock.getMonotonicMs();
  while (task.next().done !== true) {
    if (clock.getMonotonicMs() - lastPauseAtMs < YIELD_INTERVAL_MS) continue;

    await yieldToEventLoop();
    lastPauseAtMs = clock.getMonotonicMs();
  }
}

/** Converts damage in the store to log fields. The record's key is read from the damaged bytes, and may be wrong. */
export function toFaultLogFields({ serial, detail, bytes }: StoreFault): {
  readonly serial: number | null;
  readonly record_key: string | null;
  readonly detail: string;
} {
  const recordKey = bytes === null ? null : tryReadRecordKey(getCanonicalBytes(bytes));
  return { serial, record_key: recordKey, detail };
}

/** Describes damage in the store in one line, with the record's serial number and key if they are known. */
export function describeLoss(fault: StoreFault): string {
  const { serial, record_key: recordKey, detail } = toFaultLogFields(fault);
  if (serial === null) return detail;

  const keyText = recordKey === null ? '' : `, key ${JSON.stringify(recordKey)}`;
  const location = `serial ${serial}${keyText}: `;
  return location + detail;
}
