/** A fault that kills or freezes nodes, and changes their disks meanwhile. It adds its evidence to that of the base. */
import type { EvidenceCheck, Evidence, Fault, InjectionTimes } from '../../core/fault.ts';

export interface FaultExtension {
  readonly name: string;
  /** what happens to the disks, in words */
  readonly means: string;
  /** runs before the base fault is injected */
  readonly before?: () => Promise<unknown>;
  /** runs once the base fault is in force. @returns the checks that show its effect */
  readonly change: () => Promise<readonly EvidenceCheck[]>;
}

export function extendFault(base: Fault, { name, means, before, change }: FaultExtension): Fault {
  let checks: readonly EvidenceCheck[] = [];
  return {
    name,
    means: `${base.means}; ${means}`,
    inject: async (options): Promise<InjectionTimes> => {
      await before?.();
      const injected = await base.inject(options);
      checks = await change();
      return injected;
    },
    evidence: async (options) => withChecks(await base.evidence(options), checks),
    lift: () => base.lift(),
    heal: (options) => base.heal(options),
  };
}

export function withChecks(evidence: Evidence, more: readonly EvidenceCheck[]): Evidence {
  return {
    ...evidence,
    ok: evidence.ok && more.every(({ holds }) => holds),
    checks: [...evidence.checks, ...more],
  };
}
