/**
 * Turns the `command` of a target file, such as `npm test`, into a workload (what the clients do during a run). One
 * client runs the command repeatedly, and exit code 0 counts as a successful call.
 */
import type { Cluster } from '../core/cluster.ts';
import { createLocalInvoker, createOutline } from '../workloads/custom/host.ts';
import { createNodeHandle } from '../workloads/custom/module.ts';
import type { UserFunctions } from '../workloads/custom/module.ts';
import type { CallContext, Extensions } from '../workloads/custom/types.ts';
import { runShellCommand } from './shell-command.ts';

/** The exit code that is reported if a signal ended the command. Shells use this code for SIGKILL. */
const KILLED_EXIT_CODE = 137;
/** Windows cannot start a process that has a longer environment variable. The limit of Linux is four times as high. */
const MAX_VARIABLE_CHARS = 32_000;

/** Wraps the command so that the lab can run it like a workload from a user's module. */
export function createCommandWorkload(command: string, cwd: string): UserFunctions {
  /**
   * Defines the workload in the form that a user's module exports. The cluster is null if the definition is only used
   * for the outline, which lists the names of the workload and its calls.
   */
  const createExtensions = (cluster: Cluster | null): Extensions => {
    const run = async ({ url, id, setup, signal }: CallContext) => {
      const env = {
        ...process.env,
        ...createPortVariables(cluster),
        LAB_URL: url,
        LAB_ID: id,
        LAB_SETUP: formatSetupVariable(setup),
      };
      const { exitCode, output } = await runShellCommand(command, { cwd, env, signal });

      // The lab counts `true` as a successful call, and records the exit code and the output of a failed call.
      if (exitCode === 0) return true;
      return { exitCode: exitCode ?? KILLED_EXIT_CODE, output };
    };

    // `every` is the pause between two calls.
    return { workloads: { command: { clients: 1, every: 0, calls: { run } } } };
  };

  return {
    source: 'command',
    outline: createOutline(createExtensions(null)),
    createInvoker: (cluster) =>
      createLocalInvoker(createExtensions(cluster), (nodeName) => createNodeHandle(cluster, nodeName)),
  };
}

/** Formats the result of the set-up. Returns undefined if there is none, or if no environment variable can hold it. */
function formatSetupVariable(setup: unknown): string | undefined {
  if (setup === undefined) return undefined;

  const text = typeof setup === 'string' ? setup : JSON.stringify(setup);
  return text.length > MAX_VARIABLE_CHARS || text.includes('\0') ? undefined : text;
}

/** Returns an environment variable such as `LAB_PORT_DB` for each node that has a port. */
function createPortVariables(cluster: Cluster | null): Readonly<Record<string, string>> {
  const variables: Record<string, string> = {};
  for (const node of cluster?.nodes ?? []) {
    const suffix = node.name.toUpperCase().replaceAll(/\W/g, '_');
    try {
      variables[`LAB_PORT_${suffix}`] = String(node.getStableEndpoint?.().port);
    } catch {
      // The node has no port, so it gets no variable.
    }
  }
  return variables;
}
