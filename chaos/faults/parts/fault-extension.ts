/**
 * Builds a fault on top of a base fault that kills or freezes nodes. The extended fault changes the disks of the nodes
 * while the nodes do not run. Its evidence (the checks that show that a fault took effect) includes that of the base
 * fault.
 */
import type { EvidenceCheck, Evidence, Fault, InjectionTimes } from '../../core/fault.ts';

export interface FaultExtension {
  /** The name of the extended fault's kind, such as `power-loss`. */
  readonly name: string;
  /** Describes what happens to the disks. Reports show this text after the description of the base fault. */
  readonly means: string;
  /** Runs before the base fault is injected. */
  readonly prepare?: () => Promise<unknown>;
  /** Changes the disks once the base fault is in effect, and returns the checks that show the change. */
  readonly applyChange: () => Promise<readonly EvidenceCheck[]>;
}

/** Returns a fault that injects the base fault and then applies the extension. Healing affects only the base fault. */
export function extendFault(base: Fault, extension: FaultExtension): Fault {
  const { name, means, prepare, applyChange } = extension;
  /** `inject` stores the checks here, and `collectEvidence` reports them later. */
  let extensionChecks: readonly EvidenceCheck[] = [];

  return {
    name,
    mechanism: `${base.mechanism}; ${means}`,
    inject: async (options): Promise<InjectionTimes> => {
      await prepare?.();
      const injectionTimes = await base.inject(options);
      extensionChecks = await applyChange();
      return injectionTimes;
    },
    collectEvidence: async (options) => {
      const baseEvidence = await base.collectEvidence(options);
      return addEvidenceChecks(baseEvidence, extensionChecks);
    },
    // `lift` only removes the fault. `heal` also collects evidence that the fault is gone.
    lift: () => base.lift(),
    heal: (options) => base.heal(options),
  };
}

/** Returns a copy of the evidence with additional checks. The copy is `ok` only if those checks pass too. */
export function addEvidenceChecks(evidence: Evidence, additionalChecks: readonly EvidenceCheck[]): Evidence {
  return {
    ...evidence,
    ok: evidence.ok && additionalChecks.every((check) => check.holds),
    checks: [...evidence.checks, ...additionalChecks],
  };
}
