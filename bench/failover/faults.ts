/**
 * What the failover suite does to a node, by name. `black-hole`: its libp2p port is silently dropped, both ways.
 * `one-way`: the same, but inbound only. `both-cut`: both lungs. `kill`: SIGKILL. `freeze`: the process is paused.
 */
import type { Backend } from '../../chaos/core/cluster.ts';
import type { FaultSpec } from '../../chaos/core/fault-spec.ts';
import { oneWay, isolate } from '../../chaos/core/grudges.ts';

export const FAULTS = ['black-hole', 'one-way', 'kill', 'freeze', 'both-cut'] as const;
export type FaultName = (typeof FAULTS)[number];

export function specOf(
  fault: FaultName,
  backend: Backend,
  names: readonly string[],
  victim: string,
): FaultSpec {
  switch (fault) {
    case 'black-hole':
      return { kind: 'partition', grudges: isolate(names, victim), ports: ['p2p'], how: 'drop' };
    case 'one-way':
      return { kind: 'partition', grudges: oneWay(names, victim), ports: ['p2p'], how: 'drop' };
    case 'both-cut':
      return { kind: 'partition', grudges: isolate(names, victim), how: 'drop' };
    case 'kill':
      return { kind: 'kill', nodes: [victim] };
    case 'freeze':
      return { kind: 'freeze', nodes: [victim], how: backend === 'containers' ? 'cgroup' : 'sigstop' };
  }
}
