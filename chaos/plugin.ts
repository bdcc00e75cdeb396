/**
 * `aethel-chaos/plugin`: what a plug-in needs to bring its own cluster, workloads, checkers and faults. A plug-in is a
 * module whose default export is a `Target`. The parts for clusters of containers are in `aethel-chaos/docker`.
 */

// Targets: a system under test, and the programs that run it. `main` is the whole command line.
export { main } from './cli/main.ts';
export { LimitExceededError, NotSteadyError, ScenarioUnsupportedError, type Lab } from './core/lab.ts';
export type { Run } from './core/run/results.ts';
export type { GateEntry, ScenarioSummarizer, ScenarioSummary, Target } from './core/target.ts';
export { BadFileError, Duration as durationSchema } from './core/util/files.ts';
export type { Time } from './core/util/time.ts';
export { UsageError } from './core/util/usage-error.ts';
export { performPack } from './pack/commands.ts';
export { KEY_FILE } from './pack/key.ts';
export type { Translations } from './report/translation.ts';
export { runAndReport } from './report/write.ts';
export type { PluginModule } from './session/subject.ts';

// Workloads: clients, and the operations that they record in the history.
export { Calls, callType } from './core/history/call.ts';
export type { Call, CallOf, CallType } from './core/history/call.ts';
export { FAULT, LAB } from './core/history/events.ts';
export { History } from './core/history/history.ts';
export { seriesOf } from './core/history/measures.ts';
export { eventType, nodeEventType } from './core/history/op.ts';
export type { Op, OpOf } from './core/history/op.ts';
export { budgetOf, type Claims } from './core/history/properties.ts';
export { outcomeLane } from './core/lane.ts';
export type { Clients, FaultWatch, Hold, Injection, Workload } from './core/workload.ts';

// Checkers: they read a history, and say whether a claim holds.
export { CheckerSet, judged, sometimes, unknown } from './core/checker.ts';
export type { Checker, Checking, Condition, Finding, Violation } from './core/checker.ts';
export { checkersOf } from './core/run/judgement.ts';

// Scenarios: which fault hits which nodes, and when. The nemesis plays them.
export { Nemesis } from './core/nemesis/nemesis.ts';
export { endOf, type ActionStep, type Chapter, type Schedule, type Step } from './core/nemesis/schedule.ts';
export { readScenarioFile, scenarioOf } from './core/scenario/file.ts';
export type { Scenario } from './core/scenario/scenario.ts';
export { scheduled, type PlanContext, type Planned, type StepBody } from './core/scenario/scheduled.ts';
export type { TargetSchema } from './core/scenario/target-schema.ts';
export { drawRandomSteps } from './core/search/random-steps.ts';

// Faults: each is written once against capabilities, and proves that it took effect.
export { injectorOf, findFaultsNeeding } from './core/fault-kind.ts';
export type { FaultFacts, FaultKind, Injector } from './core/fault-kind.ts';
export { Effect, NODES_MAX, coversPort, namedBy, nodes as nodesSchema } from './core/fault-spec.ts';
export type { FaultSpec, NodesSpec, SpecOf } from './core/fault-spec.ts';
export { FaultError, evidenceOf } from './core/fault.ts';
export type { Check, Evidence, EvidenceOptions, Fault, Injected } from './core/fault.ts';
export { holdsGrudge, isCut, isMutual, split } from './core/grudges.ts';
export { BUILT_IN_FAULTS } from './faults/index.ts';
export { kill as killFault } from './faults/kill.ts';
export { onTopOf } from './faults/parts/on-top.ts';
export { StepFault } from './faults/parts/steps.ts';
export { onEach } from './faults/parts/together.ts';

// Clusters: nodes with their capabilities.
export { BackendUnavailableError, HOG_SECONDS_MAX, NodeStartError } from './core/cluster.ts';
export type { Answer, Backend, Capability, CloseReport, Cluster, ClusterNode } from './core/cluster.ts';
export type { ClusterOptions, CutSpec, Death, DelaySpec, Endpoint, FreezeHow, Hogs } from './core/cluster.ts';
export type { LabBackend, Network, NodeClock, NodeDisk, NodeState } from './core/cluster.ts';
export type { ProcessStatus, StateChange, StateChecksums, StopReport } from './core/cluster.ts';

// Parts for any cluster of real nodes: proofs of cuts, stored state, and clean-up after a killed lab.
export { checkMatrix, type Reach } from './backends/matrix.ts';
export { DIRECTORY_PREFIX, makeScratchDirectory, removeLabDirectory } from './backends/processes/run-file.ts';
export { writeRunFile } from './backends/processes/run-file.ts';
export { TcpProxy, type ProxyCounts } from './backends/proxy/proxy.ts';
export type { Condition as LinkCondition } from './core/link.ts';
export { Reaper } from './backends/reaper.ts';
export { changeFiles } from './backends/state.ts';
