/** The package aethel-chaos: the lab for tests that are written as code. ./jest.ts adds matchers. */
export {
  assertConverges,
  assertHolds,
  assertLosesNoWrites,
  assertPasses,
  assertReachesMode,
} from './checks.ts';
export { Lab, lattice } from './lab.ts';
export type { Fault, LabBuilder, LatticeNode, Who } from './lab.ts';
export type { Check, Claims, Duration, Mode, Outcome, Probe, Service, Step, TargetFields } from './types.ts';
export type { Adapter, Asked, Call } from '../workloads/adapter/adapter-types.ts';
