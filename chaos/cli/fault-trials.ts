/** Starts a small compose project, and injects and heals each kind of fault on it. `doctor` reports the results. */
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import { TargetCluster } from '../compose/cluster.ts';
import { readDescription } from '../compose/target.ts';
import { examplesOf, createInjector } from '../core/fault-kind.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { FaultSpec } from '../core/fault-spec.ts';
import type { Evidence } from '../core/fault.ts';
import { newRunId } from '../core/run/run-directory.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { pollProblem } from '../core/util/poll.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';

/** One line of the output of `doctor`. */
export interface Diagnosis {
  readonly what: string;
  readonly ok: boolean;
  /** What was seen. For a problem, it ends with the remedy. */
  readonly detail: string;
}

const COMPOSE_FILE = fileURLToPath(new URL('doctor-project.yml', import.meta.url));
const TARGET = {
  name: 'doctor',
  compose: [COMPOSE_FILE],
  services: {
    server: { replicas: 2, ports: { http: 8000 }, ready: { http: 'GET /' }, disk: '/var/lib/doctor' },
  },
  clients: { port: 'http' },
  steady: { http: 'GET /' },
  'start-limit': '30s',
};
const LAYOUT = { nodes: ['server-1', 'server-2'], ports: ['http'] };
/** A loss rate is proven only after enough packets, which the service sends within about a second. */
const EVIDENCE_POLLING = { everyMs: 200, budgetMs: 5_000 };
/** For a fault that fails although the engine has all that it needs. */
const GENERAL_REMEDY = 'close busy programs and run doctor again; if that does not help, update the engine';

/**
 * Reports `service`, `connection`, each kind of fault by its name, and `clean-up`. After a problem with one of the
 * first two, it tries no fault.
 *
 * @throws the signal's reason, after the clean-up
 */
export async function tryFaults(
  engine: ContainerRuntimeClient,
  report: (diagnosis: Diagnosis) => void,
  signal: AbortSignal,
): Promise<void> {
  const description = await readDescription(COMPOSE_FILE, JSON.stringify(TARGET));
  const faults = examplesOf(BUILT_IN_FAULTS, LAYOUT).map(({ spec }) => spec);
  const createCluster = (): TargetCluster =>
    new TargetCluster(engine, description, {
      runId: newRunId(),
      variables: {},
      preparation: { faults },
      signal,
      progress: () => {},
    });

  const attempt = async (what: string, remedy: string, action: () => Promise<string>): Promise<boolean> => {
    try {
      report({ what, ok: true, detail: await action() });
      return true;
    } catch (error) {
      signal.throwIfAborted();
      report({ what, ok: false, detail: `failed: ${errorMessage(error).trim()}; ${remedy}` });
      return false;
    }
  };

  let cluster = createCluster();
  const leftovers: string[] = [];
  try {
    if (!(await attempt('service', 'check that `docker compose up` works here', () => start(cluster))))
      return;
    if (!(await attempt('connection', GENERAL_REMEDY, () => connect(cluster)))) return;

    for (const kind of BUILT_IN_FAULTS) {
      signal.throwIfAborted();
      const { findUnsupportedReason } = createInjector([kind], cluster);
      const examples = examplesOf([kind], LAYOUT).map(({ spec }) => spec);
      const spec = examples.find((example) => findUnsupportedReason(example) === null);
      if (spec === undefined) {
        report({
          what: kind.name,
          ok: false,
          detail: `unsupported: ${examples.map(findUnsupportedReason).at(-1)}`,
        });
        continue;
      }

      if (await attempt(kind.name, GENERAL_REMEDY, () => injectAndHeal(kind, spec, cluster))) continue;

      // A fault that has failed may have left the service broken, which must not count against the next kind.
      leftovers.push(...(await cluster.close()).leftovers);
      cluster = createCluster();
      await start(cluster);
      await connect(cluster);
    }
  } finally {
    leftovers.push(...(await cluster.close()).leftovers);
    const ok = leftovers.length === 0;
    const detail = ok ? 'nothing is left' : `${leftovers.join(', ')} stayed behind; run the command clean`;
    report({ what: 'clean-up', ok, detail });
  }
}

async function start(cluster: TargetCluster): Promise<string> {
  await cluster.open();
  return `Compose has started ${cluster.nodes.length} containers`;
}

async function connect(cluster: TargetCluster): Promise<string> {
  await waitUntilReady(cluster);
  return cluster.features.hasLocalPorts
    ? 'through published ports'
    : "through tunnels, because the engine's ports are not on this loopback";
}

async function waitUntilReady(cluster: TargetCluster): Promise<void> {
  for (const node of cluster.nodes)
    await cluster.require(`${node.name} does not respond`, () => node.whyNotReady());
}

/** @throws unless the fault proves both its effect and its end, and the service then responds again */
async function injectAndHeal(kind: FaultKind, spec: FaultSpec, cluster: TargetCluster): Promise<string> {
  const fault = createInjector([kind], cluster).createFault(spec);
  await fault.inject();
  const unprovenEffect = await pollProblem(
    async () => findFalseClaim(await fault.evidence()),
    EVIDENCE_POLLING,
  );
  const unprovenEnd = findFalseClaim(await fault.heal());

  const unproven = unprovenEffect ?? unprovenEnd;
  if (unproven !== null) throw new Error(`this is not true: ${unproven}`);
  await waitUntilReady(cluster);
  return 'supported';
}

function findFalseClaim({ checks }: Evidence): string | null {
  return checks.find(({ holds }) => !holds)?.claim ?? null;
}
