/**
 * The package aethel-chaos: the lab for tests that are written as code. ./jest.ts adds matchers, and ../plugin.ts and
 * ../docker.ts add the parts for plug-ins. No name is exported twice; ../api-reports has them all.
 */
export {
  assertConverges,
  assertHolds,
  assertLosesNoWrites,
  assertPasses,
  assertReachesStatus,
} from './checks.ts';
export { Lab } from './lab.ts';
export type { ActiveFault, LabBuilder, LabNode } from './lab.ts';
export type { Link, RequestMatcher } from './link.ts';
export type { Duration, NodeSelector } from './step-values.ts';
export type { FaultStep, Step } from './steps.ts';
export type {
  CheckResult,
  Claims,
  LabResult,
  Plugin,
  Probe,
  Service,
  SweepOptions,
  SweepResult,
  TargetFields,
} from './types.ts';
export type { Adapter, AdapterNode, AdapterCall } from '../workloads/adapter/adapter-types.ts';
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
