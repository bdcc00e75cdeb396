/** The package aethel-chaos: the lab for tests that are written as code. ./jest.ts adds matchers. */
export {
  assertConverges,
  assertHolds,
  assertLosesNoWrites,
  assertPasses,
  assertReachesStatus,
} from './checks.ts';
export { Lab } from './lab.ts';
export type { Fault, LabBuilder, LabNode, Who } from './lab.ts';
export type { Aim, Link, Moment, Way } from './link.ts';
export type {
  CheckResult,
  Claims,
  Duration,
  Outcome,
  Plugin,
  Probe,
  Service,
  Step,
  SweepChoices,
  Swept,
  TargetFields,
} from './types.ts';
export type { Adapter, Asked, Call } from '../workloads/adapter/adapter-types.ts';
export type {
  CallContext,
  CallRecord,
  Check,
  Context,
  CustomFault,
  Extensions,
  FaultContext,
  Item,
  NodeHandle,
  Workload,
} from '../workloads/custom/types.ts';
