/** A command such as `npm test` as a workload. One client runs it again and again, and exit code 0 means `ok`. */
import type { Cluster } from '../core/cluster.ts';
import { hostOf, outlineOf } from '../workloads/custom/host.ts';
import { handleOf } from '../workloads/custom/module.ts';
import type { Hosted } from '../workloads/custom/module.ts';
import type { CallContext, Extensions } from '../workloads/custom/types.ts';
import { runShellCommand } from './shell-command.ts';

export function commandWorkload(command: string, cwd: string): Hosted {
  const extensionsOn = (cluster: Cluster | null): Extensions => {
    const run = async ({ url, id, signal }: CallContext) => {
      const env = { ...process.env, ...portsOf(cluster), LAB_URL: url, LAB_ID: id };
      const { exitCode, output } = await runShellCommand(command, { cwd, env, signal });
      return exitCode === 0 || { exitCode: exitCode ?? 137, output };
    };
    return { workloads: { command: { clients: 1, every: 0, calls: { run } } } };
  };
  return {
    source: 'command',
    outline: outlineOf(extensionsOn(null)),
    invokerOn: (cluster) => hostOf(extensionsOn(cluster), (name) => handleOf(cluster, name)),
  };
}

/** Like `LAB_PORT_DB`, for each node with a port. */
function portsOf(cluster: Cluster | null): Readonly<Record<string, string>> {
  const entries = (cluster?.nodes ?? []).flatMap((node) => {
    try {
      return [
        [`LAB_PORT_${node.name.toUpperCase().replaceAll(/\W/g, '_')}`, String(node.stableEndpoint?.().port)],
      ];
    } catch {
      return [];
    }
  });
  return Object.fromEntries(entries) as Record<string, string>;
}
