/**
 * Sets up a started compose project for its clients, for example by creating tables or by signing up a user. The set-up
 * consists of the `setup` probes (requests) of the target file, followed by the user's function `setup`.
 *
 * A set-up is often not idempotent: a second sign-up is refused. It therefore runs once for each project, however many
 * runs share that project, and no attempt begins while an earlier attempt may still be running.
 */
import { NotSteadyError } from '../core/run-context.ts';
import type { RunContext } from '../core/run-context.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { parseJsonOrKeepText } from '../core/util/json.ts';
import { raceWithAbort } from '../core/util/poll.ts';
import { createNodeHandle } from '../workloads/custom/module.ts';
import type { UserFunctions } from '../workloads/custom/module.ts';
import type { TargetCluster } from './cluster.ts';
import { isProbeSuccess, sendProbe } from './probe.ts';
import type { Probe } from './probe.ts';

type SetupContext = Pick<RunContext, 'secrets' | 'signal' | 'reportProgress'>;

/** One probe or function of the set-up. */
interface SetupStep {
  /** The subject of an error message about the step. */
  readonly description: string;
  /** Performs the step once, and returns its result. Rejects if the attempt has failed. */
  attempt(signal: AbortSignal): Promise<unknown>;
}

const MAX_QUOTED_RESPONSE_CHARS = 200;

/**
 * Sets up the project and stores the result in `cluster.setupResult`, unless that field is already set. In both cases,
 * the values in the result are registered as private.
 *
 * @throws NotSteadyError if a step does not succeed within the target's start limit.
 */
export async function setUpProject(cluster: TargetCluster, context: SetupContext): Promise<void> {
  if (cluster.setupResult === undefined) {
    const steps = listSteps(cluster);
    if (steps.length > 0) context.reportProgress('setting up the project');

    let value: unknown;
    for (const step of steps) {
      value = await runStep(cluster, step, context.signal);
      // A later step may fail, and the logs of that run must not show this step's tokens either.
      context.secrets.register(value);
    }
    cluster.setupResult = { value };
  }

  context.secrets.register(cluster.setupResult.value);
}

function listSteps(cluster: TargetCluster): readonly SetupStep[] {
  const { setup: probes, extensions } = cluster.target;
  const probeSteps = probes.map((probe): SetupStep => ({
    description: 'a `setup` request of the target file',
    attempt: (signal) => sendToAnyServer(cluster, probe, signal),
  }));

  const sources = extensions.filter(({ outline }) => outline.setup !== undefined);
  const functionSteps = sources.map((source): SetupStep => ({
    description: `the function \`setup\` of ${source.source}`,
    attempt: (signal) => callSetupFunction(cluster, source, signal),
  }));
  return [...probeSteps, ...functionSteps];
}

/** Repeats the step until an attempt succeeds, and returns the result of that attempt. */
async function runStep(cluster: TargetCluster, step: SetupStep, runSignal: AbortSignal): Promise<unknown> {
  const limitMs = await cluster.readStartLimitMs();
  let result: unknown;

  await cluster.waitForPrecondition(`${step.description} was still failing`, async () => {
    const timeoutSignal = AbortSignal.timeout(Math.ceil(limitMs));
    const signal = AbortSignal.any([runSignal, timeoutSignal]);
    try {
      result = await raceWithAbort(step.attempt(signal), signal);
      return null;
    } catch (error) {
      runSignal.throwIfAborted();
      if (!timeoutSignal.aborted) return getErrorMessage(error);
    }

    // The project may still be working on this attempt, so no further attempt may follow.
    throw new NotSteadyError(
      `${step.description} did not finish in ${limitMs / 1000} s. No fault had been injected yet. If the ` +
        'set-up needs more time, raise `start-limit` in the target file',
    );
  });
  return result;
}

/** Sends the probe to one server after another, and returns the body of the first successful response. */
async function sendToAnyServer(cluster: TargetCluster, probe: Probe, signal: AbortSignal): Promise<unknown> {
  let problem = 'no node serves clients';
  for (const node of cluster.servers) {
    signal.throwIfAborted();
    try {
      const response = await sendProbe(node, probe, cluster.variables, signal);
      if (isProbeSuccess(probe, response)) return parseResponseBody(probe, response);
      problem = response.slice(0, MAX_QUOTED_RESPONSE_CHARS);
    } catch (error) {
      problem = getErrorMessage(error);
    }
  }
  throw new Error(problem);
}

/** Removes the HTTP status or the exit code with which a response begins, and parses the rest if it is JSON. */
function parseResponseBody(probe: Probe, response: string): unknown {
  if (probe.connect) return undefined;

  const body = probe.tcp === undefined ? response.slice(response.indexOf(' ') + 1) : response;
  // The output of a command usually ends with a line break, which must not become part of a token.
  return parseJsonOrKeepText(body.trim());
}

async function callSetupFunction(
  cluster: TargetCluster,
  source: UserFunctions,
  signal: AbortSignal,
): Promise<unknown> {
  const { host, port } = await createNodeHandle(cluster, cluster.servers[0]?.name ?? '').endpoint();
  const invoke = source.createInvoker(cluster);

  const result = await invoke({ path: ['setup'], context: { url: `http://${host}:${port}` } }, signal);
  if (result.outcome !== 'ok') throw new Error(result.error);
  return result.value;
}
