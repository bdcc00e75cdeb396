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
export type { Duration, NodeSelector } from './step-values.ts';
export type { FaultStep, Step } from './steps.ts';
export type {
  CheckResult,
  Claims,
  Outcome,
  Plugin,
  Probe,
  Service,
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
