/**
 * `aethel-chaos/plugin`: the public API for plug-ins. A plug-in is a module whose default export is a `Target`. The
 * built-in one imports nothing else of the lab, so every plug-in can do what it does.
 */

// Targets: a system under test, and the programs that run it. `main` is the whole command line.
export { main } from './cli/main.ts';
export { targetOf } from './compose/open.ts';
export { readDescription } from './compose/target.ts';
export { LimitExceededError, NotSteadyError, ScenarioUnsupportedError, type Lab } from './core/lab.ts';
export type { Run } from './core/run/results.ts';
export { newRunId } from './core/run/run-directory.ts';
export type { RunOptions } from './core/run/run.ts';
export { failedIn } from './core/run/results.ts';
export type { GateEntry, ScenarioSummarizer, ScenarioSummary, Target } from './core/target.ts';
export { performPack } from './pack/commands.ts';
export { KEY_FILE } from './pack/key.ts';
export type { Translations } from './report/translation.ts';
export { runAndReport } from './report/write.ts';
export type { PluginModule } from './session/subject.ts';
export type { Adapter } from './workloads/adapter/adapter-types.ts';

// Workloads: clients, and the operations that they record in the history.
export { Calls, callType } from './core/history/call.ts';
export type { Call, CallOf, CallType, Outcome } from './core/history/call.ts';
export { FAULT, LAB } from './core/history/events.ts';
export { History } from './core/history/history.ts';
export { seriesOf } from './core/history/measures.ts';
export { LongText, ShortText, Timestamp, eventType, nodeEventType } from './core/history/op.ts';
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
export { Effect, NODES_MAX, coversPort, namedBy, nodes } from './core/fault-spec.ts';
export type { FaultSpec, NodesSpec, OnPorts, SpecOf } from './core/fault-spec.ts';
export { FaultError, evidenceOf } from './core/fault.ts';
export type { Check, Evidence, EvidenceOptions, Fault, Injected } from './core/fault.ts';
export { holdsGrudge, isCut, isMutual, split } from './core/grudges.ts';
export { BUILT_IN_FAULTS } from './faults/index.ts';
export { kill } from './faults/kill.ts';
export { onTopOf } from './faults/parts/on-top.ts';
export { StepFault } from './faults/parts/steps.ts';
export { onEach } from './faults/parts/together.ts';

// Clusters: nodes with their capabilities.
export { ANSWER_LIMIT_MS, BackendUnavailableError, HOG_SECONDS_MAX, NodeStartError } from './core/cluster.ts';
export { endOfLog } from './core/cluster.ts';
export type { Answer, Backend, Capability, CloseReport, Cluster, ClusterNode } from './core/cluster.ts';
export type { ClusterOptions, CutSpec, Death, DelaySpec, Endpoint, FreezeHow, Hogs } from './core/cluster.ts';
export type { LabBackend, Network, NodeClock, NodeDisk, NodeState } from './core/cluster.ts';
export type { ProcessStatus, StateChange, StateChecksums, StopReport } from './core/cluster.ts';

// Parts for a cluster of containers.
export { clockEnvironment, CLOCKS_DIRECTORY, fakedClock, lendClocks } from './backends/docker/clock.ts';
export { cloneContainer, type Changes } from './backends/docker/clone.ts';
export { ComposeCluster, type Replica } from './backends/docker/cluster.ts';
export { NUMBER_LABEL, PROJECT_LABEL, SERVICE_LABEL, connectEngine } from './backends/docker/engine.ts';
export { executeIn, isPodman, labelsOf, runToEnd } from './backends/docker/engine.ts';
export type { Inspection } from './backends/docker/engine.ts';
export { describeEnvironment } from './backends/docker/environment.ts';
export { FAULTS_IMAGE, ensureFaultsImage, ensureImage, inspectImage } from './backends/docker/image.ts';
export type { NetworkHooks } from './backends/docker/network/network.ts';
export { ContainerNode, KILLED, type NodeModules, type NodeOptions } from './backends/docker/node.ts';
export { Shell, attach } from './backends/docker/shell.ts';

// Parts for any cluster of real nodes: proofs of cuts, stored state, and clean-up after a killed lab.
export { OWN_TRAFFIC, checkMatrix, type Reach } from './backends/matrix.ts';
export { DIRECTORY_PREFIX, makeScratchDirectory, removeLabDirectory } from './backends/processes/run-file.ts';
export { writeRunFile } from './backends/processes/run-file.ts';
export { TcpProxy, type ProxyCounts } from './backends/proxy/proxy.ts';
export type { Condition as LinkCondition } from './core/link.ts';
export { parseProcStat } from './backends/proc-stat.ts';
export { Reaper } from './backends/reaper.ts';
export { changeFiles } from './backends/state.ts';

// Utilities, and the errors that the command line prints without a stack.
export { endProcess } from './core/util/end-process.ts';
export { errorMessage } from './core/util/error-message.ts';
export { BadFileError, Duration } from './core/util/files.ts';
export { listenForInterrupts } from './core/util/interrupt.ts';
export { jsonOrText } from './core/util/json.ts';
export { poll, type PollOptions } from './core/util/poll.ts';
export { oneOf, shuffled } from './core/util/seeded.ts';
export { Serial } from './core/util/serial.ts';
export { allOrFirstError } from './core/util/settle.ts';
export { MACHINE_TIME, type Time } from './core/util/time.ts';
export { UsageError } from './core/util/usage-error.ts';
