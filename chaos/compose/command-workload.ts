/** A command such as `npm test` as a workload. One client runs it again and again, and exit code 0 means `ok`. */
import { spawn } from 'node:child_process';
import { addAbortListener, once } from 'node:events';
import type { Cluster } from '../core/cluster.ts';
import { hostOf, outlineOf } from '../workloads/custom/host.ts';
import { handleOf } from '../workloads/custom/module.ts';
import type { Hosted } from '../workloads/custom/module.ts';
import type { CallContext, Extensions } from '../workloads/custom/types.ts';

const OUTPUT_CHARS_MAX = 2_000;

export function commandWorkload(command: string, cwd: string): Hosted {
  const extensionsOn = (cluster: Cluster | null): Extensions => {
    const run = async ({ url, id, signal }: CallContext) => {
      const env = { ...process.env, ...portsOf(cluster), LAB_URL: url, LAB_ID: id };
      // In a process group of its own, so that its children end with it.
      const child = spawn(command, {
        cwd,
        env,
        shell: true,
        detached: true,
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      const end = (): void => {
        try {
          process.kill(-(child.pid ?? NaN), 'SIGKILL');
        } catch {
          // All of it has ended.
        }
      };
      let output = '';
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk: Buffer) => (output = (output + String(chunk)).slice(-OUTPUT_CHARS_MAX)));
      const listener = addAbortListener(signal, end);
      const [exitCode] = (await once(child.on('exit', end), 'close').finally(listener[Symbol.dispose])) as [
        number | null,
      ];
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
