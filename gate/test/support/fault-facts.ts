/** What the nemesis would record of a fault, for histories that a test writes by hand. */
import type { FaultFacts } from '../../../chaos/core/fault-kind.ts';
import { computeFaultFacts } from '../../../chaos/core/fault-kind.ts';
import type { FaultSpec } from '../../../chaos/core/fault-spec.ts';
import { LATTICE_FAULTS } from '../../faults/index.ts';

export function faultFacts(spec: FaultSpec, nodes = spec.nodes ?? []): FaultFacts {
  return { ...computeFaultFacts(LATTICE_FAULTS, spec, []), nodes };
}
