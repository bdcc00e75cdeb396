/**
 * The life of one fault: injected, held, proven, lifted, and checked to be gone. Scenarios, tests, the demo and
 * the failover benchmark all inject this way. They measure in the hooks.
 */
import { liftQuietly } from '../fault.ts';
import type { Evidence, EvidenceOptions, Fault, Injected } from '../fault.ts';

export interface FaultHooks {
  /** The fault is in force, and stays so until this resolves. */
  readonly inForce: (injected: Injected) => Promise<void>;
  /** Evidence that the fault is in force; it is lifted when this resolves. */
  readonly proven: (evidence: Evidence) => Promise<void> | void;
  /** @param at ms since the epoch. The check that the fault is gone waits until this resolves */
  readonly lifted: (at: number) => Promise<void> | void;
  /** Wraps each collection of evidence, before and after the lift. Default: collects once. */
  readonly look?: ((evidence: () => Promise<Evidence>) => Promise<Evidence>) | undefined;
  /** Must lift the fault. If it does not throw, the check still follows that the fault is gone. Default: throws. */
  readonly failed?: (error: unknown) => Promise<void>;
}

interface InjectOptions {
  /** see `EvidenceOptions`; a function is asked before each phase */
  readonly probes?: boolean | (() => boolean);
  /** whether the check that the fault is gone also probes; default: as `probes` says */
  readonly probesWhenGone?: boolean | (() => boolean);
}

/** @returns evidence that the fault is gone */
export async function injectAndHeal(
  fault: Fault,
  hooks: FaultHooks,
  { probes = true, probesWhenGone = probes }: InjectOptions = {},
): Promise<Evidence> {
  const look = hooks.look ?? ((evidence) => evidence());
  const now = (choice: typeof probes): EvidenceOptions => ({
    probes: typeof choice === 'function' ? choice() : choice,
  });
  try {
    await hooks.inForce(await fault.inject(now(probes)));
    await hooks.proven(await look(() => fault.evidence(now(probes))));
    await hooks.lifted(await fault.lift());
  } catch (error) {
    if (hooks.failed === undefined) {
      await liftQuietly(fault);
      throw error;
    }
    await hooks.failed(error);
  }
  return look(() => fault.heal(now(probesWhenGone)));
}
