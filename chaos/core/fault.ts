/**
 * A fault proves that it takes effect and that it is gone afterwards. Without that proof a scenario is inconclusive,
 * never green.
 */

export interface EvidenceOptions {
  /** false: skip the matrix of probes, which takes a second of processor time. Default true. */
  readonly probes?: boolean;
}

export interface Fault {
  /** its kind */
  readonly name: string;
  /** how this backend does it, for the report: the mechanism, the node, the port */
  readonly means: string;
  /** Resolves when the fault is in force everywhere. Throws FaultError. */
  inject(options?: EvidenceOptions): Promise<InjectionTimes>;
  /** What shows that it is in effect now. May be called several times. */
  evidence(options?: EvidenceOptions): Promise<Evidence>;
  /**
   * Lifts the fault, without checking. Idempotent. @returns since when it is lifted, or the node runs again, ms since
   * the epoch. Throws FaultError.
   */
  lift(): Promise<number>;
  /** Lifts the fault if it is still in force, and checks that it is gone. Idempotent. */
  heal(options?: EvidenceOptions): Promise<Evidence>;
}

/** Milliseconds since the epoch. A fault that concerns several nodes takes effect on one after the other. */
export interface InjectionTimes {
  /** in effect on the first node: detection times count from here */
  readonly beganAt: number;
  /** in effect everywhere: anything that arrives after this took another path */
  readonly completeAt: number;
}

export interface Evidence {
  /** true: every check below holds */
  readonly ok: boolean;
  readonly checks: readonly EvidenceCheck[];
  /** packets dropped since the fault was injected; stream chunks in backends that cannot see packets */
  readonly dropped: number;
  readonly droppedBytes: number;
}

export interface EvidenceCheck {
  readonly claim: string;
  readonly holds: boolean;
}

export function createEvidence(
  checks: readonly EvidenceCheck[],
  dropped: { readonly count: number; readonly bytes: number },
): Evidence {
  return {
    ok: checks.every((check) => check.holds),
    checks,
    dropped: dropped.count,
    droppedBytes: dropped.bytes,
  };
}

/** This backend or this machine cannot do it. `Injector.findUnsupportedReason` reports that beforehand. */
export class FaultUnsupportedError extends Error {
  readonly code = 'fault_unsupported';
}

export class FaultError extends Error {
  readonly code = 'fault_failed';

  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'FaultError';
  }
}
