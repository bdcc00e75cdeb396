/**
 * The practical part of `chaos doctor` (./machine-check.ts). It starts a small Compose project, and injects and heals
 * each built-in kind of fault on it, to find out which faults work on this machine.
 */
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import { TargetCluster } from '../compose/cluster.ts';
import { readTargetDescription } from '../compose/target.ts';
import { listFaultExamples, createInjector } from '../core/fault-kind.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { FaultSpec } from '../core/fault-spec.ts';
import type { Evidence } from '../core/fault.ts';
import { createRunId } from '../core/run/run-directory.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { pollUntilNoProblem } from '../core/util/poll.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';

/** The result of one check of `chaos doctor`. It is printed as one line, and is part of the output of `--json`. */
export interface Diagnosis {
  /** The name of the check, such as `engine` or the name of a kind of fault. */
  readonly what: string;
  readonly ok: boolean;
  /** What the check has observed. For a failed check, the text ends with the remedy. */
  readonly detail: string;
}

const COMPOSE_FILE = fileURLToPath(new URL('doctor-project.yml', import.meta.url));

/** The content of a target file, which describes the test project to the lab: two replicas of a small HTTP server. */
const TARGET_FILE_CONTENT = {
  name: 'doctor',
  compose: [COMPOSE_FILE],
  services: {
    server: { replicas: 2, ports: { http: 8000 }, ready: { http: 'GET /' }, disk: '/var/lib/doctor' },
  },
  clients: { port: 'http' },
  steady: { http: 'GET /' },
  'start-limit': '30s',
};

/** The nodes and the port roles of the test project, for which each kind of fault generates example faults. */
const PROJECT_LAYOUT = { nodes: ['server-1', 'server-2'], ports: ['http'] };

/** How long to wait for proof that a fault is in effect. Proving packet loss needs about a second of traffic. */
const EVIDENCE_POLLING = { everyMs: 200, budgetMs: 5_000 };

/** The advice for a check that fails although the engine has all the features that the check needs. */
const GENERAL_REMEDY =
  'close programs that use much CPU and run doctor again; if that does not help, update the Docker engine';

/**
 * Runs the checks and reports each result. The checks are named `service` (the project starts), `connection` (the lab
 * reaches it), one name per kind of fault, and `clean-up`. If one of the first two checks fails, no fault is tried.
 *
 * @throws the signal's reason if the signal is aborted, after the project has been removed
 */
export async function runFaultTrials(
  engine: ContainerRuntimeClient,
  report: (diagnosis: Diagnosis) => void,
  signal: AbortSignal,
): Promise<void> {
  // The target file does not exist on disk. Its text is passed directly, and `COMPOSE_FILE` stands in for its path.
  const description = await readTargetDescription(COMPOSE_FILE, JSON.stringify(TARGET_FILE_CONTENT));
  const allExampleFaults = listExampleSpecs(BUILT_IN_FAULTS);
  const createCluster = (): TargetCluster =>
    new TargetCluster(engine, description, {
      runId: createRunId(),
      variables: {},
      preparation: { faults: allExampleFaults },
      signal,
      reportProgress: () => {},
    });

  // Runs one check, reports its result, and returns whether it has passed. `action` returns the detail to report.
  const runCheck = async (name: string, remedy: string, action: () => Promise<string>): Promise<boolean> => {
    try {
      const detail = await action();
      report({ what: name, ok: true, detail });
      return true;
    } catch (error) {
      signal.throwIfAborted();
      report({ what: name, ok: false, detail: `failed: ${getErrorMessage(error).trim()}; ${remedy}` });
      return false;
    }
  };

  let cluster = createCluster();
  // The names of the containers and other resources that could not be removed.
  const leftovers: string[] = [];
  const closeCluster = async (): Promise<void> => {
    const closeReport = await cluster.close();
    leftovers.push(...closeReport.leftovers);
  };

  try {
    const startRemedy = 'check that `docker compose up` works on this machine';
    const hasStarted = await runCheck('service', startRemedy, () => startCluster(cluster));
    if (!hasStarted) return;

    const isReachable = await runCheck('connection', GENERAL_REMEDY, () => connectToCluster(cluster));
    if (!isReachable) return;

    for (const kind of BUILT_IN_FAULTS) {
      signal.throwIfAborted();

      // A kind without examples, such as `start-up`, cannot be tried on a project that is already running.
      const exampleSpecs = listExampleSpecs([kind]);
      if (exampleSpecs.length === 0) continue;

      const injector = createInjector([kind], cluster);
      const supportedSpec = exampleSpecs.find((spec) => injector.findUnsupportedReason(spec) === null);
      if (supportedSpec === undefined) {
        const reasons = exampleSpecs.map((spec) => injector.findUnsupportedReason(spec));
        report({ what: kind.name, ok: false, detail: `unsupported: ${reasons.at(-1)}` });
        continue;
      }

      const hasPassed = await runCheck(kind.name, GENERAL_REMEDY, () =>
        injectAndHeal(kind, supportedSpec, cluster),
      );
      if (hasPassed) continue;

      // A failed fault may have left the service broken, so the next kind of fault gets a new cluster.
      await closeCluster();
      cluster = createCluster();
      await startCluster(cluster);
      await connectToCluster(cluster);
    }
  } finally {
    await closeCluster();
    report(diagnoseCleanUp(leftovers));
  }
}

function listExampleSpecs(kinds: readonly FaultKind[]): readonly FaultSpec[] {
  return listFaultExamples(kinds, PROJECT_LAYOUT).map((example) => example.spec);
}

/** Starts the test project, and returns the detail for the report. */
async function startCluster(cluster: TargetCluster): Promise<string> {
  await cluster.open();
  return `Compose has started ${cluster.nodes.length} containers`;
}

/** Waits until all nodes respond, and returns a description of how the lab reaches them. */
async function connectToCluster(cluster: TargetCluster): Promise<string> {
  await waitUntilReady(cluster);
  return cluster.features.hasLocalPorts
    ? 'through published ports'
    : "through tunnels, because the engine's published ports are not reachable on localhost";
}

async function waitUntilReady(cluster: TargetCluster): Promise<void> {
  for (const node of cluster.nodes) {
    await cluster.waitForPrecondition(`${node.name} does not respond`, () => node.findNotReadyReason());
  }
}

/**
 * Injects a fault, verifies it and heals it. Returns the detail for the report.
 *
 * @throws if the effect or the end of the fault cannot be proven, or if the service does not respond afterwards
 */
async function injectAndHeal(kind: FaultKind, spec: FaultSpec, cluster: TargetCluster): Promise<string> {
  const fault = createInjector([kind], cluster).createFault(spec);
  await fault.inject();
  const failedEffectClaim = await pollUntilNoProblem(
    async () => findFailedClaim(await fault.collectEvidence()),
    EVIDENCE_POLLING,
  );
  const failedHealingClaim = findFailedClaim(await fault.heal());

  const failedClaim = failedEffectClaim ?? failedHealingClaim;
  if (failedClaim !== null)
    throw new Error(
      `could not verify the fault's effect or its removal; this check did not pass: ${failedClaim}`,
    );

  await waitUntilReady(cluster);
  return 'supported';
}

/** Returns the statement of the first check in the evidence that has failed, or null if all checks have passed. */
function findFailedClaim(evidence: Evidence): string | null {
  const failedCheck = evidence.checks.find((check) => !check.holds);
  return failedCheck?.claim ?? null;
}

function diagnoseCleanUp(leftovers: readonly string[]): Diagnosis {
  const ok = leftovers.length === 0;
  const detail = ok
    ? 'all test resources were removed'
    : `could not remove ${leftovers.join(', ')}; run the command \`clean\``;
  return { what: 'clean-up', ok, detail };
}
