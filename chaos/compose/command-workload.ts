/**
 * Turns the `command` of a target file, such as `npm test`, into a workload (what the clients do during a run). One
 * client runs the command repeatedly, and exit code 0 counts as a successful call. ./command-failure.ts decides whether
 * any other exit is a failed assertion.
 */
import type { Cluster } from '../core/cluster.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { createOutline } from '../workloads/custom/host.ts';
import type { Invocation, InvocationResult } from '../workloads/custom/host.ts';
import type { UserFunctions } from '../workloads/custom/module.ts';
import type { FailedCommandOutput } from './assertions-checker.ts';
import { classifyCommandFailure } from './command-failure.ts';
import type { FailurePatterns } from './command-failure.ts';
import { createSourceReader } from './failing-statement.ts';
import type { SourceReader } from './failing-statement.ts';
import { watchJunitReport } from './junit-report.ts';
import { findLongestDeadlineMs } from './request-errors.ts';
import { runShellCommand } from './shell-command.ts';
import { UsualOutput } from './usual-output.ts';

/** The exit code that is reported if a signal ended the command. Shells use this code for SIGKILL. */
const KILLED_EXIT_CODE = 137;
/** Windows cannot start a process that has a longer environment variable. The limit of Linux is four times as high. */
const MAX_VARIABLE_CHARS = 32_000;

/** The fields of a target file that concern its command. The paths are absolute. */
export interface CommandOptions extends FailurePatterns {
  readonly cwd: string;
  /** The JUnit XML file that the command writes, or a directory of such files. */
  readonly junitFile?: string | undefined;
}

/** What the runs of one command share. */
interface CommandMemory {
  readonly usualOutput: UsualOutput;
  /** The project's files are listed when the command first fails. */
  sourceReader?: Promise<SourceReader>;
}

/** Wraps the command so that the lab can run it like a workload from a user's module. */
export function createCommandWorkload(command: string, options: CommandOptions): UserFunctions {
  // The outline lists only names and settings, so `run` is a placeholder. `every` is the pause between two calls.
  const workload = { clients: 1, every: 0, calls: { run: () => undefined } };
  const memory: CommandMemory = { usualOutput: new UsualOutput() };

  return {
    source: 'command',
    outline: createOutline({ workloads: { command: workload } }),
    createInvoker: (cluster) => (invocation, signal) => {
      const env = createCommandEnvironment(cluster, invocation.context);
      return runCommand(command, env, options, memory, signal).catch((error: unknown) => ({
        outcome: 'info',
        error: `the command could not be run: ${getErrorMessage(error)}`,
      }));
    },
  };
}

async function runCommand(
  command: string,
  env: NodeJS.ProcessEnv,
  options: CommandOptions,
  memory: CommandMemory,
  signal: AbortSignal,
): Promise<InvocationResult> {
  const { cwd, junitFile } = options;
  const readReportedTests = junitFile === undefined ? null : await watchJunitReport(junitFile);
  const { exitCode, output, isOutputCut } = await runShellCommand(command, { cwd, env, signal });
  if (exitCode === 0) {
    memory.usualOutput.add(output);
    return { outcome: 'ok', value: true };
  }

  // The user's patterns can match the exit code, which is all that a silent command reports.
  const exitText = `exit code ${exitCode ?? KILLED_EXIT_CODE}`;
  const reportedTests = (await readReportedTests?.()) ?? [];
  memory.sourceReader ??= createSourceReader(cwd);
  const knowledge = { ...options, usualOutput: memory.usualOutput, readSource: await memory.sourceReader };
  const failure = classifyCommandFailure(output.trim() === '' ? exitText : output, reportedTests, knowledge);

  let { kind, quote } = failure;
  if (kind !== 'assertion' && isOutputCut && reportedTests.length === 0) {
    kind = 'undecided';
    quote = 'the output was too long to examine all failed tests, so let the command write a JUnit report';
  }
  // A command that the lab has ended reports nothing about the system, unless it had already seen a wrong value.
  if (kind !== 'assertion' && signal.aborted) kind = 'expected';

  const value: FailedCommandOutput = { failure: kind };
  if (kind === 'late')
    value.deadlineMs = findLongestDeadlineMs([
      ...output.split('\n'),
      ...reportedTests.flatMap(({ lines }) => lines),
    ]);
  // The outcome is `info`, because a failed command may still have changed the system.
  return { outcome: 'info', value, error: quote === exitText ? quote : `${exitText}: ${quote}` };
}

export function createCommandEnvironment(
  cluster: Cluster,
  { url, id, setup }: Invocation['context'],
): NodeJS.ProcessEnv {
  return {
    ...process.env,
    // `node --test` sets this variable for its tests. A command that inherits it would skip its own tests.
    NODE_TEST_CONTEXT: undefined,
    // Some reporters append to this file in every run, which would bury the verdict of the lab.
    GITHUB_STEP_SUMMARY: undefined,
    ...createPortVariables(cluster),
    LAB_URL: String(url),
    LAB_ID: String(id),
    LAB_SETUP: formatSetupVariable(setup),
  };
}

/** Formats the result of the set-up. Returns undefined if there is none, or if no environment variable can hold it. */
function formatSetupVariable(setup: unknown): string | undefined {
  if (setup === undefined) return undefined;

  const text = typeof setup === 'string' ? setup : JSON.stringify(setup);
  return text.length > MAX_VARIABLE_CHARS || text.includes('\0') ? undefined : text;
}

/** Returns an environment variable such as `LAB_PORT_DB` for each node that has a port. */
function createPortVariables(cluster: Cluster): Readonly<Record<string, string>> {
  const variables: Record<string, string> = {};
  for (const node of cluster.nodes) {
    const suffix = node.name.toUpperCase().replaceAll(/\W/g, '_');
    try {
      variables[`LAB_PORT_${suffix}`] = String(node.getStableEndpoint?.().port);
    } catch {
      // The node has no port, so it gets no variable.
    }
  }
  return variables;
}
