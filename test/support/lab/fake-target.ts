/** A target of one node that needs no container engine. */
import { FULLY_EQUIPPED } from '../../../chaos/backends/site.ts';
import { breakable } from '../../../chaos/faults/cluster.ts';
import type { Adapter } from '../../../chaos/targets/adapter-types.ts';
import type { TargetCluster } from '../../../chaos/targets/cluster.ts';
import { Experiment } from '../../../chaos/targets/experiment.ts';
import { TargetFile, type Target } from '../../../chaos/targets/target.ts';

export const BRIEF_KILL = Experiment.parse({
  name: 'kill',
  hypothesis: 'it holds',
  steps: [{ kill: 'one', after: '300ms', for: '10ms' }],
  claims: { 'no-stale-reads': true },
});

/** @param beforeRead may throw, to fail a read. @param fields as in a target's file */
export function fakeTarget(beforeRead: () => void, fields: object = {}): Target {
  const values = new Map<string, string>();
  const adapter: Adapter = {
    read: async ({ key }) => {
      beforeRead();
      return values.get(key) ?? null;
    },
    write: async ({ key }, value) => values.set(key, value).has(key),
  };
  const parsed = TargetFile.parse({
    name: 'shop',
    compose: ['compose.yml'],
    services: { db: { ports: { http: 80 } } },
    clients: { port: 'http', every: '10ms' },
    'adapter-module': 'adapter.ts',
    ...fields,
  });
  return { ...parsed, file: 'target.yml', adapter, gate: [] };
}

export function fakeCluster(target: Target, log = ''): TargetCluster {
  const setUp = async (isUp: boolean): Promise<number> => {
    node.isUp = isUp;
    return Date.now();
  };
  const node = {
    name: 'db',
    state: 'running',
    isUp: true,
    kill: () => setUp(false),
    start: async () => ({ launchedAt: await setUp(true) }),
    status: async () => ({ state: node.isUp ? 'running' : 'stopped', life: null }),
    ask: async () => null,
    usage: async () => ({ cpuMs: 0, memoryBytes: 0 }),
    logs: async () => log,
  };
  return breakable({
    backend: 'containers',
    equipment: FULLY_EQUIPPED,
    target,
    nodes: [node],
    servers: [node],
    variables: target.variables,
    images: [],
    whyNotReady: async () => null,
    flushDisks: async () => undefined,
    close: async () => ({ leftovers: [] }),
  } as unknown as TargetCluster);
}
