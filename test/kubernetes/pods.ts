/** Every state of every pod, in the order in which the API server reports them. Polling would miss short ones. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { z } from 'zod';
import { TOOLS } from './tools.ts';

export interface Pod {
  readonly name: string;
  /** another one for each pod that replaces this one */
  readonly uid: string;
  readonly url: string;
  /** ready, and not being deleted */
  readonly isServing: boolean;
  readonly restarts: number;
  /** null: its container has not ended */
  readonly exitCode: number | null;
}

const Container = z.object({
  restartCount: z.number(),
  state: z.object({ terminated: z.object({ exitCode: z.number() }).optional() }),
});
const Event = z.object({
  type: z.string(),
  object: z.object({
    metadata: z.object({ name: z.string(), uid: z.string(), deletionTimestamp: z.string().optional() }),
    status: z.object({
      podIP: z.string().default(''),
      conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
      containerStatuses: z.array(Container).default([]),
    }),
  }),
});

export class Pods {
  /** all pods, after each change */
  readonly history: (readonly Pod[])[] = [];

  /** The watch ends with the sandbox. */
  constructor(kubeconfig: string, cacheDirectory: string) {
    const watch = ['get', 'pods', '--watch', '--output-watch-events', '--output=jsonpath={@}{"\\n"}'];
    const args = [`--kubeconfig=${kubeconfig}`, `--cache-dir=${cacheDirectory}`, ...watch];
    const { stdout } = spawn(TOOLS.kubectl(), args, { stdio: ['ignore', 'pipe', 'inherit'] });
    createInterface(stdout).on('line', (line) => this.#note(Event.parse(JSON.parse(line))));
  }

  /** by name */
  get now(): readonly Pod[] {
    return this.history.at(-1) ?? [];
  }

  #note({ type, object: { metadata, status } }: z.infer<typeof Event>): void {
    const [container] = status.containerStatuses;
    const isReady = status.conditions.some((one) => one.type === 'Ready' && one.status === 'True');
    const pod: Pod = {
      name: metadata.name,
      uid: metadata.uid,
      url: `http://${status.podIP}:8000`,
      isServing: isReady && metadata.deletionTimestamp === undefined,
      restarts: container?.restartCount ?? 0,
      exitCode: container?.state.terminated?.exitCode ?? null,
    };
    const pods = [...this.now.filter(({ uid }) => uid !== pod.uid), ...(type === 'DELETED' ? [] : [pod])];
    this.history.push(pods.toSorted((a, b) => a.name.localeCompare(b.name)));
  }
}
