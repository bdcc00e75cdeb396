/**
 * The interface of a fault, which is a failure that the lab injects into a system, verifies and then heals.
 *
 * Every fault provides evidence that it took effect, and that it is gone afterwards. Without that evidence, a run is
 * inconclusive and never passes.
 */

export interface EvidenceOptions {
  /** Whether to probe the connections between all pairs of nodes, which takes a second of CPU time. Default: true. */
  readonly shouldProbe?: boolean;
  /**
   * Whether the affected nodes are about to start, so that the fault need not affect a running node. Default: false.
   */
  readonly awaitsStart?: boolean;
}

export interface Fault {
  /** The name of the fault's kind, such as `kill`. */
  readonly name: string;
  /** Describes for the report how this backend causes the fault, including the affected nodes and ports. */
  readonly mechanism: string;
  /**
   * Injects the fault, and resolves when it is in effect on all affected nodes.
   *
   * @throws FaultError if the fault cannot be injected.
   */
  inject(options?: EvidenceOptions): Promise<InjectionTimes>;
  /** Collects evidence that the fault is in effect now. This method may be called several times. */
  collectEvidence(options?: EvidenceOptions): Promise<Evidence>;
  /**
   * Removes the fault. Unlike `heal`, it does not check that the fault is gone. This method is idempotent.
   *
   * @returns The time at which the fault ended or the node ran again, in milliseconds since the epoch.
   * @throws FaultError if the fault cannot be removed.
   */
  lift(): Promise<number>;
  /** Removes the fault if it is still in effect, and collects evidence that it is gone. This method is idempotent. */
  heal(options?: EvidenceOptions): Promise<Evidence>;
}

/**
 * When a fault took effect, in milliseconds since the epoch. There are two times, because a fault of several nodes
 * takes effect on one node after another.
 */
export interface InjectionTimes {
  /** When the fault took effect on the first node. The time that the system takes to detect it counts from here. */
  readonly beganAt: number;
  /** When the fault was in effect on all nodes. Any data that arrives later must have taken another path. */
  readonly completeAt: number;
}

/** The observations that show that a fault is in effect, or that it is gone. */
export interface Evidence {
  /** True if all checks have passed. */
  readonly ok: boolean;
  readonly checks: readonly EvidenceCheck[];
  /** The number of packets dropped since the injection. A backend that cannot see packets counts stream chunks. */
  readonly dropped: number;
  readonly droppedBytes: number;
}

export interface EvidenceCheck {
  /** A statement that should be true, such as "node1 is stopped". */
  readonly claim: string;
  /** Whether the statement turned out to be true. */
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

/**
 * Thrown if the backend or the machine cannot inject a fault. `Injector.findUnsupportedReason` reports the same reason
 * in advance.
 */
export class FaultUnsupportedError extends Error {
  readonly code = 'fault_unsupported';
}

/** Thrown if the lab fails to inject, verify or remove a fault. */
export class FaultError extends Error {
  readonly code = 'fault_failed';

  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'FaultError';
  }
}
