/** What the nemesis would record of a fault, for histories that a test writes by hand. */
import type { FaultFacts } from '../../core/fault-kind.ts';
import { computeFaultFacts } from '../../core/fault-kind.ts';
import type { FaultSpec } from '../../core/fault-spec.ts';
import { BUILT_IN_FAULTS } from '../../faults/index.ts';

export function faultFacts(spec: FaultSpec, nodes = spec.nodes ?? []): FaultFacts {
  return { ...computeFaultFacts(BUILT_IN_FAULTS, spec, []), nodes };
}
